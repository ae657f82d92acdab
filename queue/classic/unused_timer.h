// Notices when a queue with an expiry (x-expires) has been unused for that long.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/runtime/timer.h"
#include "queue/classic/queue_core.h"
#include "queue/delivery/consumers.h"

namespace ringtail::queue {

class UnusedTimer {
 public:
  // `expire` returns false if the queue must stay for now; it is then called again soon.
  UnusedTimer(QueueCore& core, const Consumers& consumers, std::function<bool()> expire);

  // The queue is used now. A consumer uses it until it is cancelled.
  void used();
  // Until the next used().
  void stop();

 private:
  void start(std::uint64_t after_ms);
  void look();

  QueueCore& core_;
  const Consumers& consumers_;
  const std::function<bool()> expire_;
  const std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t last_used_ms_ = 0;
  bool running_ = false;
};

}  // namespace ringtail::queue
