// The queues of MQTT sessions: their names, and creating and deleting them on the broker's own
// authority. The callers check the client's permissions.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "broker/protocol/mqtt/client.h"

namespace ringtail::broker {

// RabbitMQ's names. Subscriptions with QoS 2 use the queue of QoS 1.
std::string mqtt_session_queue(std::string_view client_id, bool acknowledged);
// `subscription` begins with "$share/".
std::string mqtt_shared_queue(std::string_view subscription);
std::string mqtt_log_queue(std::string_view client_id);
std::string mqtt_will_queue(std::string_view client_id);

struct MqttQueue {
  enum class Use : std::uint8_t { kAtMostOnce, kAtLeastOnce, kState };

  std::string name;
  Use use = Use::kState;
  bool stored = true;                   // false: it ends with the connection
  std::uint32_t expiry_s = UINT32_MAX;  // of a stored one; UINT32_MAX: never
};

using MqttQueueDone = std::function<void(const QueueRecordPtr&)>;

// Creates the queue, or changes its expiry. Nothing is written if it is as wanted.
void ensure_mqtt_queue(MqttClient& client, const MqttQueue& wanted, MqttQueueDone done);
void delete_mqtt_queue(MqttClient& client, const cluster::metadata::QueueRecord& queue,
                       Session::Done done);
// Of an existing queue. UINT32_MAX: never.
std::uint32_t expiry_of_mqtt_queue(const cluster::metadata::QueueRecord& queue);

}  // namespace ringtail::broker
