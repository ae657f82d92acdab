#include "broker/session/ack_timeout.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "broker/queue_client/queue_link.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

// With this unit, 32 bits wrap around after two years.
constexpr std::uint64_t kStampUnitMs = 16;
// A short timeout beside many old deliveries of other consumers must not keep the shard busy.
constexpr std::uint64_t kVisitsPerPauseMs = 1024;

}  // namespace

AckTimeout::AckTimeout(runtime::Env& env, const InputClock& clock, Unacked& unacked,
                       OnOverdue on_overdue)
    : clock_(clock),
      unacked_(unacked),
      on_overdue_(std::move(on_overdue)),
      timer_(env.timers().make([this] { check(); })) {
  unacked_.stamp(stamp());  // the time of earlier deliveries begins now
}

std::uint32_t AckTimeout::stamp() const {
  return static_cast<std::uint32_t>(clock_.now_ms() / kStampUnitMs);
}

void AckTimeout::add_timeout(std::uint64_t timeout_ms) {
  if (timeout_ms >= shortest_ms_) return;
  shortest_ms_ = timeout_ms;
  running_ = false;
  watch();
}

void AckTimeout::add_consumer(queue::ConsumerId consumer, std::uint64_t timeout_ms) {
  own_timeouts_ms_[consumer] = timeout_ms;
  add_timeout(timeout_ms);
}

// Removed consumers without deliveries are forgotten in batches, so that each costs constant time.
void AckTimeout::remove_consumer(queue::ConsumerId consumer) {
  removed_.push_back(consumer);
  if (removed_.size() < 2 * unacked_.count() + 16) return;
  std::unordered_set<queue::ConsumerId> holders;
  unacked_.look([&holders](const Unacked::Entry& entry) {
    holders.insert(entry.consumer);
    return true;
  });
  std::erase_if(removed_, [&](queue::ConsumerId id) {
    return !holders.contains(id) && own_timeouts_ms_.erase(id) != 0;
  });
}

void AckTimeout::watch(std::uint64_t pause_ms) {
  if (running_ || unacked_.count() == 0) return;
  running_ = true;
  timer_->start(
      std::clamp<std::uint64_t>(std::max(pause_ms, shortest_ms_ / runtime::kAckTimeoutChecks), 1,
                                runtime::kAckTimeoutCheckMs));
}

void AckTimeout::check() {
  running_ = false;
  const std::uint32_t now = stamp();
  std::vector<Overdue> overdue;
  std::uint64_t visits = 0;
  unacked_.look([&](const Unacked::Entry& entry) {
    // The first unit may have had no length, and no delivery may time out early.
    const std::uint64_t age_ms = (std::max(now - entry.stamp, 1U) - 1) * kStampUnitMs;
    if (age_ms < shortest_ms_) return false;  // all later ones are younger
    ++visits;
    if (entry.link->lost) return true;  // its queue has taken it back
    const auto found = own_timeouts_ms_.find(entry.consumer);
    const bool own = found != own_timeouts_ms_.end();
    const std::uint64_t timeout_ms = own ? found->second : entry.link->ack_timeout_ms;
    if (timeout_ms != 0 && age_ms >= timeout_ms) overdue.push_back({entry, timeout_ms, own});
    return true;
  });
  watch((visits - overdue.size()) / kVisitsPerPauseMs);
  if (overdue.empty()) return;
  last_overdue_ = std::max(last_overdue_, overdue.back().entry.tag);
  on_overdue_(overdue);
}

}  // namespace ringtail::broker
