#include "queue/replica/confirm_gate.h"

#include <algorithm>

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
  if (!has_complete_former_ || !view.led()) ask_again_ms_ = 0;
  if (led_since_ms_ == 0 || view.elects) led_since_ms_ = own_.now_ms();
}

// MR16. A master that restarted gives up its fallback only after it has read its own files.
bool ConfirmGate::admits(bool persistent, store::QueueStore* store) {
  if (lacks_majority_) return false;
  if (!persistent || !has_complete_former_) return true;
  if (!own_.view().led() || own_.now_ms() < ask_again_ms_) return false;
  if (sole_ && store != nullptr && !store->verify()) return false;
  if (awaits_comparison()) return false;
  ask_again_ms_ = own_.now_ms() + kMirrorAskAgainMs;
  own_.propose(gm::ViewChange::Kind::kOutdate, own_.self);
  return false;
}

bool ConfirmGate::is_provisional() const {
  if (!has_complete_former_) return false;
  if (!own_.view().led()) return true;
  const auto& former = own_.view().former;
  return std::any_of(former.begin(), former.end(), [](const auto& replica) {
    return has_all_confirmed(replica) && replica.unchecked;
  });
}

// MR17. Nodes that are down get as long to return as in an election.
bool ConfirmGate::awaits_comparison() const {
  const bool early = own_.now_ms() < led_since_ms_ + Candidacy::kElectionMs;
  const auto& former = own_.view().former;
  return std::any_of(former.begin(), former.end(), [&](const auto& replica) {
    const auto node = own_.services.view.node(replica.node);
    return has_all_confirmed(replica) && replica.unchecked && node != nullptr &&
           (early || node->up);
  });
}

}  // namespace ringtail::queue
