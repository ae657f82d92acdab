#include "queue/replica/confirm_gate.h"

#include <algorithm>

#include "cluster/metadata/views/queue_view.h"
#include "queue/replica/candidacy.h"

namespace ringtail::queue {

namespace {

bool has_all_confirmed(const cluster::metadata::FormerReplica& replica) {
  return replica.fault == cluster::metadata::ReplicaFault::kNone;
}

}  // namespace

void ConfirmGate::view_changed(std::uint64_t in_sync) {
  const cluster::metadata::QueueView& view = own_.view();
  lacks_majority_ = in_sync < view.quorum;  // MR18
  has_complete_former_ = own_.record->durable &&
                         std::any_of(view.former.begin(), view.former.end(), has_all_confirmed);
  sole_ = in_sync == 1;
  // Without a majority nothing is confirmed, and the former replicas had better stay electors.
  has_excess_slack_ = !lacks_majority_ && view.rule.usable_slack(in_sync) < view.rule.slack;
  if (!has_complete_former_ || !view.led()) ask_again_ms_ = 0;
  if (led_since_ms_ == 0 || view.elects) led_since_ms_ = own_.now_ms();
}

// MR16. Lowering the slack outdates the former replicas too.
bool ConfirmGate::admits(bool persistent, store::ReplicaStore* store) {
  if (lacks_majority_) return false;
  if (!persistent || !has_complete_former_) return true;
  if (has_excess_slack_ || own_.now_ms() < ask_again_ms_ || !may_outdate(store)) return false;
  ask_again_ms_ = own_.now_ms() + kMirrorAskAgainMs;
  own_.propose(gm::ViewChange::Kind::kOutdate, own_.self);
  return false;
}

// MR16. A master that restarted gives up its fallback only after it has read its own files.
bool ConfirmGate::may_outdate(store::ReplicaStore* store) const {
  if (!own_.view().led() || (sole_ && store != nullptr && !store->verify())) return false;
  return !awaits_comparison();
}

void ConfirmGate::lower_slack(store::ReplicaStore* store) {
  if (!has_excess_slack_) return;
  const std::uint64_t revision = own_.view().revision;
  if (lowered_revision_ == revision && own_.now_ms() < lowered_ms_ + kMirrorAskAgainMs) return;
  const std::optional<std::uint32_t> slack = own_.member->lower_slack();
  if (!slack || (has_complete_former_ && !may_outdate(store))) return;
  lowered_revision_ = revision;
  lowered_ms_ = own_.now_ms();
  own_.propose(gm::ViewChange::Kind::kLowerSlack, own_.self, *slack);
}

bool ConfirmGate::is_provisional() const {
  if (!has_complete_former_) return false;
  if (!own_.view().led()) return true;
  const auto& former = own_.view().former;
  return std::any_of(former.begin(), former.end(), [](const auto& replica) {
    return has_all_confirmed(replica) && replica.comparison.pending();
  });
}

bool ConfirmGate::awaits_comparison() const {
  const auto& former = own_.view().former;
  return std::any_of(former.begin(), former.end(), [&](const auto& replica) {
    return has_all_confirmed(replica) && replica.comparison.pending() &&
           is_awaited(own_, replica.node, led_since_ms_);
  });
}

}  // namespace ringtail::queue
