#include "broker/session/ack_timeout.h"

#include <algorithm>
#include <utility>

#include "broker/queue_client/queue_link.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

// With this unit, 32 bits wrap around after two years.
constexpr std::uint64_t kStampUnitMs = 16;

}  // namespace

AckTimeout::AckTimeout(runtime::Env& env, Unacked& unacked,
                       std::function<void(std::uint64_t)> on_expired)
    : clock_(env.clock()),
      unacked_(unacked),
      on_expired_(std::move(on_expired)),
      timer_(env.timers().make([this] { check(); })) {
  unacked_.stamp(stamp());  // the time of earlier deliveries begins now
}

std::uint32_t AckTimeout::stamp() const {
  return static_cast<std::uint32_t>(clock_.monotonic_ms() / kStampUnitMs);
}

void AckTimeout::add_timeout(std::uint64_t timeout_ms) {
  if (timeout_ms >= shortest_ms_) return;
  shortest_ms_ = timeout_ms;
  running_ = false;
  watch();
}

void AckTimeout::watch() {
  if (running_ || unacked_.count() == 0) return;
  running_ = true;
  timer_->start(std::clamp<std::uint64_t>(shortest_ms_ / runtime::kAckTimeoutChecks, 1,
                                          runtime::kAckTimeoutCheckMs));
}

void AckTimeout::check() {
  running_ = false;
  const std::uint32_t now = stamp();
  std::uint64_t passed_ms = 0;
  unacked_.look([&](const Unacked::Entry& entry) {
    const std::uint64_t age_ms = static_cast<std::uint32_t>(now - entry.stamp) * kStampUnitMs;
    if (age_ms <= shortest_ms_) return false;  // all later ones are younger
    const std::uint64_t timeout_ms = entry.link->ack_timeout_ms;
    if (timeout_ms != 0 && age_ms > timeout_ms) passed_ms = timeout_ms;
    return passed_ms == 0;
  });
  passed_ms == 0 ? watch() : on_expired_(passed_ms);
}

}  // namespace ringtail::broker
