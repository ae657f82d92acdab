// A client's will, and how the connection publishes it if the cluster has not stored it (see
// WillRegistration). With a delay it then waits in a replicated queue of its own, whose expiry
// publishes it unless the client reconnects to any node first.
#pragma once

#include <cstdint>

#include "broker/codec/mqtt/packets.h"
#include "broker/protocol/mqtt/client.h"

namespace ringtail::broker {

class MqttWill {
 public:
  MqttWill(MqttClient& client, const mqtt::ApplicationMessage& given);

  // Adds the step that cancels the delayed will of an earlier connection, or publishes it at once
  // because its session has ended.
  static void settle_earlier(MqttClient& client, bool session_ended);
  const queue::MessageRef& message() const { return message_; }
  // The end of the session cuts the delay short.
  std::uint32_t effective_delay_s() const;
  // False: it is dropped. Check Session::awaits_permission() afterwards.
  bool is_permitted();
  // When the connection ends.
  void publish(const Session::Done& done);

 private:
  void publish_now();
  void publish_later(std::uint32_t delay_s, const Session::Done& done);
  AuthorisedMessage stamped(std::uint32_t delay_s) const;

  MqttClient& client_;
  const queue::MessageRef message_;
  AuthorisedMessage authorised_;  // by the last is_permitted()
};

}  // namespace ringtail::broker
