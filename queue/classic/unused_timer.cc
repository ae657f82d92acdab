#include "queue/classic/unused_timer.h"

#include <utility>

namespace ringtail::queue {

UnusedTimer::UnusedTimer(QueueCore& core, const Consumers& consumers, std::function<bool()> expire)
    : core_(core),
      consumers_(consumers),
      expire_(std::move(expire)),
      timer_(core.shard.env().timers().make([this] { look(); })) {}

void UnusedTimer::used() {
  if (core_.rules->unused_ms == Rules::kNone || core_.going) return;
  last_used_ms_ = core_.now_ms();
  if (!running_ && consumers_.count() == 0) start(core_.rules->unused_ms);
}

void UnusedTimer::stop() {
  timer_->stop();
  running_ = false;
}

void UnusedTimer::start(std::uint64_t after_ms) {
  running_ = true;
  timer_->start(after_ms);
}

void UnusedTimer::look() {
  constexpr std::uint64_t kRetryMs = 500;
  running_ = false;
  if (core_.going || consumers_.count() > 0) return;  // the last one's end is the next use
  const std::uint64_t limit_ms = core_.rules->unused_ms;
  const std::uint64_t unused_ms = core_.now_ms() - last_used_ms_;
  if (unused_ms < limit_ms) return start(limit_ms - unused_ms);
  if (!expire_()) start(kRetryMs);
}

}  // namespace ringtail::queue
