// The names of MQTT's queues, and of what their bindings record.
#pragma once

#include <string>
#include <string_view>

namespace ringtail::broker {

// A session records a shared subscription as a binding with this key, which is no topic.
inline constexpr std::string_view kMqttShareRecordKey = "$share";
// Arguments of bindings: the filter if the key does not tell it, and a member's queue for QoS 1.
inline constexpr std::string_view kMqttFilterArgument = "x-mqtt-filter";
inline constexpr std::string_view kMqttMemberArgument = "x-mqtt-member";

// RabbitMQ's names. Subscriptions with QoS 2 use the queue of QoS 1.
std::string mqtt_session_queue(std::string_view client_id, bool acknowledged);
// `subscription` begins with "$share/".
std::string mqtt_shared_queue(std::string_view subscription);
std::string mqtt_log_queue(std::string_view client_id);
std::string mqtt_will_queue(std::string_view client_id);
// The queue in which RabbitMQ keeps a delayed will. Here it is only a name for permissions.
std::string mqtt_will_resource(std::string_view client_id);

}  // namespace ringtail::broker
