#include "cluster/metadata/placement/node_removal.h"

#include <algorithm>
#include <optional>

#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

namespace {

// With slack, only a running master or enough electors together have every confirmed message.
bool is_complete_beside(const QueueView& view, NodeId node) {
  std::vector<NodeId> electors = view.electors();
  std::erase(electors, node);
  if (electors.size() > view.rule.slack) return true;
  return !electors.empty() && !view.vacant() && !view.elects && view.members.front().node != node;
}

// An unmirrored queue that is being moved counts: the operator has asked to keep it.
bool is_mirrored(const QueueRecord& queue, NodeId node) {
  if (queue.view == nullptr) return false;
  if (queue.view->has_replica_beside(node)) return true;
  const std::optional<Mirrors> wish = wish_of(queue);
  if (!wish) return false;
  if (queue.view->group_size != 0) return queue.view->group_size > 1;
  if (wish->mode == MirrorMode::kNodes) return wish->nodes.size() > 1;
  return wish->mode != MirrorMode::kExactly || wish->count > 1;
}

}  // namespace

// Follows Store::State::lose_memberships().
RemovalEffect removal_effect(const QueueRecord& queue, NodeId node, runtime::FeatureLevel level) {
  const QueueView* const view = queue.view.get();
  if (view == nullptr) return queue.home == node ? RemovalEffect::kDeleted : RemovalEffect::kNone;
  const bool has_replica = view->member_on(node) != nullptr || view->former_on(node) != nullptr;
  if (!has_replica || is_complete_beside(*view, node)) return RemovalEffect::kNone;
  if (level < runtime::kDiskFaultLevel || !view->has_replica_beside(node)) {
    return RemovalEffect::kDeleted;
  }
  const bool former_remains = view->former.size() > (view->former_on(node) != nullptr ? 1 : 0);
  return former_remains || level >= runtime::kLossProtectionLevel
             ? RemovalEffect::kNeedsPromotion
             : RemovalEffect::kPromotesUnsynchronised;
}

bool loses_mirrored_messages(const QueueRecord& queue, NodeId node, runtime::FeatureLevel level) {
  const RemovalEffect effect = removal_effect(queue, node, level);
  return effect != RemovalEffect::kNone && is_mirrored(queue, node);
}

bool holds_queue(NodeId node, const QueueRecord& queue) {
  return queue.view == nullptr ? queue.home == node : queue.view->member_on(node) != nullptr;
}

// A former replica matters until the queue's other replicas are in sync.
bool is_needed_by(NodeId node, const QueueRecord& queue) {
  if (holds_queue(node, queue)) return true;
  return queue.view != nullptr && queue.view->former_on(node) != nullptr &&
         (!queue.view->led() || !queue.view->members.back().in_sync);
}

NodeRemoval assess_removal(const View& view, NodeId node) {
  NodeRemoval removal;
  const std::shared_ptr<const NodeRecord> leaving = view.node(node);
  if (leaving == nullptr) return removal;
  const runtime::FeatureLevel level = view.feature_level();
  bool alone = true;
  view.for_each_node([&](const auto& one) { alone = alone && one->id == node; });
  view.for_each_queue([&](const std::shared_ptr<const QueueRecord>& queue) {
    if (leaving->decommissioning && is_needed_by(node, *queue)) ++removal.unmoved;
    const RemovalEffect effect = removal_effect(*queue, node, level);
    if (effect == RemovalEffect::kNone) return;
    removal.queues.push_back({queue, effect, loses_mirrored_messages(*queue, node, level)});
    if (removal.queues.back().mirrored && !alone) removal.needs_force = true;
  });
  return removal;
}

}  // namespace ringtail::cluster::metadata
