#include "cluster/metadata/placement/rebalance.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

using runtime::NodeId;

namespace {

bool may_move(const QueueRecord& queue) {
  return queue.view != nullptr && !queue.view->vacant() && queue.view->led();
}

// With a copy in sync of the queue the one that leads the fewest, by its number among equals.
NodeId least_loaded(const QueueRecord& queue, const MastersOfNodes& masters, NodeId now) {
  NodeId best = now;
  for (const QueueMember& member : queue.view->members) {
    const auto count = masters.find(member.node);
    if (!member.in_sync || count == masters.end()) continue;
    const auto least = masters.find(best);
    if (least == masters.end() || count->second < least->second) best = member.node;
  }
  return best;
}

bool is_in_service(const PlacementNode& node) { return node.up && !node.closed && !node.leaving; }

// A queue, and the nodes that the plan gives it so far, the master first.
struct PlannedQueue {
  std::shared_ptr<const QueueRecord> queue;
  std::vector<NodeId> holders;
  bool scheduled = false;  // it has a move already
  bool movable = false;
  bool moved = false;
  bool lacks_room = false;
};

bool has_movable_replicas(const QueueRecord& queue, std::span<const PlacementNode> nodes) {
  if (!may_move(queue) || !queue.view->members.back().in_sync) return false;
  const auto wish = wish_of(queue);
  return wish && wish->mode != MirrorMode::kAll && may_move_to(queue, holders_of(queue), nodes);
}

// Changes the holders of queues, one replica at a time.
class ReplicaSpreader {
 public:
  ReplicaSpreader(std::span<const PlacementNode> nodes, const std::vector<PlannedQueue>& queues,
                  const PlacementLedger& ledger)
      : nodes_(nodes), ledger_(ledger) {
    for (const PlannedQueue& one : queues) {
      for (const NodeId id : one.holders) {
        ++load_[id];
        planned_bytes_[id] += cost(one, id);
      }
    }
  }

  // Makes the change that helps most. False: none spreads the queue over more zones, or takes a
  // replica from a node that has at least two more without harming that spread.
  bool improve(PlannedQueue& planned) {
    Gain best{0, 1};
    planned.lacks_room = false;
    std::optional<std::pair<std::size_t, NodeId>> change;
    const std::vector<NodeId>& excluded = planned.queue->view->excluded;
    for (const PlacementNode& to : nodes_) {
      const auto names = [&to](const auto& ids) {
        return std::count(ids.begin(), ids.end(), to.id) > 0;
      };
      if (!is_in_service(to) || names(planned.holders) || names(excluded)) continue;
      // From the end, so that the master stays if a mirror will do.
      for (std::size_t at = planned.holders.size(); at-- > 0;) {
        const Gain gain = gain_of(planned.holders, at, to);
        if (gain <= best) continue;
        if (!fits(planned, to.id)) {
          planned.lacks_room = true;
          break;
        }
        best = gain;
        change.emplace(at, to.id);
      }
    }
    if (!change) return false;
    const NodeId from = std::exchange(planned.holders[change->first], change->second);
    planned_bytes_[from] -= cost(planned, from);
    planned_bytes_[change->second] += cost(planned, change->second);
    --load_[from];
    ++load_[change->second];
    return true;
  }

 private:
  // In pairs of replicas that share a zone, then in load.
  using Gain = std::pair<std::ptrdiff_t, std::ptrdiff_t>;

  std::uint64_t cost(const PlannedQueue& planned, NodeId id) const {
    return planned.queue->has_member_on(id) ? 0 : ledger_.needed(planned.queue->qid);
  }

  bool fits(const PlannedQueue& planned, NodeId id) {
    // A node that has just joined is about to report, and each move is checked when it starts.
    if (ledger_.node(id).reported_in == 0) return true;
    const std::uint64_t bytes = cost(planned, id);
    return bytes == 0 || planned_bytes_[id] + bytes <= ledger_.available(id);
  }

  Gain gain_of(std::vector<NodeId> holders, std::size_t at, const PlacementNode& to) {
    const PlacementNode& from = *find_node(nodes_, holders[at]);
    if (!is_in_service(from)) return {};
    holders.erase(holders.begin() + static_cast<std::ptrdiff_t>(at));
    const auto sharers = [&](const PlacementNode& node) {
      return static_cast<std::ptrdiff_t>(zone_sharers(node, holders, nodes_));
    };
    return {sharers(from) - sharers(to), load_[from.id] - load_[to.id]};
  }

  std::span<const PlacementNode> nodes_;
  std::map<NodeId, std::ptrdiff_t> load_;
  const PlacementLedger& ledger_;
  std::map<NodeId, std::uint64_t> planned_bytes_;
};

// Each change lowers the shared zones, or else the sum of the squares of the loads, so this ends.
void spread_replicas(std::vector<PlannedQueue>& queues, std::span<const PlacementNode> nodes,
                     const PlacementLedger& ledger) {
  ReplicaSpreader spreader(nodes, queues, ledger);
  for (bool changed = true; changed;) {
    changed = false;
    for (PlannedQueue& one : queues) changed |= one.movable && spreader.improve(one);
  }
  for (PlannedQueue& one : queues) {
    if (!one.movable) continue;
    const std::vector<NodeId> now = holders_of(*one.queue);
    one.moved = !std::is_permutation(now.begin(), now.end(), one.holders.begin());
    if (!one.moved) one.holders = now;
  }
}

// The queue as even_out() is to see it. A scheduled move has chosen its master already.
std::shared_ptr<const QueueRecord> after_move(const PlannedQueue& planned) {
  auto view = std::make_shared<QueueView>();
  for (const NodeId id : planned.holders) {
    view->members.push_back({id, 0, {}, 0, !planned.scheduled || view->members.empty()});
  }
  auto record = std::make_shared<QueueRecord>();
  record->qid = planned.queue->qid;
  record->home = planned.holders.front();
  record->view = std::move(view);
  return record;
}

}  // namespace

std::vector<Transfer> even_out(std::span<const std::shared_ptr<const QueueRecord>> queues,
                               MastersOfNodes& masters) {
  std::vector<Transfer> places;
  for (const auto& queue : queues) {
    if (queue->view == nullptr || queue->view->vacant()) continue;
    const auto at = masters.find(queue->home);
    if (at != masters.end()) ++at->second;
    if (may_move(*queue)) places.push_back({queue, queue->home});
  }
  // Each move makes the sum of the squares smaller, so that it ends.
  for (bool moved = true; moved;) {
    moved = false;
    for (Transfer& place : places) {
      const NodeId to = least_loaded(*place.queue, masters, place.to);
      const auto from = masters.find(place.to);
      if (to == place.to || (from != masters.end() && from->second < masters[to] + 2)) continue;
      if (from != masters.end()) --from->second;
      ++masters[to];
      place.to = to;
      moved = true;
    }
  }
  std::erase_if(places, [](const Transfer& place) { return place.to == place.queue->home; });
  return places;
}

RebalancePlan plan_rebalance(std::span<const std::shared_ptr<const QueueRecord>> queues,
                             std::span<const PlacementNode> nodes, const MoveSchedule& scheduled,
                             bool masters_only, const PlacementLedger& ledger) {
  std::vector<PlannedQueue> planned;
  planned.reserve(queues.size());
  for (const auto& queue : queues) {
    const auto* const move = scheduled.find(queue->qid);
    const bool has_targets = move != nullptr && !move->nodes.empty();
    planned.push_back({queue, has_targets ? move->nodes : holders_of(*queue), move != nullptr,
                       !masters_only && move == nullptr && has_movable_replicas(*queue, nodes)});
  }
  spread_replicas(planned, nodes, ledger);

  std::vector<std::shared_ptr<const QueueRecord>> future;
  future.reserve(planned.size());
  for (const PlannedQueue& one : planned) {
    future.push_back(one.moved || one.scheduled ? after_move(one) : one.queue);
  }
  MastersOfNodes masters;
  for (const PlacementNode& node : nodes) {
    if (is_in_service(node)) masters[node.id] = 0;
  }
  std::map<runtime::Qid, NodeId> new_masters;
  for (const Transfer& one : even_out(future, masters)) new_masters[one.queue->qid] = one.to;

  RebalancePlan plan;
  for (PlannedQueue& one : planned) {
    if (one.lacks_room) ++plan.without_room;
    const auto master = new_masters.find(one.queue->qid);
    if (master != new_masters.end()) {
      if (!one.moved) plan.transfers.push_back({one.queue, master->second});
      std::iter_swap(one.holders.begin(),
                     std::find(one.holders.begin(), one.holders.end(), master->second));
    }
    if (one.moved)
      plan.moves.push_back({one.queue->vhost, one.queue->name, one.queue->qid, one.holders});
  }
  return plan;
}

}  // namespace ringtail::cluster::metadata
