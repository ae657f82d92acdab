// The store's part that starts and ends replica moves, and applies the reports that they depend on.
// Placement (store_views.cc) takes their steps.
#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/store_state.h"

namespace ringtail::cluster::metadata {

namespace {

// Records the queue's size if it is among `sizes`. Returns the nodes whose unfinished copies no
// longer fit. `exhausted`: a node that has just reported that it has no room left.
std::vector<NodeId> reassess_copies(PlacementLedger& ledger, const QueueRecord& record,
                                    const std::map<Qid, std::uint64_t>& sizes,
                                    std::optional<NodeId> exhausted) {
  const std::uint64_t assumed = ledger.queue(record.qid).bytes;
  if (const auto size = sizes.find(record.qid); size != sizes.end())
    ledger.set_size(record, size->second);
  if (record.view == nullptr || record.view->vacant() || !record.view->led()) return {};
  // What a running copy has written counts twice, so overcommitment alone proves nothing.
  const bool misjudged = ledger.queue(record.qid).bytes / 2 > assumed;
  std::vector<NodeId> unfit = ledger.queue(record.qid).copying;
  std::erase_if(unfit, [&](NodeId id) {
    const QueueMember* const member = record.view->member_on(id);
    if (member == nullptr || member->waits) return true;
    return id != exhausted && !(misjudged && ledger.is_overcommitted(id));
  });
  if (!unfit.empty() && !misjudged) ledger.note_overrun(record.qid);
  return unfit;
}

}  // namespace

const MoveSchedule& Store::moves() const { return state_->moves; }

const PlacementLedger& Store::ledger() const { return state_->ledger; }

std::vector<NodeId> Store::State::continue_move(const QueueRecord& record) {
  const ReplicaMove* const move = moves.running(record.qid);
  if (move == nullptr) return {};
  const std::vector<NodeId> holders = holders_of(record);
  const bool complete =
      holders.front() == move->nodes.front() &&
      std::is_permutation(holders.begin(), holders.end(), move->nodes.begin(), move->nodes.end()) &&
      (record.view == nullptr || record.view->members.back().in_sync);
  const auto candidates = ledger.annotated(placement_nodes(nodes), record);
  if (!complete && may_move_to(record, move->nodes, candidates)) return move->nodes;
  moves.remove(record.qid);
  return {};
}

void Store::State::review_evacuation(const QueueRecord& record) {
  const auto candidates = [&] { return ledger.annotated(placement_nodes(nodes), record); };
  // This runs after every change of a view, and listing the candidates is its main cost.
  const bool may_lack_room = std::ranges::any_of(
      nodes, [&](const auto& one) { return !ledger.has_room(one.first, record); });
  if (may_lack_room ? ledger.needed(record.qid) != 0 : ledger.unsettled().contains(record.qid)) {
    ledger.set_lacks_room(record.qid, may_lack_room && waits_for_room(record, candidates()));
  }
  if (moves.concurrency() == 0 || moves.running(record.qid) != nullptr) return;
  const std::vector<NodeId> holders = holders_of(record);
  const bool needed = std::any_of(holders.begin(), holders.end(), [this](NodeId id) {
    return nodes.at(id).record->decommissioning;
  });
  if (needed && plan_evacuation(record, candidates()).obstacle == MoveObstacle::kNone) {
    return moves.put({record.vhost, record.name, record.qid, {}, true});
  }
  const ReplicaMove* const move = moves.find(record.qid);
  if (move != nullptr && move->evacuation) moves.remove(record.qid);
}

void Store::State::start_moves() {
  while (std::optional<ReplicaMove> move = moves.take_next()) {
    Vhost& where = *vhost(move->vhost);
    QueueEntry& entry = *where.queues.find(move->name);
    const auto candidates = ledger.annotated(placement_nodes(nodes), *entry.record);
    ledger.set_lacks_room(move->qid, waits_for_room(*entry.record, candidates));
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

CommandResult Store::State::apply(const ReportPlacement& command) {
  const auto is_in = [this](NodeId id, Life life, bool up) {
    const NodeEntry* const entry = node(id);
    return entry != nullptr && entry->record->life == life && entry->record->up == up;
  };
  if (feature_level < runtime::kDeliverySafetyLevel || !is_in(command.node, command.life, true)) {
    return {Outcome::kUnchanged, nullptr, nullptr};
  }
  std::optional<NodeId> exhausted;
  if (command.capacity) {
    ledger.set_capacity(command.node, command.life, *command.capacity);
    if (command.capacity->room == 0) exhausted = command.node;
  }
  const auto find = [this](Qid qid) { return static_cast<QueueEntry*>(queue_index.find(qid)); };
  std::map<Qid, std::uint64_t> sizes;
  std::set<Qid> concerned = ledger.unsettled();
  for (const auto& size : command.sizes) {
    const QueueEntry* const entry = find(size.qid);
    if (entry == nullptr || entry->record->home != command.node) continue;
    sizes[size.qid] = size.bytes;
    concerned.insert(size.qid);
  }
  for (const Qid qid : concerned) {
    QueueEntry* const entry = find(qid);
    if (entry == nullptr) continue;
    Vhost* const where = &entry->vhost;
    const bool waited = ledger.queue(entry->record->qid).lacks_room;
    const std::vector<NodeId> unfit = reassess_copies(ledger, *entry->record, sizes, exhausted);
    for (const NodeId id : unfit) take_step(*where, *entry, {PlacementStepKind::kLeave, id});
    if (waited || !unfit.empty()) place(*where, *entry);
  }
  for (const auto& absence : command.overdue) {
    if (!is_in(absence.node, absence.life, false) || !ledger.awaits(absence.node, absence.life))
      continue;
    ledger.end_grace(absence.node, absence.life);
    settling_pass().advance();
  }
  return {};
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
  settling_pass().advance();
  return {Outcome::kDone, nullptr, nullptr, entry->record};
}

}  // namespace ringtail::cluster::metadata
