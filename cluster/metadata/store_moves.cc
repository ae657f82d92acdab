// The store's part that starts and ends replica moves. Placement (store_views.cc) takes their
// steps.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/store_state.h"

namespace ringtail::cluster::metadata {

const MoveSchedule& Store::moves() const { return state_->moves; }

std::vector<NodeId> Store::State::continue_move(const QueueRecord& record) {
  const ReplicaMove* const move = moves.running(record.qid);
  if (move == nullptr) return {};
  const std::vector<NodeId> holders = holders_of(record);
  const bool complete =
      holders.front() == move->nodes.front() &&
      std::is_permutation(holders.begin(), holders.end(), move->nodes.begin(), move->nodes.end()) &&
      (record.view == nullptr || record.view->members.back().in_sync);
  if (!complete && may_move_to(record, move->nodes, placement_nodes(nodes))) return move->nodes;
  moves.remove(record.qid);
  return {};
}

void Store::State::review_evacuation(const QueueRecord& record) {
  if (moves.concurrency() == 0 || moves.running(record.qid) != nullptr) return;
  const std::vector<NodeId> holders = holders_of(record);
  const bool needed = std::any_of(holders.begin(), holders.end(), [this](NodeId id) {
    return nodes.at(id).record->decommissioning;
  });
  if (needed && plan_evacuation(record, placement_nodes(nodes)).obstacle == MoveObstacle::kNone) {
    return moves.put({record.vhost, record.name, record.qid, {}, true});
  }
  const ReplicaMove* const move = moves.find(record.qid);
  if (move != nullptr && move->evacuation) moves.remove(record.qid);
}

void Store::State::start_moves() {
  while (std::optional<ReplicaMove> move = moves.take_next()) {
    Vhost& where = *vhost(move->vhost);
    QueueEntry& entry = *where.queues.find(move->name);
    const std::vector<PlacementNode> candidates = placement_nodes(nodes);
    if (move->evacuation) move->nodes = plan_evacuation(*entry.record, candidates).targets;
    if (!may_move_to(*entry.record, move->nodes, candidates)) continue;
    move->running = true;
    moves.put(*std::move(move));
    // The old replica leaves only when all others are in sync, so none may wait for sync_queue.
    if (entry.record->view != nullptr) let_wait(where, entry, false);
    place(where, entry);
  }
}

bool Store::State::cancel_move(Vhost& where, QueueEntry& entry) {
  if (moves.find(entry.record->qid) == nullptr) return false;
  moves.remove(entry.record->qid);
  place(where, entry);
  return true;
}

CommandResult Store::State::apply(const MoveReplicas& command) {
  bool changed = false;
  if (command.cancel) {
    for (const ReplicaMove& move : moves.all()) {
      Vhost& where = *vhost(move.vhost);
      if (!move.evacuation) changed |= cancel_move(where, *where.queues.find(move.name));
    }
    return {changed ? Outcome::kDone : Outcome::kUnchanged, nullptr, nullptr};
  }
  moves.request_concurrency(command.concurrency);
  for (const ReplicaMove& move : command.moves) {
    Vhost* const where = vhost(move.vhost);
    const QueueEntry* const entry = where == nullptr ? nullptr : where->queues.find(move.name);
    if (entry == nullptr || entry->record->qid != move.qid) continue;
    if (moves.find(move.qid) != nullptr) continue;
    moves.put({move.vhost, move.name, move.qid, move.nodes});
    changed = true;
  }
  return {changed ? Outcome::kDone : Outcome::kUnchanged, nullptr, nullptr};
}

CommandResult Store::State::apply(const DecommissionNode& command) {
  NodeEntry* const entry = node(command.node);
  if (entry == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  if (!command.cancel) {
    const bool another_stays = std::any_of(nodes.begin(), nodes.end(), [&](const auto& item) {
      const NodeRecord& other = *item.second.record;
      return other.id != command.node && !other.witness && !other.decommissioning;
    });
    if (!another_stays) return {Outcome::kInUse, nullptr, nullptr, entry->record};
    moves.request_concurrency(command.concurrency);
  }
  NodeRecord record = *entry->record;
  if (std::exchange(record.decommissioning, !command.cancel) == !command.cancel) {
    return {Outcome::kUnchanged, nullptr, nullptr, entry->record};
  }
  set_node(*entry, std::move(record));
  if (command.cancel) {
    // Those that another node still needs are scheduled again.
    for (const ReplicaMove& move : moves.all()) {
      const std::vector<NodeId> holders =
          holders_of(*vhost(move.vhost)->queues.find(move.name)->record);
      const bool from_here = std::count(holders.begin(), holders.end(), command.node) > 0;
      if (move.evacuation && from_here) moves.remove(move.qid);
    }
  } else if (rules().guards_losses()) {
    // Mirrors that already replace a replica of this node belong to no move.
    const Found replaced = queues_if([&command](const QueueRecord& queue) {
      return queue.view != nullptr && queue.view->former_on(command.node) != nullptr;
    });
    for (const auto& [where, queue] : replaced) let_wait(*where, *queue, false);
  }
  settle_queues();
  return {Outcome::kDone, nullptr, nullptr, entry->record};
}

}  // namespace ringtail::cluster::metadata
