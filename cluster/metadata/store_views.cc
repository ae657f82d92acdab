// The store's part that knows who has the copies of mirrored queues and who leads: what a life's
// end and a node's return mean for them, what masters ask for, and the steps of placement.
#include <algorithm>
#include <utility>

#include "cluster/metadata/former_replicas.h"
#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/store_state.h"

namespace ringtail::cluster::metadata {

namespace {

using Members = std::vector<QueueMember>;

Members::iterator member_on(QueueView& view, NodeId node) {
  return std::find_if(view.members.begin(), view.members.end(),
                      [node](const QueueMember& one) { return one.node == node; });
}

// Members in sync come before those that join.
Members::iterator first_joining(QueueView& view) {
  return std::find_if(view.members.begin(), view.members.end(),
                      [](const QueueMember& one) { return !one.in_sync; });
}

bool anybody_in_sync(const QueueView& view) {
  return !view.members.empty() && view.members.front().in_sync;
}

bool has_replica(const QueueRecord& record, NodeId node) {
  return record.view != nullptr &&
         (record.view->member_on(node) != nullptr || record.view->former_on(node) != nullptr);
}

}  // namespace

std::uint64_t Store::last_mark() const { return state_->last_mark; }

bool Store::awaits_lead(NodeId id) const {
  const NodeEntry* entry = state_->node(id);
  return entry != nullptr && entry->unled > 0;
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
  if (!record.view->vacant() && !record.view->led()) count(home.unled);
}

void Store::State::replace_queue(Vhost& where, QueueEntry& entry, QueueRecord record) {
  tally(*entry.record, false);
  tally(record, true);
  put_queue(where, entry, std::move(record));
}

void Store::State::put_queue(Vhost& where, QueueEntry& entry, QueueRecord wanted) {
  ++version;
  const bool mirrored = entry.record->view != nullptr || wanted.view != nullptr;
  const auto record = std::make_shared<const QueueRecord>(std::move(wanted));
  replace_record(where.queues, entry, record);
  for (Observer* observer : observers) {
    mirrored ? observer->queue_changed(record) : observer->queue_moved(record);
  }
}

void Store::State::set_view(Vhost& where, QueueEntry& entry, QueueView view) {
  ++view.revision;
  QueueRecord record = *entry.record;
  record.home = view.members.front().node;
  record.shard = view.members.front().shard;
  record.last_epoch = 0;
  record.last_revision = 0;
  record.view = std::make_shared<const QueueView>(std::move(view));
  replace_queue(where, entry, std::move(record));
}

void Store::State::mark(QueueView& view) { view.marked = ++last_mark; }

// No mastership changes but into another epoch. Who became master attests that anew.
void Store::State::lead(QueueView& view, std::size_t at) {
  const auto begin = view.members.begin();
  const auto place = begin + static_cast<std::ptrdiff_t>(at);
  std::rotate(begin, place, place + 1);
  ++view.epoch;
  if (!view.led()) mark(view);
}

// Somebody who has a whole copy, and lives, leads. One whose life has ended has on its disk what is
// persistent, and its node may have come back, with a life in which it leads: it is the same copy.
void Store::State::fill_vacancy(QueueView& view, bool durable) {
  if (!view.vacant()) return;
  view.elects = false;
  for (const bool closed_too : {false, true}) {
    for (std::size_t at = 0; at < view.members.size(); ++at) {
      const QueueMember& member = view.members[at];
      if (!member.in_sync || member.ended) continue;
      if (closed_too || nodes.at(member.node).record->accepts_work()) return lead(view, at);
    }
  }
  if (!durable) return;
  reinstate_complete_formers(view);
  for (std::size_t at = 0; at < view.members.size(); ++at) {
    QueueMember& member = view.members[at];
    const NodeRecord& of = *nodes.at(member.node).record;
    if (!member.ended || !of.up) continue;
    if (!view.is_eligible(member)) continue;  // MR14
    member.ended = false;
    member.life = of.life;
    view.elects = std::count_if(view.members.begin(), view.members.end(),
                                [](const auto& one) { return one.in_sync; }) > 1;
    if (tracks_formers()) {
      // The winner's disk may not show what another master has delivered.
      if (view.elects) view.delivered_below = UINT64_MAX;
      remember_former(view, member);
      view.elects = view.elects || view.former.size() > 1 || view.delivered_below == UINT64_MAX;
      if (!view.elects) forget_former(view, member.node);
    }
    return lead(view, at);
  }
}

bool Store::State::take_offer(QueueView& view, const ChangeView& offer) {
  const auto member = member_on(view, offer.node);
  const NodeEntry* const of = node(offer.node);
  if (!view.elects || member == view.members.end() || !view.is_eligible(*member) ||
      !of->record->up || of->record->life != offer.life || member->length == offer.length) {
    return false;
  }
  member->length = offer.length;
  if (offers_are_in(view, true)) end_election(view);
  return true;
}

bool Store::State::offers_are_in(const QueueView& view, bool of_down_nodes_too) const {
  return std::all_of(view.members.begin(), view.members.end(), [&](const QueueMember& one) {
    return !view.is_eligible(one) || one.length != 0 || (!of_down_nodes_too && !is_up(one.node));
  });
}

// Whose node has gone again answers no more. Who leads now stays where nobody has more.
void Store::State::end_election(QueueView& view) {
  std::size_t best = 0;
  for (std::size_t at = 1; at < view.members.size(); ++at) {
    const QueueMember& member = view.members[at];
    if (!nodes.at(member.node).record->up) continue;
    if (member.length > view.members[best].length) best = at;
  }
  if (tracks_formers()) record_election(view, view.members[best]);
  view.elects = false;
  for (QueueMember& member : view.members) member.length = 0;
  if (best == 0) return mark(view);
  view.members.front().ended = true;
  view.members[best].ended = false;
  view.members[best].life = nodes.at(view.members[best].node).record->life;
  lead(view, best);
}

// The first of those that join has what the others have: entries come to it before them. Those
// begin anew, for they may have had more of what is older. Who is taken for dead leads no more
// (CL12), but it is the new master that has the others forgotten (LeadQueues).
bool Store::State::lead_unsynced(const QueueRecord& record, QueueView& view, std::size_t at) {
  if (view.elects && at == 0) {
    if (tracks_formers() && !offers_are_in(view, false)) return false;
    end_election(view);
    return true;
  }
  const std::optional<Mirrors> wish = wish_of(record);
  if (!view.vacant() || !wish) return false;
  const NodeRecord& last = *nodes.at(view.members.front().node).record;
  if (!wish->promotes_unsynced(last.stopped)) return false;
  // The last master's node was forgotten, so nothing says that it had not shut down.
  if (!view.members.front().in_sync && !wish->promotes_unsynced(true)) return false;
  if (view.members.begin() + static_cast<std::ptrdiff_t>(at) != first_joining(view)) return false;
  lead_with_loss(view, at);
  return true;
}

void Store::State::lead_with_loss(QueueView& view, std::size_t at) {
  QueueMember& next = view.members[at];
  forget_former(view, next.node);
  next.in_sync = true;
  next.waits = false;
  record_loss(view, view.epoch + 1, feature_level);
  view.lossy_revision = view.revision + 1;
  view.lossy_joined = next.joined;
  for (QueueMember& member : view.members) {
    if (!member.in_sync) member.joined = view.revision + 1;
  }
  lead(view, at);
}

bool Store::State::admit_or_evict(QueueView& view, std::size_t at, bool admit) const {
  // The master stays: who is to lead in its place is not for it to say so.
  if (view.vacant() || at == 0 || (admit && view.members[at].in_sync)) return false;
  QueueMember member = view.members[at];
  view.members.erase(view.members.begin() + static_cast<std::ptrdiff_t>(at));
  if (admit) forget_former(view, member.node);
  if (member.in_sync && tracks_formers()) remember_former(view, member);
  // What one lacks that had everything is little: it is brought that without being asked for.
  member.waits = member.waits && !admit && !member.in_sync;
  member.in_sync = admit;
  if (admit) {
    view.members.insert(first_joining(view), member);
  } else {
    member.joined = view.revision + 1;
    view.members.push_back(member);
  }
  return true;
}

bool Store::State::is_open(NodeId id) const { return nodes.at(id).record->use == NodeUse::kOpen; }

// --- the life of a queue -------------------------------------------------------------------------

std::vector<PlacementNode> Store::State::placement_nodes() const {
  std::vector<PlacementNode> list;
  list.reserve(nodes.size());
  for (const auto& [id, entry] : nodes) {
    if (entry.record->witness) continue;
    list.push_back(placement_node(*entry.record, entry.copies(), entry.masters));
  }
  std::sort(list.begin(), list.end(),
            [](const PlacementNode& a, const PlacementNode& b) { return a.name < b.name; });
  return list;
}

QueueMember Store::State::new_member(NodeId id, std::uint64_t revision, bool in_sync) {
  const NodeEntry& entry = nodes.at(id);
  return {id, entry.record->life, emptiest_shard(entry), revision, in_sync, false};
}

std::shared_ptr<const QueueView> Store::State::first_view(const QueueRecord& record) {
  std::optional<Mirrors> wish = wish_of(record);
  if (!wish) return nullptr;
  auto view = std::make_shared<QueueView>();
  if (wish->mode == MirrorMode::kMajority && tracks_formers()) {
    view->group_size = record.options.group_size;
    size_group(*view, data_node_count(), target_group_size(record, feature_level));
    wish = Mirrors{.mode = MirrorMode::kExactly, .count = view->group_size};
  }
  view->members.push_back(
      {record.home, nodes.at(record.home).record->life, record.shard, 1, true, false});
  for (const NodeId id : first_mirrors(*wish, record.home, placement_nodes())) {
    view->members.push_back(new_member(id, 1, true));
  }
  return view;
}

// Where its home is down the queue stays vacant until that is back.
void Store::State::begin_view(Vhost& where, QueueEntry& entry) {
  const QueueRecord& record = *entry.record;
  const NodeRecord& home = *nodes.at(record.home).record;
  QueueView view;
  view.epoch = record.last_epoch + 1;
  view.revision = record.last_revision;
  view.members.push_back({record.home, home.life, record.shard, 1, true, !home.up});
  if (view.vacant()) mark(view);
  set_view(where, entry, std::move(view));
}

void Store::State::end_view(Vhost& where, QueueEntry& entry) {
  QueueRecord record = *entry.record;
  record.last_epoch = record.view->epoch;
  record.last_revision = record.view->revision;
  record.view = nullptr;
  replace_queue(where, entry, std::move(record));
}

bool Store::State::take_step(Vhost& where, QueueEntry& entry, const PlacementStep& step) {
  QueueView view = *entry.record->view;
  switch (step.kind) {
    case PlacementStepKind::kNone:
      return false;
    case PlacementStepKind::kUnmirror:
      // The view holds the record of the loss.
      if (!guards_losses() || !view.has_unacknowledged_loss()) end_view(where, entry);
      return false;
    case PlacementStepKind::kJoin: {
      const std::optional<Mirrors> wish = wish_of(*entry.record);
      view.members.push_back(new_member(step.node, view.revision + 1, false));
      // A node that crashes while it is decommissioned leaves a former replica, and no move.
      const bool evacuates =
          guards_losses() && std::any_of(view.former.begin(), view.former.end(), [this](auto& one) {
            return nodes.at(one.node).record->decommissioning;
          });
      view.members.back().waits = wish && !wish->automatic_sync && !evacuates &&
                                  moves.running(entry.record->qid) == nullptr;
      if (const FormerReplica* replica = view.former_on(step.node)) {
        view.members.back().shard = replica->shard;  // where its messages are
        if (replica->fault == ReplicaFault::kDamaged) view.members.back().waits = false;
      }
      break;
    }
    case PlacementStepKind::kLeave:
      view.members.erase(member_on(view, step.node));
      break;
    case PlacementStepKind::kLead:
      lead(view, static_cast<std::size_t>(member_on(view, step.node) - view.members.begin()));
      break;
  }
  set_view(where, entry, std::move(view));
  return true;
}

bool Store::State::let_wait(Vhost& where, QueueEntry& entry, bool wait) {
  QueueView view = *entry.record->view;
  bool changed = false;
  for (QueueMember& member : view.members) {
    if (member.in_sync || member.waits == wait) continue;
    member.waits = wait;
    changed = true;
  }
  if (changed) set_view(where, entry, std::move(view));
  return changed;
}

void Store::State::end_waits(Vhost& where, QueueEntry& entry) {
  const std::optional<Mirrors> wish = wish_of(*entry.record);
  if (entry.record->view != nullptr && wish && wish->automatic_sync) let_wait(where, entry, false);
}

void Store::State::place(Vhost& where, QueueEntry& entry, const std::vector<NodeId>& former) {
  const std::optional<Mirrors> wish = wish_of(*entry.record);
  if (entry.record->view == nullptr) {
    if (!wish && continue_move(*entry.record).empty()) return review_evacuation(*entry.record);
    begin_view(where, entry);
  }
  if (wish && wish->mode == MirrorMode::kMajority && tracks_formers()) {
    QueueView view = *entry.record->view;
    size_group(view, data_node_count(), target_group_size(*entry.record, feature_level));
    if (view != *entry.record->view) set_view(where, entry, std::move(view));
  }
  for (bool more = true; more;) {
    const std::vector<NodeId> targets = continue_move(*entry.record);
    const QueueView& view = *entry.record->view;
    more = take_step(where, entry,
                     targets.empty() ? next_step(wish, view, placement_nodes(), former)
                                     : next_step_to(targets, view, placement_nodes()));
  }
  release_formers(where, entry);
  review_evacuation(*entry.record);
}

// A replica that placement does not want back is kept until the others are in sync.
void Store::State::release_formers(Vhost& where, QueueEntry& entry) {
  const QueueView* now = entry.record->view.get();
  if (now == nullptr || now->former.empty() || !now->led() || !now->members.back().in_sync) return;
  QueueView view = *now;
  const auto released = std::erase_if(view.former, [&](const FormerReplica& one) {
    const bool compared = !entry.record->durable || (one.reported && !one.unchecked);
    return compared && is_up(one.node) && is_open(one.node);
  });
  if (released > 0) set_view(where, entry, std::move(view));
}

void Store::State::settle_queues() {
  const auto concerned = queues_if([this](const QueueRecord& record) {
    return record.view != nullptr || record.policy != nullptr || record.options.mirrors ||
           record.options.type == QueueType::kQuorum ||
           nodes.at(record.home).record->decommissioning || moves.find(record.qid) != nullptr;
  });
  for (const auto& [where, entry] : concerned) {
    const QueueRecord& record = *entry->record;
    if (record.view != nullptr && record.view->vacant()) {
      QueueView view = *record.view;
      fill_vacancy(view, record.durable);
      if (!view.vacant()) set_view(*where, *entry, std::move(view));
    }
    place(*where, *entry);
  }
}

// --- the lives of nodes --------------------------------------------------------------------------

void Store::State::end_memberships(NodeId id) {
  for (const auto& [where, entry] :
       queues_if([id](const QueueRecord& record) { return has_replica(record, id); })) {
    QueueView view = *entry->record->view;
    const auto member = member_on(view, id);
    // Its disk may hold something else when it returns.
    if (FormerReplica* replica = former_on(view, id)) replica->reported = false;
    if (member != view.members.end() && tracks_formers()) member->length = 0;
    if (member == view.members.end() || member->ended) {  // with a former life
      if (view != *entry->record->view) set_view(*where, *entry, std::move(view));
      continue;
    }
    // Who was to lead with less than others had, and certainly never did, leaves it as it was.
    const bool nothing_lost =
        view.revision == view.lossy_revision && view.lossy_joined == member->joined && !view.led();
    if (nothing_lost) withdraw_loss(view);
    if (member->in_sync && !nothing_lost) {
      member->ended = true;
      if (tracks_formers()) remember_former(view, *member);
      mark(view);
    } else {
      view.members.erase(member);
      if (view.members.empty()) add_placeholder(view, new_member(id, view.revision + 1, true));
    }
    fail_over(*where, *entry, std::move(view));
  }
  drop_orphans();
}

void Store::State::fail_over(Vhost& where, QueueEntry& entry, QueueView view) {
  fill_vacancy(view, entry.record->durable);
  if (tracks_formers() && view.elects && offers_are_in(view, true)) end_election(view);
  // Nobody comes back with what is not durable.
  const auto next = static_cast<std::size_t>(first_joining(view) - view.members.begin());
  const bool goes = view.vacant() && !entry.record->durable &&
                    (next == view.members.size() || !lead_unsynced(*entry.record, view, next));
  if (goes) return drop_queue(where, entry, DeletionCause::kNodeDown);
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
    if (tracks_formers() && view.members.front().node == id) view.delivered_below = UINT64_MAX;
    std::erase_if(view.members, [id](const QueueMember& one) { return one.node == id; });
    std::erase(view.excluded, id);
    forget_former(view, id);
    reinstate_complete_formers(view);
    if (tracks_formers() && !anybody_in_sync(view)) await_promotion(view, successor);
    const bool lost = tracks_formers() ? view.members.empty() : !anybody_in_sync(view);
    if (lost && successor == nullptr) {
      drop_queue(*where, *entry, DeletionCause::kNodeForgotten);
      continue;
    }
    if (lost) {
      // What it had is lost. It is a queue still.
      const NodeId next = successor->record->id;
      view.members.insert(view.members.begin(), new_member(next, view.revision + 1, true));
      lead(view, 0);
      view.delivered_below = 0;
      if (tracks_formers()) record_loss(view, view.epoch, feature_level);
    }
    set_view(*where, *entry, std::move(view));
  }
  drop_orphans();
}

// Below kLossProtectionLevel a view needs a first member that was in sync, even if that one cannot
// lead.
void Store::State::await_promotion(QueueView& view, const NodeEntry* successor) {
  if (view.members.empty() && view.former.empty()) return;
  if (successor != nullptr) {
    add_placeholder(view, new_member(successor->record->id, view.revision + 1, true));
  } else if (!view.former.empty()) {
    reinstate(view, view.former.back());
  } else {
    view.delivered_below = 0;
    if (!guards_losses()) lead_with_loss(view, 0);
  }
}

void Store::State::note_forced_boot(NodeId id) {
  const auto shared = queues_if([id](const QueueRecord& record) {
    return record.view != nullptr && (record.view->members.size() > 1 || record.home != id);
  });
  for (const auto& [where, entry] : shared) {
    QueueView view = *entry->record->view;
    record_loss(view, view.epoch + 1, feature_level);
    set_view(*where, *entry, std::move(view));
  }
}

// --- damaged and former replicas -----------------------------------------------------------------

// MR14
bool Store::State::take_damage(QueueView& view, const ChangeView& report) {
  const auto member = member_on(view, report.node);
  if (member != view.members.end() && member->in_sync && member->joined == report.joined) {
    remember_former(view, *member);
    member->ended = true;
    member->length = 0;
    mark(view);
  }
  FormerReplica* replica = former_on(view, report.node);
  if (replica == nullptr || replica->joined != report.joined) return false;
  const FormerReplica before = *replica;
  replica->fault = std::max(replica->fault, ReplicaFault::kDamaged);
  replica->reported = true;
  replica->unchecked = false;
  return *replica != before;
}

bool Store::State::take_report(QueueView& view, const ChangeView& report) {
  FormerReplica* replica = former_on(view, report.node);
  if (view.elects || replica == nullptr || replica->joined != report.joined) return false;
  if (replica->reported && !replica->unchecked) return false;
  replica->length = report.length;
  replica->reported = true;
  // Its files were salvaged, or its disk works again: an operator may promote it.
  if (replica->fault == ReplicaFault::kDamaged && view.needs_promotion() && report.length > 1) {
    replica->fault = ReplicaFault::kOutdated;
  }
  const bool unchecked = std::exchange(replica->unchecked, false);
  if (!unchecked || report.kind != ViewChangeKind::kAhead) return true;
  // MR17: the master restarted from a disk that had lost its end.
  if (replica->fault != ReplicaFault::kNone) {
    replica->fault = ReplicaFault::kSuperseded;
    record_loss(view, view.epoch, feature_level);
    return true;
  }
  const std::uint64_t shared_below = replica->shared_below;
  for (QueueMember& member : view.members) {
    if (!member.in_sync || member.node == report.node) continue;
    member.ended = true;
    FormerReplica& stale = remember_former(view, member);
    stale.fault = std::max(stale.fault, ReplicaFault::kDamaged);
    stale.shared_below = shared_below;
  }
  mark(view);
  return true;
}

Outcome Store::State::promote(QueueView& view, std::optional<NodeId>& chosen) {
  if (!chosen) {
    const FormerReplica* best = best_former(view, [this](NodeId id) { return is_up(id); });
    const auto joining = first_joining(view);
    chosen = best != nullptr ? best->node : view.members.front().node;
    if (best == nullptr && joining != view.members.end() && view.needs_promotion()) {
      chosen = joining->node;
    }
    if (!is_up(*chosen)) return Outcome::kNotReady;
  }
  const FormerReplica* replica = view.former_on(*chosen);
  const auto member = member_on(view, *chosen);
  if ((replica == nullptr && member == view.members.end()) || !is_up(*chosen)) {
    return Outcome::kNoNode;
  }
  const bool readable = replica != nullptr && replica->fault <= ReplicaFault::kOutdated;
  if (!readable && member == view.members.end()) return Outcome::kNoNode;
  supersede_formers(view, *chosen);
  if (readable) {
    reinstate(view, *view.former_on(*chosen));
    view.delivered_below = UINT64_MAX;
    record_loss(view, view.epoch + 1, feature_level);
    return Outcome::kDone;
  }
  if (member->in_sync) {  // damaged: an empty replica takes its place
    member->joined = view.revision + 1;
    member->life = nodes.at(*chosen).record->life;
    member->ended = false;
  }
  view.delivered_below = 0;
  lead_with_loss(view, static_cast<std::size_t>(member - view.members.begin()));
  return Outcome::kDone;
}

// --- commands ------------------------------------------------------------------------------------

CommandResult Store::State::apply(const LeadQueues& command) {
  const NodeEntry* leader = node(command.node);
  if (leader == nullptr) return {Outcome::kNoNode, nullptr, nullptr};
  CommandResult result{Outcome::kUnchanged, nullptr, nullptr, leader->record};
  const bool lives = leader->record->up && leader->record->life == command.life;
  if (!lives || leader->unled == 0) return result;
  const auto mine = queues_if([&command](const QueueRecord& record) {
    const QueueView* view = record.view.get();
    return view != nullptr && record.home == command.node && !view->vacant() && !view->led() &&
           !view->elects && view->marked <= command.up_to;
  });
  for (const auto& [where, entry] : mine) {
    QueueView view = *entry->record->view;
    for (const QueueMember& member : view.members) {
      if (member.ended && tracks_formers()) remember_former(view, member);
    }
    for (FormerReplica& replica : view.former) {
      if (view.has_lost(replica.joined)) replica.fault = ReplicaFault::kSuperseded;
    }
    std::vector<NodeId> former;
    std::erase_if(view.members, [&former](const QueueMember& member) {
      if (member.ended) former.push_back(member.node);
      return member.ended;
    });
    view.marked = 0;
    set_view(*where, *entry, std::move(view));
    place(*where, *entry, former);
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
    if (!take_offer(view, command)) return unchanged;
    set_view(*where, *entry, std::move(view));
    if (tracks_formers()) place(*where, *entry);
    return {Outcome::kDone, entry->record, nullptr};
  }
  if (command.kind >= ViewChangeKind::kDamaged) {
    const bool taken =
        tracks_formers() &&
        (command.kind == ViewChangeKind::kDamaged   ? take_damage(view, command)
         : command.kind == ViewChangeKind::kOutdate ? view.led() && outdate_formers(view)
                                                    : take_report(view, command));
    if (!taken) return unchanged;
    fail_over(*where, *entry, std::move(view));
    drop_orphans();
    return {};
  }
  if (now->revision != command.revision) return unchanged;
  const auto found = member_on(view, command.node);
  if (found == view.members.end() || found->life != command.life || found->ended) return unchanged;
  const auto at = static_cast<std::size_t>(found - view.members.begin());
  const bool changed = command.kind == ViewChangeKind::kLead
                           ? lead_unsynced(*entry->record, view, at)
                           : admit_or_evict(view, at, command.kind == ViewChangeKind::kAdmit);
  if (!changed) return unchanged;
  set_view(*where, *entry, std::move(view));
  place(*where, *entry);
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
  if (view.vacant() || !view.led()) return {Outcome::kNotReady, entry->record, nullptr};
  const auto member = member_on(view, command.node);
  if (member == view.members.end() || !member->in_sync ||
      !nodes.at(command.node).record->accepts_work()) {
    return {Outcome::kNoNode, entry->record, nullptr};
  }
  if (member == view.members.begin()) return {Outcome::kUnchanged, entry->record, nullptr};
  lead(view, static_cast<std::size_t>(member - view.members.begin()));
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

QueueEntry* Store::State::mirrored_queue(Vhost* where, std::string_view name, Qid qid) {
  QueueEntry* entry = where == nullptr ? nullptr : where->queues.find(name);
  const bool found =
      entry != nullptr && entry->record->qid == qid && entry->record->view != nullptr;
  return found ? entry : nullptr;
}

CommandResult Store::State::apply(const PromoteReplica& command) {
  Vhost* where = vhost(command.vhost);
  QueueEntry* entry = mirrored_queue(where, command.name, command.qid);
  if (entry == nullptr || !entry->record->view->vacant() || !tracks_formers()) {
    return {Outcome::kUnchanged, nullptr, nullptr};
  }
  QueueView view = *entry->record->view;
  std::optional<NodeId> chosen = command.node;
  const Outcome outcome = promote(view, chosen);
  if (outcome == Outcome::kNoNode) return {outcome, entry->record, nullptr};
  if (outcome == Outcome::kDone) fail_over(*where, *entry, std::move(view));
  return {outcome, entry->record, nullptr, nodes.at(*chosen).record};
}

CommandResult Store::State::apply(const AcknowledgeLoss& command) {
  Vhost* where = vhost(command.vhost);
  QueueEntry* entry = mirrored_queue(where, command.name, command.qid);
  if (entry == nullptr || entry->record->view->lossy_epoch != command.lossy_epoch) {
    return {Outcome::kNoDestination, nullptr, nullptr};
  }
  QueueView view = *entry->record->view;
  if (!guards_losses() || !view.has_unacknowledged_loss()) {
    return {Outcome::kUnchanged, entry->record, nullptr};
  }
  view.loss_acknowledged = true;
  view.earlier_lossy_epoch = 0;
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
  if (command.size != 0) {
    view.group_size = command.size;
  } else {
    const NodeEntry* const at = node(command.node);
    if (at == nullptr || (command.add && !at->record->accepts_work())) {
      return {Outcome::kNoNode, entry->record, nullptr};
    }
    if (at->record->witness) return {Outcome::kUnchanged, entry->record, nullptr};
    const Outcome outcome =
        view.led() ? resize_group(view, command, data_node_count()) : Outcome::kNotReady;
    if (outcome != Outcome::kDone) return {outcome, entry->record, nullptr};
  }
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
    settle_queues();
  } else {
    const auto led = queues_if([&command](const QueueRecord& queue) {
      return queue.view != nullptr && queue.home == command.node;
    });
    for (const auto& [where, entry] : led) place(*where, *entry);
  }
  return {Outcome::kDone, nullptr, nullptr, at->record};
}

}  // namespace ringtail::cluster::metadata
