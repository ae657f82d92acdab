#include "cluster/metadata/views/former_replicas.h"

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
    replica.comparison.finish();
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

namespace {

// The loss that former replicas could have refuted is no longer the view's last one.
void forget_refutations(QueueView& view) {
  for (FormerReplica& replica : view.former) replica.comparison.forget_loss();
}

}  // namespace

void record_loss(QueueView& view, std::uint64_t epoch, runtime::FeatureLevel level) {
  view.loss.record(epoch, level);
  forget_refutations(view);
}

void withdraw_loss(QueueView& view) {
  view.loss.withdraw();
  forget_refutations(view);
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
    replica.comparison.master_restarted(winner.length, view.rule.direct);
    if (witnesses < 2 + std::int64_t{view.rule.slack} && replica.fault <= ReplicaFault::kOutdated) {
      replica.comparison.require(view.rule.direct ? view.revision + 1 : 0);
    }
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

// --- comparison with a master that was elected alone (MR17) --------------------------------------

namespace {

// From here on the replicas that `complete` covers are compared with it, not with the master: it
// has each confirmed message below its length, or knows of its removal.
void vouch(QueueView& view, FormerReplica& complete) {
  for (FormerReplica& other : view.former) {
    if (complete.covers(other)) {
      other.comparison.set_shared_below(std::max(other.comparison.shared_below(), complete.length));
    }
  }
  if (complete.comparison.refutes_loss(complete.length)) withdraw_loss(view);
  complete.comparison.forget_loss();
}

// A complete replica that is still away may yet show that nothing is lost.
void report_loss(QueueView& view, const FormerReplica& outdated, runtime::FeatureLevel level) {
  const auto may_refute_both = [&outdated](const FormerReplica& one) {
    return one.comparison.state() == MasterComparison::State::kMayRefuteLoss &&
           one.covers(outdated);
  };
  const bool repeats = view.has_unacknowledged_loss() &&
                       std::any_of(view.former.begin(), view.former.end(), may_refute_both);
  if (!repeats) record_loss(view, view.epoch, level);
  for (FormerReplica& other : view.former) {
    if (repeats ? may_refute_both(other) : other.covers(outdated)) {
      other.comparison.refute_loss_at(outdated.comparison.settled_length());
    } else {
      other.comparison.forget_loss();
    }
  }
}

void replace_master(QueueView& view, const FormerReplica complete, runtime::FeatureLevel level) {
  // It is ahead of enough electors to have every confirmed message. Other ones may lag.
  if (std::exchange(view.rule.slack, 0) > 0) {
    outdate_formers(view);
    former_on(view, complete.node)->fault = ReplicaFault::kNone;
  }
  const auto distrust = [&complete](FormerReplica& stale) {
    stale.fault = std::max(stale.fault, ReplicaFault::kDamaged);
    stale.comparison.set_shared_below(complete.comparison.shared_below());
  };
  for (FormerReplica& other : view.former) {
    // It was in sync with the stale master.
    if (complete.comparison.since() == 0 || other.left <= complete.comparison.since()) continue;
    distrust(other);
    other.comparison.finish();
  }
  // The loop above has judged the ended members. One that missed the election is not stale.
  const bool spares_ended =
      level >= runtime::kDeliverySafetyLevel && complete.comparison.since() != 0;
  for (QueueMember& member : view.members) {
    if (!member.in_sync || member.node == complete.node) continue;
    if (member.ended && spares_ended) continue;
    member.ended = true;
    distrust(remember_former(view, member));
  }
}

}  // namespace

bool compare_with_master(QueueView& view, FormerReplica& replica, bool ahead,
                         runtime::FeatureLevel level) {
  if (view.rule.direct) replica.comparison.settle(replica.length);
  if (!replica.comparison.pending()) return false;
  const bool complete = replica.fault == ReplicaFault::kNone;
  if (view.rule.direct) {
    // A master that crashes may have sent more than it had written, and has confirmed none of that.
    const std::uint64_t length =
        complete ? replica.length : std::min(replica.length, replica.comparison.settled_length());
    ahead = ahead && length > replica.comparison.shared_below();
  }
  if (complete) {
    vouch(view, replica);
  } else if (ahead) {
    report_loss(view, replica, level);
    replica.fault = ReplicaFault::kSuperseded;
  }
  replica.comparison.finish();
  if (!complete || !ahead) return false;
  replace_master(view, replica, level);
  return true;
}

void settle_formers(QueueView& view) {
  for (FormerReplica& replica : view.former) {
    if (replica.comparison.unsettle()) replica.reported = false;
  }
}

}  // namespace ringtail::cluster::metadata
