#include "cluster/control/retirement.h"

#include <algorithm>

#include "broker/runtime/limits.h"
#include "cluster/metadata/placement/node_removal.h"

namespace ringtail::cluster {

using runtime::Code;
using runtime::Status;

Retirement::Retirement(const LocalNode& self)
    : self_(self), deadline_ms_(self.now_ms() + runtime::kRetireTimeoutMs) {}

// The request is repeated: it may be lost, and is refused until the last incarnation has ended.
Status Retirement::tick() {
  const std::uint64_t now = self_.now_ms();
  const bool late = now >= deadline_ms_;
  const bool replayed =
      self_.raft.last_applied() >= std::min(loaded_index_, self_.raft.log_end().index);
  if (!late && (self_.raft.leader().value == 0 || !replayed || now < next_request_ms_)) return {};
  // The node's metadata gets a moment to catch up before it counts against the reset.
  constexpr std::uint64_t kCatchUpMs = 2000;
  const bool waited = now + runtime::kRetireTimeoutMs >= deadline_ms_ + kCatchUpMs;
  const bool loses = metadata::assess_removal(self_.store(), self_.id()).needs_force;
  if (waited && loses) {
    return {Code::kInvalid,
            "it has the only complete replica of mirrored queues, which check_queues lists on "
            "the other nodes. Run start_app and decommission it first"};
  }
  if (late) return {Code::kTimeout, "no majority of the cluster answers"};
  next_request_ms_ = now + self_.options.times.heartbeat_ms;
  if (!loses) self_.owner.forget(self_.id());
  return {};
}

}  // namespace ringtail::cluster
