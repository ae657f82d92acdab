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

  // By the last is_permitted().
  const AuthorisedMessage& authorised() const { return authorised_; }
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
  AuthorisedMessage authorised_;
};

}  // namespace ringtail::broker
