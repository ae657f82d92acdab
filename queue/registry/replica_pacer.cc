#include "queue/registry/replica_pacer.h"

#include <utility>

#include "broker/runtime/buggify.h"

namespace ringtail::queue {

namespace {

constexpr std::uint64_t kPacerTickMs = 4;
constexpr std::uint64_t kSlowPacerTickMs = 300;
constexpr std::size_t kWokenPerTick = 128;
// A replica that waits for longer, as for an absent node or a long catch-up, gives up its place.
constexpr std::uint64_t kWokenForMs = 1000;

}  // namespace

ReplicaPacer::ReplicaPacer(runtime::Env& env, Owner owner)
    : clock_(env.clock()),
      owner_(std::move(owner)),
      timer_(env.timers().make([this] { tick(); })) {}

bool ReplicaPacer::is_exercised() { return RT_BUGGIFY(0.8); }

DeferredChanges& ReplicaPacer::defer(Qid qid, ReplicatedQueue& replica) {
  if (!ticking_) start_timer();
  replica.set_waker(this);
  return deferred_.try_emplace(deferred_.end(), qid, Deferred{&replica, {}})->second.changes;
}

void ReplicaPacer::wake(Qid qid) {
  const auto taken = deferred_.extract(qid);
  if (taken.empty()) return;
  taken.mapped().replica->set_waker(nullptr);
  owner_.apply(*taken.mapped().replica, taken.mapped().changes);
}

void ReplicaPacer::ask_to_wake(Qid qid) {
  if (!is_paused_) return wake(qid);
  const auto found = deferred_.find(qid);
  if (found != deferred_.end() && !std::exchange(found->second.is_needed, true)) {
    needed_.push_back(qid);
  }
}

void ReplicaPacer::end_pause() {
  is_paused_ = false;
  for (const Qid qid : std::exchange(needed_, {})) wake(qid);
}

void ReplicaPacer::when_empty(std::function<void()> action) {
  if (deferred_.empty()) return action();
  when_empty_ = std::move(action);
}

void ReplicaPacer::start_timer() {
  ticking_ = true;
  timer_->start(is_exercised() ? kSlowPacerTickMs : kPacerTickMs);
}

void ReplicaPacer::tick() {
  if (is_paused_) return start_timer();
  const std::uint64_t now_ms = clock_.monotonic_ms();
  std::erase_if(woken_, [&](const Woken& one) {
    const ReplicatedQueue* const replica = owner_.find(one.qid);
    return now_ms >= one.until_ms || replica == nullptr || replica->is_at_rest();
  });
  for (std::size_t left = kWokenPerTick;
       left > 0 && woken_.size() < kWokenMax && !deferred_.empty(); --left) {
    const auto next = deferred_.upper_bound(last_woken_);
    last_woken_ = (next == deferred_.end() ? deferred_.begin() : next)->first;
    woken_.push_back({last_woken_, now_ms + kWokenForMs});
    wake(last_woken_);
  }
  if (!deferred_.empty()) return start_timer();
  ticking_ = false;
  last_woken_ = {};
  if (when_empty_) std::exchange(when_empty_, nullptr)();
}

}  // namespace ringtail::queue
