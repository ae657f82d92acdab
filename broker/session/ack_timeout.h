// RabbitMQ's consumer_timeout: notices deliveries that stay unacknowledged for too long.
//
// Deliveries are stamped only while a timeout is in force, and a timer checks the oldest ones. So a
// timeout is noticed up to a tenth of its length late, and at most a minute.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/runtime/env.h"
#include "broker/runtime/timer.h"
#include "broker/session/unacked.h"

namespace ringtail::broker {

class AckTimeout {
 public:
  // `on_expired` gets the length of the timeout that has passed.
  AckTimeout(runtime::Env& env, Unacked& unacked, std::function<void(std::uint64_t)> on_expired);

  // Some link has a timeout of this length.
  void add_timeout(std::uint64_t timeout_ms);
  // For Unacked::Entry::stamp.
  std::uint32_t stamp() const;
  // Call this after adding deliveries.
  void watch();
  void stop() { timer_->stop(); }

 private:
  void check();

  runtime::Clock& clock_;
  Unacked& unacked_;
  const std::function<void(std::uint64_t)> on_expired_;
  const std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t shortest_ms_ = UINT64_MAX;
  bool running_ = false;
};

}  // namespace ringtail::broker
