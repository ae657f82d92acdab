#include "cluster/metadata/placement/quorum_group.h"

#include <algorithm>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

std::uint32_t replicas_of(const QueueView& view, std::size_t nodes) {
  const std::size_t usable = nodes - std::min(nodes - 1, view.excluded.size());
  return static_cast<std::uint32_t>(std::min<std::size_t>(view.group_size, usable));
}

std::uint32_t target_group_size(const QueueRecord& queue, runtime::FeatureLevel level) {
  if (queue.policy == nullptr || level < runtime::kLossProtectionLevel) return 0;
  const std::uint64_t target = queue.policy->number("target-group-size").value_or(0);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(target, UINT32_MAX));
}

void size_group(QueueView& view, std::size_t nodes, std::uint32_t target) {
  if (view.group_size == 0) {
    view.group_size = std::max(kDefaultGroupSize, static_cast<std::uint32_t>(view.members.size()));
  }
  view.group_size = std::max(view.group_size, target);
  view.quorum = replicas_of(view, nodes) / 2 + 1;
}

Outcome resize_group(QueueView& view, const ResizeQuorum& command, std::size_t nodes,
                     runtime::FeatureLevel level) {
  const std::uint32_t replicas = replicas_of(view, nodes);
  const auto is_excluded = [&view](NodeId node) {
    return std::find(view.excluded.begin(), view.excluded.end(), node) != view.excluded.end();
  };
  std::size_t taken = view.members.size();
  if (level >= runtime::kDeliverySafetyLevel && view.former_on(command.node) == nullptr) {
    for (const FormerReplica& absent : view.former) {
      if (view.member_on(absent.node) == nullptr && !is_excluded(absent.node)) ++taken;
    }
  }
  // A node that is down keeps its place unless another node has taken it.
  const bool belongs =
      !is_excluded(command.node) && (view.member_on(command.node) != nullptr || taken < replicas);
  if (belongs == command.add) return Outcome::kUnchanged;
  if (command.add) {
    std::erase(view.excluded, command.node);
    view.group_size = replicas + 1;
    return Outcome::kDone;
  }
  if (replicas == 1) return Outcome::kInUse;
  view.excluded.push_back(command.node);
  view.group_size = replicas - 1;
  const auto in_sync =
      std::count_if(view.members.begin(), view.members.end(),
                    [&](const QueueMember& one) { return one.in_sync && !is_excluded(one.node); });
  return in_sync > view.group_size / 2 ? Outcome::kDone : Outcome::kNotReady;
}

}  // namespace ringtail::cluster::metadata
