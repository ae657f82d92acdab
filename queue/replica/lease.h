// MR10. Whether a master may act for its queue: either no other replica could take over, or its
// node holds a lease, so that none has.
#pragma once

#include <cstdint>
#include <utility>

#include "queue/replica/membership.h"

namespace ringtail::queue {

// Owned by a master.
class Lease {
 public:
  explicit Lease(Membership& own) : own_(own) {}

  // Whether another replica could be promoted.
  void set_needed(bool needed) { needed_ = needed; }
  // The node is asked at most once a millisecond.
  bool holds() {
    if (!needed_ || !own_.services.holds_lease) return true;
    const std::uint64_t now = own_.now_ms();
    if (now == seen_ms_) return !lost_;
    seen_ms_ = now;
    const bool was_lost = std::exchange(lost_, !own_.services.holds_lease());
    if (lost_ && !was_lost) own_.ask_turn();  // which starts the timer that asks again
    return !lost_;
  }
  // When the node was last asked.
  bool is_lost() const { return lost_; }

 private:
  Membership& own_;
  std::uint64_t seen_ms_ = 0;
  bool needed_ = false;
  bool lost_ = false;
};

}  // namespace ringtail::queue
