// Passes copies of retained messages through a session queue that has a length limit or a TTL. It
// enqueues only as many as fit, and enqueues again those that the queue has dropped.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "broker/protocol/mqtt/client.h"

namespace ringtail::broker {

class MqttRetainedCopies {
 public:
  explicit MqttRetainedCopies(MqttClient& client);

  static bool may_drop(const cluster::metadata::QueueRecord& queue);

  // All copies have arrived. The client is resumed when this becomes true.
  bool idle() const { return waiting_.empty() && sent_.empty() && !counting_; }
  // Only while it is idle. `acknowledged` tells which of the session's queues it is.
  void start(MqttOwnQueue queue, bool acknowledged, std::span<const queue::MessageRef> copies);
  void on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries);

 private:
  void count();
  void on_count(std::uint64_t ready);
  void send(std::uint64_t ready);

  MqttClient& client_;
  MqttOwnQueue queue_;
  std::string_view tag_;
  std::deque<queue::MessageRef> waiting_;
  std::deque<queue::MessageRef> sent_;  // they have not arrived
  std::uint64_t ahead_ = 0;  // once so many more messages have arrived, `sent_` were dropped
  std::uint64_t pause_ms_ = 0;
  std::unique_ptr<runtime::Timer> timer_;
  bool counting_ = false;
};

}  // namespace ringtail::broker
