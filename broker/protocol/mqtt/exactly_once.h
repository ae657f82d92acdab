// The QoS 2 state of a session, and its stored form (docs/FORMATS.md, "MQTT session log").
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace ringtail::broker {

struct MqttExactlyOnce {
  // None: the bytes are not such a record.
  static std::optional<MqttExactlyOnce> decode(std::string_view record);
  std::string encode() const;

  // Whether the client has confirmed this message of the session's queue with PUBREC.
  bool is_received(std::uint64_t number, std::uint64_t received_at_ms) const {
    return number <= highest_received && received_at_ms <= latest_received_ms &&
           !unreceived.contains(number);
  }

  // The numbers of another queue say nothing about this one.
  void follow_queue(std::uint64_t qid) {
    if (std::exchange(queue, qid) == qid) return;
    highest_received = latest_received_ms = 0;
    unreceived.clear();
  }

  // --- from the client ---
  std::uint64_t last_sequence = 0;
  std::map<std::uint16_t, std::uint64_t> held;  // awaiting PUBREL: packet id to sequence number

  // --- to the client, by the messages' numbers in the queue ---
  std::uint64_t queue = 0;
  std::uint64_t highest_received = 0;
  // A queue that has lost its tail gives numbers again, to messages that are newer than this.
  std::uint64_t latest_received_ms = 0;
  std::set<std::uint64_t> unreceived;  // in flight, below `highest_received`
  std::set<std::uint16_t> releasing;   // awaiting PUBCOMP
};

}  // namespace ringtail::broker
