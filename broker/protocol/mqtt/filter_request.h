// One SUBSCRIBE or UNSUBSCRIBE in progress. It handles one filter at a time, logs at most one line,
// and writes the reply. Owned by its connection.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/mqtt/packets.h"
#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/stored_session.h"
#include "broker/session/held_bytes.h"

namespace ringtail::broker {

class MqttFilterRequest {
 public:
  MqttFilterRequest(MqttClient& client, MqttStoredSession& session, mqtt::PacketType type,
                    std::string_view body);
  MqttFilterRequest(const MqttFilterRequest&) = delete;
  MqttFilterRequest& operator=(const MqttFilterRequest&) = delete;

  mqtt::Fault fault() const { return fault_; }
  const std::vector<mqtt::FilterList::Entry>& entries() const { return packet_.entries; }
  // The last of them writes the reply, and may end the connection.
  void add_steps();
  // Afterwards: the filters whose retained messages are due.
  const std::vector<PermittedFilter>& fetches() const { return fetches_; }

 private:
  void handle_next_filter();
  void note(mqtt::Reason code, std::string_view why);
  void reply();

  MqttClient& client_;
  MqttStoredSession& session_;
  const bool subscribes_;
  const std::string body_;  // `packet_` points into it
  mqtt::FilterList packet_;
  const mqtt::Fault fault_;
  CountedBytes counted_;
  std::string codes_;
  std::vector<PermittedFilter> fetches_;
  std::string first_refusal_;
  std::size_t refusals_ = 0;
  bool unauthorised_ = false;
};

}  // namespace ringtail::broker
