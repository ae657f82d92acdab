#include "cluster/metadata/views/commit_rules.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/views/former_replicas.h"

namespace ringtail::cluster::metadata {

namespace {

// Not even the first message is known to be of the master's history.
constexpr std::uint64_t kNothingInCommon = 1;

// On how many nodes a classic queue is to be, whether they are up or not.
std::uint64_t wanted_replicas(const Mirrors& wish, const NodeTable& nodes) {
  if (wish.mode == MirrorMode::kExactly) {
    return std::min<std::uint64_t>(wish.count, data_node_count(nodes));
  }
  const auto count = std::count_if(nodes.begin(), nodes.end(), [&wish](const auto& item) {
    const NodeRecord& node = *item.second.record;
    const bool named =
        std::find(wish.nodes.begin(), wish.nodes.end(), node.name) != wish.nodes.end();
    return !node.witness && (wish.mode != MirrorMode::kNodes || named);
  });
  return static_cast<std::uint64_t>(count);
}

bool is_running(const NodeTable& nodes, NodeId id) { return nodes.at(id).record->up; }

// MR16. Without slack a former replica without a fault has every confirmed message. It is elected
// while the last in-sync member is away only if the queue could then confirm again, and if that
// member could confirm nothing alone.
bool formers_are_majority(const QueueView& view, const NodeTable& nodes) {
  for (const QueueMember& member : view.members) {
    if (view.is_eligible(member) && is_running(nodes, member.node)) return false;
  }
  const auto readable = std::count_if(view.former.begin(), view.former.end(), [&](const auto& one) {
    return one.fault <= ReplicaFault::kOutdated && is_running(nodes, one.node);
  });
  return view.quorum > 1 && readable >= view.quorum;
}

}  // namespace

// No replica of a queue that is not durable survives its node, so it gets no slack: the failure of
// two nodes would delete it.
void set_commit_rule(const QueueRecord& record, QueueView& view, const NodeTable& nodes,
                     bool shrinks) {
  if (!view.rule.direct) {
    for (FormerReplica& replica : view.former) {
      replica.common_below = replica.comparison.shared_below();
    }
  }
  view.rule.direct = true;
  const std::optional<Mirrors> wish = wish_of(record);
  const bool majority = wish && confirms_on_majority(record.options, record.policy.get());
  std::uint64_t replicas = 0;
  if (view.group_size != 0) {
    replicas = replicas_of(view, data_node_count(nodes));
  } else {
    replicas = majority ? wanted_replicas(*wish, nodes) : 0;
    view.quorum = majority ? static_cast<std::uint32_t>(replicas / 2 + 1) : 0;
  }
  const std::uint64_t minimum = std::min<std::uint64_t>(
      std::max<std::uint64_t>(view.quorum, wanted_in_sync(record.options, record.policy.get())),
      UINT32_MAX);
  std::uint64_t limit = majority && record.durable ? replicas - std::min(replicas, minimum) : 0;
  if (shrinks) limit = std::min<std::uint64_t>(limit, (view.in_sync_count() - 2) / 2);
  view.rule.min_in_sync = static_cast<std::uint32_t>(minimum);
  view.rule.slack_limit = static_cast<std::uint32_t>(limit);
  if (!view.vacant() && view.led()) raise_slack(view);
}

void raise_slack(QueueView& view) {
  view.rule.slack = std::max(view.rule.slack, view.rule.wanted_slack(view.in_sync_count()));
}

bool may_outdate(const QueueView& view) {
  const std::size_t in_sync = view.in_sync_count();
  return view.led() && (!view.rule.direct || (in_sync >= view.quorum &&
                                              view.rule.usable_slack(in_sync) == view.rule.slack));
}

bool may_shrink(const QueueView& view) {
  return view.rule.slack == 0 || view.in_sync_count() >= 2 * std::size_t{view.rule.slack} + 2;
}

// It comes first among those that join, because it lacks least. Outdating it here saves the master
// a second proposal; a master that remains alone must read its files before that (MR16).
void demote(QueueView& view, std::size_t at) {
  QueueMember member = view.members[at];
  view.members.erase(view.members.begin() + static_cast<std::ptrdiff_t>(at));
  FormerReplica& replica = remember_former(view, member);
  if (view.rule.slack == 0 && view.in_sync_count() >= 2) {
    replica.fault = std::max(replica.fault, ReplicaFault::kOutdated);
  }
  member.in_sync = false;
  view.members.insert(std::find_if(view.members.begin(), view.members.end(),
                                   [](const QueueMember& one) { return !one.in_sync; }),
                      member);
}

void end_in_sync_members(QueueView& view) {
  for (QueueMember& member : view.members) {
    if (!member.in_sync || member.ended) continue;
    member.ended = true;
    remember_former(view, member);
  }
}

bool gather_electors(QueueView& view, const NodeTable& nodes) {
  const std::vector<NodeId> electors = view.electors();
  const auto running = std::count_if(electors.begin(), electors.end(),
                                     [&nodes](NodeId id) { return is_running(nodes, id); });
  if (running <= view.rule.slack) return false;
  if (view.rule.slack == 0 && !formers_are_majority(view, nodes)) return true;
  for (const FormerReplica& replica : view.former) {
    const QueueMember* const member = view.member_on(replica.node);
    const bool listed = member != nullptr && member->in_sync;
    if (replica.fault == ReplicaFault::kNone && !listed) reinstate(view, replica);
  }
  return true;
}

bool may_reuse_files(const QueueRecord& record, const QueueView& view,
                     const FormerReplica& replica) {
  return view.rule.direct && record.durable && replica.fault <= ReplicaFault::kOutdated &&
         replica.common_below != kNothingInCommon && !view.has_lost(replica.joined);
}

void forbid_reuse(FormerReplica& replica) { replica.common_below = kNothingInCommon; }

}  // namespace ringtail::cluster::metadata
