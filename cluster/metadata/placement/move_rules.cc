#include "cluster/metadata/placement/move_rules.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

namespace {

// None: the queue's nodes are named, so their number is not a matter of choice.
std::optional<std::size_t> replicas_after_move(const QueueRecord& queue,
                                               std::span<const PlacementNode> nodes) {
  const std::optional<Mirrors> wish = wish_of(queue);
  if (!wish) return 1;
  if (queue.view != nullptr && queue.view->group_size != 0) return queue.view->group_size;
  if (wish->mode == MirrorMode::kNodes) return std::nullopt;
  const auto count = static_cast<std::size_t>(std::max<std::uint64_t>(wish->count, 1));
  if (wish->mode != MirrorMode::kAll) return count;
  const auto staying =
      std::count_if(nodes.begin(), nodes.end(), [](const auto& node) { return !node.leaving; });
  return std::max(count, static_cast<std::size_t>(staying));
}

bool lacks_master(const QueueRecord& queue, std::span<const PlacementNode> nodes) {
  return queue.view != nullptr ? queue.view->vacant() : !find_node(nodes, queue.home)->up;
}

// A drained node keeps the replica that it has, but gets no new one.
bool may_hold(const QueueRecord& queue, const PlacementNode& node) {
  if (!node.up || node.leaving || node.full) return false;
  if (queue.view == nullptr) return !node.closed;
  const std::vector<NodeId>& excluded = queue.view->excluded;
  return std::count(excluded.begin(), excluded.end(), node.id) == 0 &&
         (!node.closed || queue.view->member_on(node.id) != nullptr);
}

std::vector<PlacementNode> with_unlimited_room(std::span<const PlacementNode> nodes) {
  std::vector<PlacementNode> unlimited(nodes.begin(), nodes.end());
  for (PlacementNode& node : unlimited) node.full = false;
  return unlimited;
}

}  // namespace

std::vector<NodeId> holders_of(const QueueRecord& queue) {
  if (queue.view == nullptr) return {queue.home};
  std::vector<NodeId> holders;
  holders.reserve(queue.view->members.size());
  for (const QueueMember& member : queue.view->members) holders.push_back(member.node);
  return holders;
}

bool may_move_to(const QueueRecord& queue, std::span<const NodeId> targets,
                 std::span<const PlacementNode> nodes) {
  if (queue.exclusive() || lacks_master(queue, nodes)) return false;
  if (replicas_after_move(queue, nodes) != targets.size()) return false;
  const auto suits = [&](NodeId id) {
    const PlacementNode* const node = find_node(nodes, id);
    return node != nullptr && may_hold(queue, *node) &&
           std::count(targets.begin(), targets.end(), id) == 1;
  };
  return std::all_of(targets.begin(), targets.end(), suits) &&
         !find_node(nodes, targets.front())->closed;
}

Evacuation plan_evacuation(const QueueRecord& queue, std::span<const PlacementNode> nodes) {
  if (queue.exclusive()) return {MoveObstacle::kExclusive};
  const std::optional<std::size_t> replicas = replicas_after_move(queue, nodes);
  if (!replicas) return {MoveObstacle::kNamedNodes};
  if (lacks_master(queue, nodes)) return {MoveObstacle::kDown, *replicas};

  std::vector<PlacementNode> usable(nodes.begin(), nodes.end());
  std::erase_if(usable, [&queue](const PlacementNode& node) { return !may_hold(queue, node); });
  std::vector<NodeId> targets = holders_of(queue);
  std::erase_if(targets, [&usable](NodeId id) { return find_node(usable, id) == nullptr; });
  if (targets.size() > *replicas) targets.resize(*replicas);
  targets = filled_up(std::move(targets), *replicas, usable);

  const auto rank = [&](NodeId id) {
    const PlacementNode& node = *find_node(usable, id);
    return std::tuple(node.closed, id != queue.home, node.masters);
  };
  const auto master = std::min_element(targets.begin(), targets.end(),
                                       [&rank](NodeId a, NodeId b) { return rank(a) < rank(b); });
  if (master != targets.end()) std::iter_swap(targets.begin(), master);
  if (may_move_to(queue, targets, nodes))
    return {MoveObstacle::kNone, *replicas, std::move(targets)};
  std::vector<PlacementNode> roomy = with_unlimited_room(nodes);
  std::erase_if(roomy, [&queue](const PlacementNode& node) { return !may_hold(queue, node); });
  const bool for_room = roomy.size() > usable.size() && roomy.size() >= *replicas;
  return {for_room ? MoveObstacle::kNoRoom : MoveObstacle::kTooFewNodes, *replicas};
}

bool waits_for_room(const QueueRecord& queue, std::span<const PlacementNode> nodes) {
  if (std::ranges::none_of(nodes, &PlacementNode::full)) return false;
  const bool evacuates = std::ranges::any_of(nodes, [&queue](const PlacementNode& node) {
    return node.leaving && (queue.home == node.id || queue.has_member_on(node.id));
  });
  if (evacuates && plan_evacuation(queue, nodes).obstacle == MoveObstacle::kNoRoom) return true;
  return queue.view != nullptr &&
         next_step(wish_of(queue), *queue.view, with_unlimited_room(nodes)).kind ==
             PlacementStepKind::kJoin;
}

}  // namespace ringtail::cluster::metadata
