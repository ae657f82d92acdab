#include "queue/classic/head_dropper.h"

#include <utility>

namespace ringtail::queue {

bool HeadDropper::drop_by_rules() {
  return !dead_letters_.is_full() && drop_over_limit() && drop_expired();
}

bool HeadDropper::drop_over_limit() {
  while (is_over_limit()) {
    if (dead_letters_.is_busy()) return true;  // the message may as well be delivered
    if (!core_.state.can_take() && !head_is_parked()) return false;  // until it is paged in
    if (!drop_head(DeathReason::kMaxLength)) return false;
  }
  return true;
}

bool HeadDropper::expire_head() {
  constexpr std::uint64_t kAskAgainMs = 50;
  const std::uint64_t now = core_.now_ms();
  while (core_.state.can_take()) {
    const Terms terms = core_.state.front_terms();
    if (!terms.expired(now)) {
      if (terms.expires()) look_again_at(terms.expires_at_ms(), now);
      return true;
    }
    // A client may have bound a queue that this node does not know of yet.
    if (core_.record->delays && !core_.services.outboxes.knows_all_bindings()) {
      look_again_at(now + kAskAgainMs, now);
      return true;
    }
    if (!drop_head(DeathReason::kExpired)) return false;
  }
  return true;
}

void HeadDropper::drop_all() {
  while (!core_.held && core_.state.can_take() && drop_head(DeathReason::kExpired)) {
  }
}

bool HeadDropper::head_is_parked() const {
  if (core_.parked == nullptr || core_.parked->empty()) return false;
  const QueueState& state = core_.state;
  return state.ready() == 0 ||
         (state.can_take() && core_.parked->first_position() < state.front().position());
}

bool HeadDropper::drop_head(DeathReason reason) {
  if (dead_letters_.is_busy() || core_.awaits_claims || core_.is_suspended()) return false;
  core_.ask_turn();  // for the next round's portion
  if (drops_left_ == 0) {
    unfinished_ = true;
    return false;
  }
  --drops_left_;
  if (reason == DeathReason::kMaxLength) core_.rules->dropped.add(core_.now_ms());
  if (reason == DeathReason::kMaxLength && head_is_parked()) {
    ParkedMessages::Parked one = core_.parked->take_first();
    dead_letters_.die(reason, std::move(one.entry), one.terms);
    return true;
  }
  Terms terms;
  Entry entry = core_.state.take(terms);
  dead_letters_.die(reason, std::move(entry), terms);
  return true;
}

void HeadDropper::end_turn() {
  drops_left_ = kDropsPerRound;
  if (std::exchange(unfinished_, false)) core_.events.resume();
}

void HeadDropper::stop_timer() {
  if (timer_ != nullptr) timer_->stop();
  timer_due_ms_ = Rules::kNone;
}

// A timer that is due earlier is left alone: one early look is cheaper than a restart per message.
void HeadDropper::look_again_at(std::uint64_t time_ms, std::uint64_t now_ms) {
  if (timer_due_ms_ <= time_ms) return;
  if (timer_ == nullptr) {
    timer_ = core_.shard.env().timers().make([this] {
      timer_due_ms_ = Rules::kNone;
      core_.events.resume();
    });
  }
  timer_due_ms_ = time_ms;
  timer_->start(time_ms - now_ms);
}

}  // namespace ringtail::queue
