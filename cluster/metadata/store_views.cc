// The store's part that keeps the views of mirrored queues: it finds the queues that an event
// concerns, asks ViewRules for their next views, and stores those.
#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/store_state.h"
#include "cluster/metadata/views/shared_records.h"
#include "cluster/metadata/views/view_invariants.h"

namespace ringtail::cluster::metadata {

namespace {

bool has_replica(const QueueRecord& record, NodeId node) {
  return record.view != nullptr &&
         (record.view->member_on(node) != nullptr || record.view->former_on(node) != nullptr);
}

// Null: there is no such mirrored queue.
QueueEntry* mirrored_queue(Vhost* where, std::string_view name, Qid qid) {
  QueueEntry* entry = where == nullptr ? nullptr : where->queues.find(name);
  const bool found =
      entry != nullptr && entry->record->qid == qid && entry->record->view != nullptr;
  return found ? entry : nullptr;
}

std::shared_ptr<const QueueRecord> record_with(const QueueRecord& before, QueueView view,
                                               SharedRecords* shared) {
  if (auto made = shared == nullptr ? nullptr : shared->take(before.qid, view)) return made;
  auto record = std::make_shared<QueueRecord>(before);
  record->home = view.members.front().node;
  record->shard = view.members.front().shard;
  record->last_epoch = 0;
  record->last_revision = 0;
  record->view = std::make_shared<const QueueView>(std::move(view));
  if (shared != nullptr) shared->add(record);
  return record;
}

}  // namespace

std::uint64_t Store::last_mark() const { return state_->last_mark; }

std::optional<LeadQueues> Store::next_lead(NodeId id, bool* is_partial) const {
  const auto mark = state_->queue_index.mark_of_first(id, kQueuesLedAtOnce);
  if (!mark) return std::nullopt;
  if (is_partial != nullptr) *is_partial = state_->queue_index.has_mark_above(id, *mark);
  return LeadQueues{id, state_->node(id)->record->life, *mark};
}

// --- changing a view -----------------------------------------------------------------------------

void Store::State::tally(const QueueRecord& record, bool more) {
  const auto count = [more](std::size_t& number) { more ? ++number : --number; };
  NodeEntry& home = nodes.at(record.home);
  count(home.masters);
  if (record.view == nullptr) return count(home.queues_of_shard[record.shard.value]);
  for (const QueueMember& member : record.view->members) {
    count(nodes.at(member.node).queues_of_shard[member.shard.value]);
  }
}

void Store::State::replace_queue(Vhost& where, QueueEntry& entry,
                                 const std::shared_ptr<const QueueRecord>& record) {
  tally(*entry.record, false);
  tally(*record, true);
  ledger.track_copies(*record);
  put_queue(where, entry, record);
}

void Store::State::put_queue(Vhost& where, QueueEntry& entry,
                             const std::shared_ptr<const QueueRecord>& record) {
  ++version;
  const bool had_view = entry.record->view != nullptr;
  replace_record(where.queues, entry, record);
  queue_index.update(entry, *record);
  const bool one_of_many = ++view_changes > kManyViewChanges;
  for (Observer* observer : observers) {
    if (had_view != (record->view != nullptr)) {
      observer->queue_changed(record);
    } else {
      had_view ? observer->view_changed(record, one_of_many) : observer->queue_moved(record);
    }
  }
}

void Store::State::set_view(Vhost& where, QueueEntry& entry, QueueView view) {
  ++view.revision;
  const QueueRecord& record = *entry.record;
  const char* const broken =
      record.view == nullptr ? check_view(view) : check_transition(*record.view, view);
  if (broken != nullptr) {
    report_broken_invariant(record, view, broken);
    // In production an abort would repeat on every node, and at every replay of the log.
    RT_CHECK(!runtime::debug_checks(), broken);
  }
  replace_queue(where, entry, record_with(record, std::move(view), shared_records));
}

// --- the life of a queue -------------------------------------------------------------------------

void Store::State::end_view(Vhost& where, QueueEntry& entry) {
  QueueRecord record = *entry.record;
  record.last_epoch = record.view->epoch;
  record.last_revision = record.view->revision;
  record.view = nullptr;
  replace_queue(where, entry, std::make_shared<const QueueRecord>(std::move(record)));
}

bool Store::State::take_step(Vhost& where, QueueEntry& entry, const PlacementStep& step) {
  const QueueRecord& record = *entry.record;
  if (step.kind == PlacementStepKind::kNone) return false;
  if (step.kind == PlacementStepKind::kUnmirror) {
    if (rules().may_unmirror(*record.view)) end_view(where, entry);
    return false;
  }
  QueueView view = *record.view;
  rules().take_step(record, view, step, moves.running(record.qid) != nullptr);
  set_view(where, entry, std::move(view));
  return true;
}

bool Store::State::let_wait(Vhost& where, QueueEntry& entry, bool wait) {
  QueueView view = *entry.record->view;
  if (!ViewRules::let_wait(view, wait)) return false;
  set_view(where, entry, std::move(view));
  return true;
}

void Store::State::end_waits(Vhost& where, QueueEntry& entry) {
  const std::optional<Mirrors> wish = wish_of(*entry.record);
  if (entry.record->view != nullptr && wish && wish->automatic_sync) let_wait(where, entry, false);
}

void Store::State::place(Vhost& where, QueueEntry& entry, const std::vector<NodeId>& former) {
  const std::optional<Mirrors> wish = wish_of(*entry.record);
  if (entry.record->view == nullptr) {
    if (!wish && continue_move(*entry.record).empty()) return review_evacuation(*entry.record);
    set_view(where, entry, rules().begin_view(*entry.record));
  }
  if (auto sized = rules().with_group_size(*entry.record)) {
    set_view(where, entry, *std::move(sized));
  }
  for (bool more = true; more;) {
    const std::vector<NodeId> targets = continue_move(*entry.record);
    const QueueView& view = *entry.record->view;
    PlacementStep step;
    if (view.led()) {
      const auto candidates = ledger.annotated(placement_nodes(nodes), *entry.record);
      step = targets.empty() ? next_step(wish, view, candidates, former)
                             : next_step_to(targets, view, candidates);
    }
    if (auto ruled = rules().with_commit_rule(*entry.record, step)) {
      const bool new_minimum = ruled->rule.min_in_sync != view.rule.min_in_sync;
      set_view(where, entry, *std::move(ruled));
      // The minimum decides whether an absent replica can be awaited.
      if (new_minimum && feature_level >= runtime::kDeliverySafetyLevel) continue;
    }
    more = ViewRules::may_take(*entry.record->view, step) && take_step(where, entry, step);
  }
  if (auto released = rules().without_unneeded_formers(*entry.record)) {
    set_view(where, entry, *std::move(released));
  }
  review_evacuation(*entry.record);
}

QueuePass Store::State::settling_pass() {
  const auto is_concerned = [this](const QueueRecord& record) {
    return record.view != nullptr || record.policy != nullptr || record.options.mirrors ||
           record.type().replicates_by_default || nodes.at(record.home).record->decommissioning ||
           moves.find(record.qid) != nullptr;
  };
  const auto settle = [this](Vhost& where, QueueEntry& entry) {
    const QueueRecord& record = *entry.record;
    if (record.view != nullptr && record.view->vacant()) {
      QueueView view = *record.view;
      rules().fill_vacancy(view, record.durable);
      if (!view.vacant()) set_view(where, entry, std::move(view));
    }
    place(where, entry);
  };
  return {queues_if(is_concerned), settle};
}

// --- the lives of nodes --------------------------------------------------------------------------

QueuePass Store::State::ending_pass(NodeId id) {
  const auto end_membership = [this, id](Vhost& where, QueueEntry& entry) {
    QueueView view = *entry.record->view;
    if (rules().end_membership(view, id)) {
      fail_over(where, entry, std::move(view));
    } else if (view != *entry.record->view) {
      set_view(where, entry, std::move(view));
    }
  };
  return {queues_if([id](const QueueRecord& record) { return has_replica(record, id); }),
          end_membership, [this] { drop_orphans(); }};
}

void Store::State::fail_over(Vhost& where, QueueEntry& entry, QueueView view) {
  if (!rules().fail_over(*entry.record, view)) {
    return drop_queue(where, entry, DeletionCause::kNodeDown);
  }
  set_view(where, entry, std::move(view));
  place(where, entry);
}

void Store::State::lose_memberships(NodeId id, const NodeEntry* successor) {
  const auto concerned = queues_if([id](const QueueRecord& record) {
    if (record.view == nullptr) return false;
    const std::vector<NodeId>& excluded = record.view->excluded;
    return has_replica(record, id) || std::count(excluded.begin(), excluded.end(), id) > 0;
  });
  for (const auto& [where, entry] : concerned) {
    QueueView view = *entry->record->view;
    if (rules().lose_membership(view, id, successor)) {
      set_view(*where, *entry, std::move(view));
    } else {
      drop_queue(*where, *entry, DeletionCause::kNodeForgotten);
    }
  }
  drop_orphans();
}

void Store::State::note_forced_boot(NodeId id) {
  const auto shared = queues_if([id](const QueueRecord& record) {
    return record.view != nullptr && (record.view->members.size() > 1 || record.home != id);
  });
  for (const auto& [where, entry] : shared) {
    QueueView view = *entry->record->view;
    rules().note_forced_boot(view, id);
    set_view(*where, *entry, std::move(view));
  }
}

// --- commands ------------------------------------------------------------------------------------

CommandResult Store::State::apply(const LeadQueues& command) {
  const NodeEntry* leader = node(command.node);
  if (leader == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  CommandResult result{Outcome::kUnchanged, nullptr, nullptr, leader->record};
  const bool lives = leader->record->up && leader->record->life == command.life;
  if (!lives) return result;
  for (QueueIndex::Item* item : queue_index.awaiting_lead(command.node, command.up_to)) {
    auto& entry = static_cast<QueueEntry&>(*item);
    QueueView view = *entry.record->view;
    const std::vector<NodeId> former = rules().confirm_lead(view);
    set_view(entry.vhost, entry, std::move(view));
    place(entry.vhost, entry, former);
    result.outcome = Outcome::kDone;
  }
  return result;
}

CommandResult Store::State::apply(const ChangeView& command) {
  Vhost* where = vhost(command.vhost);
  if (where == nullptr) return {Outcome::kNoVhost, nullptr, nullptr};
  QueueEntry* entry = where->queues.find(command.name);
  if (entry == nullptr) return {Outcome::kUnchanged, nullptr, nullptr};
  const CommandResult unchanged{Outcome::kUnchanged, entry->record, nullptr};
  const QueueView* now = entry->record->view.get();
  if (entry->record->qid != command.qid || now == nullptr || now->epoch != command.epoch) {
    return unchanged;
  }
  QueueView view = *now;
  if (command.kind == ViewChangeKind::kOffer) {
    if (!rules().take_offer(view, command)) return unchanged;
    rules().take_offers_as_reports(*entry->record, view, command);
    set_view(*where, *entry, std::move(view));
    if (rules().tracks_formers()) place(*where, *entry);
    return {Outcome::kDone, entry->record, nullptr};
  }
  if (const std::optional<ReplicaEvent> event = replica_event_of(command)) {
    if (!rules().take_replica_state(view, *event)) return unchanged;
    fail_over(*where, *entry, std::move(view));
    drop_orphans();
    return {};
  }
  std::vector<NodeId> former;
  if (rules().confirms_lead(view, command)) {
    former = rules().confirm_lead(view);
  } else if (!rules().change_member(*entry->record, view, command)) {
    return unchanged;
  }
  set_view(*where, *entry, std::move(view));
  place(*where, *entry, former);
  return {Outcome::kDone, entry->record, nullptr};
}

CommandResult Store::State::apply(const TransferQueue& command) {
  Vhost* where = vhost(command.vhost);
  if (where == nullptr) return {Outcome::kNoVhost, nullptr, nullptr};
  QueueEntry* entry = where->queues.find(command.name);
  if (entry == nullptr) return {Outcome::kUnchanged, nullptr, nullptr};
  if (entry->record->qid != command.qid) return {Outcome::kUnchanged, entry->record, nullptr};
  if (entry->record->view == nullptr) return {Outcome::kNoNode, entry->record, nullptr};
  QueueView view = *entry->record->view;
  const Outcome outcome = rules().transfer(view, command.node);
  if (outcome != Outcome::kDone) return {outcome, entry->record, nullptr};
  set_view(*where, *entry, std::move(view));
  place(*where, *entry);
  return {Outcome::kDone, entry->record, nullptr};
}

CommandResult Store::State::apply(const SyncQueue& command) {
  Vhost* where = vhost(command.vhost);
  if (where == nullptr) return {Outcome::kNoVhost, nullptr, nullptr};
  QueueEntry* entry = where->queues.find(command.name);
  if (entry == nullptr) return {Outcome::kUnchanged, nullptr, nullptr};
  if (entry->record->qid != command.qid) return {Outcome::kUnchanged, entry->record, nullptr};
  if (entry->record->view == nullptr) return {Outcome::kNoNode, entry->record, nullptr};
  const bool changed = let_wait(*where, *entry, command.cancel);
  return {changed ? Outcome::kDone : Outcome::kUnchanged, entry->record, nullptr};
}

CommandResult Store::State::apply(const PromoteReplica& command) {
  Vhost* where = vhost(command.vhost);
  QueueEntry* entry = mirrored_queue(where, command.name, command.qid);
  if (entry == nullptr || !entry->record->view->vacant() || !rules().tracks_formers()) {
    return {Outcome::kUnchanged, nullptr, nullptr};
  }
  QueueView view = *entry->record->view;
  std::optional<NodeId> chosen = command.node;
  const Outcome outcome = rules().promote(view, chosen);
  if (outcome == Outcome::kNoNode) return {outcome, entry->record, nullptr};
  if (outcome == Outcome::kDone) fail_over(*where, *entry, std::move(view));
  return {outcome, entry->record, nullptr, nodes.at(*chosen).record};
}

CommandResult Store::State::apply(const AcknowledgeLoss& command) {
  Vhost* where = vhost(command.vhost);
  QueueEntry* entry = mirrored_queue(where, command.name, command.qid);
  if (entry == nullptr || entry->record->view->loss.epoch() != command.lossy_epoch) {
    return {Outcome::kNoDestination, nullptr, nullptr};
  }
  QueueView view = *entry->record->view;
  if (!rules().acknowledge_loss(view)) return {Outcome::kUnchanged, entry->record, nullptr};
  set_view(*where, *entry, std::move(view));
  place(*where, *entry);
  return {Outcome::kDone, entry->record, nullptr};
}

CommandResult Store::State::apply(const ResizeQuorum& command) {
  Vhost* where = vhost(command.vhost);
  QueueEntry* entry = mirrored_queue(where, command.name, command.qid);
  if (entry == nullptr || entry->record->view->group_size == 0) {
    return {Outcome::kNoNode, nullptr, nullptr};
  }
  cancel_move(*where, *entry);  // its additional replica is not one of the group
  QueueView view = *entry->record->view;
  const Outcome outcome = rules().resize(view, command);
  const bool acceptable = outcome == Outcome::kDone || outcome == Outcome::kUnchanged;
  if (acceptable && command.add && !ledger.has_room(command.node, *entry->record)) {
    return {Outcome::kNoRoom, entry->record, nullptr};
  }
  if (outcome != Outcome::kDone) return {outcome, entry->record, nullptr};
  const bool joins = command.add && view.member_on(command.node) == nullptr;
  set_view(*where, *entry, std::move(view));
  if (joins) take_step(*where, *entry, {PlacementStepKind::kJoin, command.node});
  place(*where, *entry);
  return {Outcome::kDone, entry->record, nullptr};
}

CommandResult Store::State::apply(const UseNode& command) {
  NodeEntry* const at = node(command.node);
  if (at == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  NodeRecord record = *at->record;
  if (!record.up || record.life != command.life || record.use == command.use) {
    return {Outcome::kUnchanged, nullptr, nullptr, at->record};
  }
  record.use = command.use;
  set_node(*at, std::move(record));
  if (command.use == NodeUse::kOpen) {
    last_pass = settling_pass();
  } else {
    last_pass.queues = queues_if([&command](const QueueRecord& queue) {
      return queue.view != nullptr && queue.home == command.node;
    });
    last_pass.visit = [this](Vhost& where, QueueEntry& entry) { place(where, entry); };
  }
  return {Outcome::kDone, nullptr, nullptr, at->record};
}

}  // namespace ringtail::cluster::metadata
