// Drops the head of a classic queue, the message that would be delivered next, when the queue is
// over a length limit or the message has expired. Limits go first.
//
// A long backlog (a policy has lowered the limit, a million messages expire at once) is dropped in
// portions. Until that is done, nothing is delivered.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/runtime/timer.h"
#include "queue/classic/dead_letter_source.h"
#include "queue/classic/queue_core.h"

namespace ringtail::queue {

class HeadDropper {
 public:
  HeadDropper(QueueCore& core, DeadLetterSource& dead_letters)
      : core_(core), dead_letters_(dead_letters) {}

  bool is_over_limit() const {
    const Rules* const rules = core_.rules.get();
    return rules != nullptr && rules->drops_head &&
           (core_.ready() > rules->max_length || core_.ready_bytes() > rules->max_bytes);
  }
  // Each drops what has to go now. False: some is left, so nothing may be delivered before
  // QueueEvents::resume().
  bool drop_due() { return core_.rules == nullptr || drop_by_rules(); }
  bool drop_over_limit();
  bool drop_expired() { return core_.state.ready_expiring() == 0 || expire_head(); }
  // Dead-letters ready messages as if they had expired, as many as this round allows.
  void drop_all();

  // Each publish allows one more drop in this round, so that a full queue keeps up.
  void allow(std::uint64_t drops) { drops_left_ += drops; }
  void end_turn();
  // No message expires until the next drop_due().
  void stop_timer();

 private:
  bool drop_by_rules();
  bool expire_head();
  // Whether the oldest ready message is a parked one.
  bool head_is_parked() const;
  // False: this round has dropped enough, or the outbox is busy.
  bool drop_head(DeathReason reason);
  void look_again_at(std::uint64_t time_ms, std::uint64_t now_ms);

  QueueCore& core_;
  DeadLetterSource& dead_letters_;
  std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t timer_due_ms_ = Rules::kNone;
  std::uint64_t drops_left_ = kDropsPerRound;
  bool unfinished_ = false;  // the round ended before all was dropped
};

}  // namespace ringtail::queue
