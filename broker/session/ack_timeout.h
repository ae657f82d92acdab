// RabbitMQ's consumer_timeout: notices deliveries that stay unacknowledged for too long.
//
// Deliveries are stamped only while a timeout is in force, and a timer checks the oldest ones. So a
// timeout is noticed up to a tenth of its length late, and at most a minute.
// Ages are measured on the connection's InputClock.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

#include "broker/runtime/env.h"
#include "broker/runtime/timer.h"
#include "broker/session/connection/input_clock.h"
#include "broker/session/unacked.h"

namespace ringtail::broker {

class AckTimeout {
 public:
  struct Overdue {
    Unacked::Entry entry;
    std::uint64_t timeout_ms = 0;
    bool own = false;  // the timeout is the consumer's, not the link's
  };
  // The deliveries are in the order of their tags. It takes them out of Unacked, or ends the
  // session.
  using OnOverdue = std::function<void(const std::vector<Overdue>&)>;

  AckTimeout(runtime::Env& env, const InputClock& clock, Unacked& unacked, OnOverdue on_overdue);

  // Some link has a timeout of this length.
  void add_timeout(std::uint64_t timeout_ms);
  // The consumer's own timeout. It applies to its deliveries even after remove_consumer().
  void add_consumer(queue::ConsumerId consumer, std::uint64_t timeout_ms);
  void remove_consumer(queue::ConsumerId consumer);
  // Whether a delivery with this tag may have timed out. Only the latest such tag is kept.
  bool may_be_late(std::uint64_t tag) const { return tag != 0 && tag <= last_overdue_; }
  // For Unacked::Entry::stamp.
  std::uint32_t stamp() const;
  // Call this after adding deliveries.
  void watch() { watch(0); }
  void stop() { timer_->stop(); }

 private:
  void watch(std::uint64_t pause_ms);
  void check();

  const InputClock& clock_;
  Unacked& unacked_;
  const OnOverdue on_overdue_;
  const std::unique_ptr<runtime::Timer> timer_;
  std::unordered_map<queue::ConsumerId, std::uint64_t> own_timeouts_ms_;
  std::vector<queue::ConsumerId> removed_;  // still in `own_timeouts_ms_`
  std::uint64_t last_overdue_ = 0;
  std::uint64_t shortest_ms_ = UINT64_MAX;
  bool running_ = false;
};

}  // namespace ringtail::broker
