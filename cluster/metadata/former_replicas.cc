#include "cluster/metadata/former_replicas.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace ringtail::cluster::metadata {

FormerReplica* former_on(QueueView& view, NodeId node) {
  for (FormerReplica& replica : view.former) {
    if (replica.node == node) return &replica;
  }
  return nullptr;
}

FormerReplica& remember_former(QueueView& view, const QueueMember& member) {
  if (FormerReplica* known = former_on(view, member.node)) return *known;
  view.former.push_back({member.node, member.shard, member.joined, view.revision + 1});
  return view.former.back();
}

void forget_former(QueueView& view, NodeId node) {
  std::erase_if(view.former, [node](const FormerReplica& one) { return one.node == node; });
}

bool outdate_formers(QueueView& view) {
  bool changed = false;
  for (FormerReplica& replica : view.former) {
    if (replica.fault != ReplicaFault::kNone) continue;
    replica.fault = ReplicaFault::kOutdated;
    changed = true;
  }
  return changed;
}

void limit_common(QueueView& view, std::uint64_t below) {
  for (FormerReplica& replica : view.former) {
    if (replica.common_below == 0 || below < replica.common_below) replica.common_below = below;
  }
}

void supersede_formers(QueueView& view, NodeId kept) {
  for (const QueueMember& member : view.members) {
    if (member.ended) remember_former(view, member);
  }
  for (FormerReplica& replica : view.former) {
    replica.fault = replica.node == kept ? ReplicaFault::kNone : ReplicaFault::kSuperseded;
    replica.unchecked = false;
  }
}

void reinstate(QueueView& view, const FormerReplica& replica) {
  std::erase_if(view.members, [&](const QueueMember& one) { return one.node == replica.node; });
  const auto joining = std::find_if(view.members.begin(), view.members.end(),
                                    [](const QueueMember& one) { return !one.in_sync; });
  view.members.insert(joining, {replica.node, 0, replica.shard, replica.joined, true, true});
}

void add_placeholder(QueueView& view, const QueueMember& empty) {
  FormerReplica& replica = remember_former(view, empty);
  replica.fault = ReplicaFault::kDamaged;
  reinstate(view, replica);
}

// MR16
void reinstate_complete_formers(QueueView& view) {
  if (view.has_eligible_member()) return;
  for (const FormerReplica& replica : view.former) {
    if (replica.fault == ReplicaFault::kNone) reinstate(view, replica);
  }
}

void record_loss(QueueView& view, std::uint64_t epoch, runtime::FeatureLevel level) {
  const bool pending = level >= runtime::kLossProtectionLevel && view.has_unacknowledged_loss();
  view.earlier_lossy_epoch = pending ? view.lossy_epoch : 0;
  view.lossy_epoch = epoch;
  view.loss_acknowledged = false;
}

void withdraw_loss(QueueView& view) {
  view.lossy_epoch = std::exchange(view.earlier_lossy_epoch, 0);
  view.lossy_revision = 0;
  view.lossy_joined = 0;
}

// A disk can be stale without showing it. With one bad disk the winner is certain only if a second
// replica has answered, with its position or with its damage, and one more for each that may lag.
void record_election(QueueView& view, const QueueMember& winner) {
  const auto witnesses =
      std::count_if(view.members.begin(), view.members.end(), [&view](const QueueMember& one) {
        return one.in_sync &&
               (one.length != 0 || view.fault_on(one.node) == ReplicaFault::kDamaged);
      });
  // MR20. The winner's history may have left that of the others where a later epoch started.
  const FormerReplica* const own = view.former_on(winner.node);
  if (own != nullptr && own->common_below != 0) limit_common(view, own->common_below);
  forget_former(view, winner.node);
  for (FormerReplica& replica : view.former) {
    // In a direct view a former replica may have advanced since an earlier election (MR20).
    const bool advances = view.rule.direct && !replica.unchecked;
    if (advances || replica.shared_below == 0 || winner.length < replica.shared_below) {
      replica.shared_below = winner.length;
    }
    if (witnesses < 2 + std::int64_t{view.rule.slack} && replica.fault <= ReplicaFault::kOutdated)
      replica.unchecked = true;
  }
  view.delivered_below = std::min(view.delivered_below, winner.length);
}

const FormerReplica* best_former(const QueueView& view, const std::function<bool(NodeId)>& is_up) {
  const auto rank = [&is_up](const FormerReplica& one) {
    return std::tuple(one.fault == ReplicaFault::kNone, one.left, is_up(one.node));
  };
  const FormerReplica* best = nullptr;
  for (const FormerReplica& replica : view.former) {
    if (replica.fault > ReplicaFault::kOutdated) continue;
    if (best == nullptr || rank(replica) > rank(*best)) best = &replica;
  }
  return best;
}

}  // namespace ringtail::cluster::metadata
