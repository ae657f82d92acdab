// The queues of MQTT sessions: their names, and every change that a client makes to them and to
// their bindings. A change needs the same permissions as over AMQP, and fails the session without
// them. It is called from a step, which is repeated if a back end must be asked first.
//
// The queues of MQTT state belong to the broker, so no permission names them.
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
// The queue may be one that ensure_mqtt_queue() is still creating. Both then share one write.
void bind_mqtt_queue(MqttClient& client, const cluster::metadata::BindingRecord& binding);
void unbind_mqtt_queue(MqttClient& client, const cluster::metadata::BindingRecord& binding);
// What those two would fail with.
Refusal refuse_mqtt_binding(MqttClient& client, const cluster::metadata::BindingRecord& binding,
                            bool unbind);

// These two clean up after a session, when no back end can be asked any more.
// Gives a queue its final expiry, or deletes it if that is 0. The client was allowed to configure
// it.
void release_mqtt_queue(MqttClient& client, const MqttQueue& wanted);
// Removes the binding that makes the client's own session a member of a shared subscription.
void end_mqtt_membership(MqttClient& client, const cluster::metadata::BindingRecord& binding);

// Of an existing queue. UINT32_MAX: never.
std::uint32_t expiry_of_mqtt_queue(const cluster::metadata::QueueRecord& queue);

}  // namespace ringtail::broker
