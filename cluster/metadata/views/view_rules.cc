#include "cluster/metadata/views/view_rules.h"

#include <algorithm>
#include <utility>

#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/views/commit_rules.h"
#include "cluster/metadata/views/former_replicas.h"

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

bool removes_in_sync_member(const QueueView& view, const PlacementStep& step) {
  return step.kind == PlacementStepKind::kLeave && view.member_on(step.node)->in_sync;
}

// MR11. A promotion that has superseded the other replicas cannot be undone, because their nodes
// may have set the files aside.
bool has_member_to_return_to(const QueueView& view) {
  return std::any_of(view.members.begin(), view.members.end(), [&view](const QueueMember& one) {
    return one.ended && view.fault_on(one.node) != ReplicaFault::kSuperseded;
  });
}

bool has_direct_master(const QueueView& view) {
  return view.rule.direct && !view.vacant() && !view.elects;
}

bool accepts_request(const QueueView& view, std::uint64_t revision) {
  return has_direct_master(view) && view.revision == revision;
}

// The index of the node's member. None: it is not a running in-sync mirror.
std::optional<std::size_t> in_sync_mirror_on(const QueueView& view, NodeId node) {
  for (std::size_t at = 1; at < view.members.size(); ++at) {
    const QueueMember& member = view.members[at];
    if (member.node == node && member.in_sync && !member.ended) return at;
  }
  return std::nullopt;
}

// MR17. If `winner` is ahead of a master that was elected without it, returns the electors that may
// hold that master's messages in place of the winner's. The offers must still be in the view.
std::vector<NodeId> diverged_electors(const QueueView& view, const FormerReplica& winner) {
  const MasterComparison& missed = winner.comparison;
  if (!missed.pending() || winner.length <= missed.shared_below()) return {};
  std::vector<NodeId> diverged;
  for (const FormerReplica& other : view.former) {
    if (other.node == winner.node || other.fault != ReplicaFault::kNone) continue;
    // A replica receives nothing while its comparison is pending.
    if (other.comparison.pending() && other.comparison.since() <= missed.since()) continue;
    const QueueMember* const member = view.member_on(other.node);
    const bool offered = member != nullptr && member->length != 0;
    if (!offered || member->length > missed.shared_below()) diverged.push_back(other.node);
  }
  return diverged;
}

// Their lengths must neither win a later election nor replace the winner. Their own messages were
// never confirmed, because the winner was still eligible (MR16). Call this after record_election().
void outdate_diverged(QueueView& view, const std::vector<NodeId>& diverged) {
  if (diverged.empty()) return;
  for (const NodeId id : diverged) {
    FormerReplica& replica = *former_on(view, id);
    replica.fault = ReplicaFault::kOutdated;
    replica.comparison.finish();
  }
  if (view.electors().size() > view.rule.slack) return;
  // MR19. Too few are left for an election with slack, so the winner becomes the only elector.
  view.rule.slack = 0;
  outdate_formers(view);
}

}  // namespace

// --- choosing a master ---------------------------------------------------------------------------

void ViewRules::mark(QueueView& view) const { view.marked = ++last_mark_; }

// No mastership changes but into another epoch. Who became master attests that anew.
void ViewRules::lead(QueueView& view, std::size_t at) const {
  const auto begin = view.members.begin();
  const auto place = begin + static_cast<std::ptrdiff_t>(at);
  std::rotate(begin, place, place + 1);
  ++view.epoch;
  if (!view.led()) mark(view);
}

// Somebody who has a whole copy, and lives, leads. One whose life has ended has on its disk what is
// persistent, and its node may have come back, with a life in which it leads: it is the same copy.
void ViewRules::fill_vacancy(QueueView& view, bool durable) const {
  if (!view.vacant()) return;
  view.elects = false;
  // MR19. Too few are left for a takeover.
  if (view.in_sync_count() <= view.rule.slack) end_in_sync_members(view);
  for (const bool closed_too : {false, true}) {
    for (std::size_t at = 0; at < view.members.size(); ++at) {
      const QueueMember& member = view.members[at];
      if (!member.in_sync || member.ended) continue;
      if (closed_too || node(member.node).accepts_work()) return lead(view, at);
    }
  }
  if (!durable) return;
  reinstate_complete_formers(view);
  if (view.rule.direct && !gather_electors(view, nodes_)) return;
  for (std::size_t at = 0; at < view.members.size(); ++at) {
    QueueMember& member = view.members[at];
    const NodeRecord& of = node(member.node);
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
    if (view.rule.direct && view.elects) view.elected_epoch = view.epoch + 1;
    return lead(view, at);
  }
}

bool ViewRules::take_offer(QueueView& view, const ChangeView& offer) const {
  const auto member = member_on(view, offer.node);
  if (!view.elects || member == view.members.end() || !view.is_eligible(*member) ||
      !is_up(offer.node) || node(offer.node).life != offer.life || member->length == offer.length) {
    return false;
  }
  member->length = offer.length;
  if (offers_are_in(view, true)) end_election(view);
  return true;
}

// MR20. The winner would record its length next, and each loser would report its own. A pending
// comparison needs more than the length (MR17), and a stream's first start says that it has files.
void ViewRules::take_offers_as_reports(const QueueRecord& record, QueueView& view,
                                       const ChangeView& last_offer) const {
  if (level_ < runtime::kDeliverySafetyLevel || !has_direct_master(view) || record.type().is_log) {
    return;
  }
  const auto offer_of = [&](NodeId id) -> std::uint64_t {
    const QueueMember* const member = record.view->member_on(id);
    if (member == nullptr) return 0;
    return id == last_offer.node ? last_offer.length : member->length;
  };
  take(view, EpochStart{offer_of(view.members.front().node)});
  for (const QueueMember& elector : record.view->members) {
    const FormerReplica* const former = view.former_on(elector.node);
    if (former == nullptr || former->fault != ReplicaFault::kNone) continue;
    if (offer_of(elector.node) == 0 || former->comparison.pending()) continue;
    take(view, LengthReport{elector.node, elector.joined, offer_of(elector.node)});
  }
}

bool ViewRules::offers_are_in(const QueueView& view, bool of_down_nodes_too) const {
  return std::all_of(view.members.begin(), view.members.end(), [&](const QueueMember& one) {
    return !view.is_eligible(one) || one.length != 0 || (!of_down_nodes_too && !is_up(one.node));
  });
}

// A member whose node is down again cannot win. The provisional master wins a complete tie.
void ViewRules::end_election(QueueView& view) const {
  const auto offers = std::count_if(view.members.begin(), view.members.end(),
                                    [](const QueueMember& one) { return one.length != 0; });
  // MR19. Those that have answered may all lack a confirmed message.
  if (view.rule.slack > 0 && offers <= view.rule.slack) {
    view.elects = false;
    for (QueueMember& member : view.members) member.length = 0;
    end_in_sync_members(view);
    return mark(view);
  }
  // Of equally long replicas, the one that was in sync last knows of the most removals.
  const auto rank = [&](const QueueMember& one) {
    const FormerReplica* const former = view.former_on(one.node);
    const bool breaks_ties = level_ >= runtime::kDeliverySafetyLevel && one.length != 0;
    return std::pair(one.length, breaks_ties && former != nullptr ? former->left : 0);
  };
  std::size_t best = 0;
  for (std::size_t at = 1; at < view.members.size(); ++at) {
    const QueueMember& member = view.members[at];
    if (!node(member.node).up) continue;
    if (rank(member) > rank(view.members[best])) best = at;
  }
  // MR17. The winner's record ends here, so its offer counts as the report that it still owes.
  FormerReplica* const winner = former_on(view, view.members[best].node);
  std::vector<NodeId> diverged;
  if (winner != nullptr && level_ >= runtime::kDeliverySafetyLevel) {
    winner->length = view.members[best].length;
    diverged = diverged_electors(view, *winner);
    compare_with_master(view, *winner, false, level_);
  }
  if (tracks_formers()) record_election(view, view.members[best]);
  outdate_diverged(view, diverged);
  view.elects = false;
  for (QueueMember& member : view.members) member.length = 0;
  if (best == 0) return mark(view);
  view.members.front().ended = true;
  view.members[best].ended = false;
  view.members[best].life = node(view.members[best].node).life;
  lead(view, best);
  if (view.rule.direct) view.elected_epoch = view.epoch;
}

// The first of those that join has what the others have: entries come to it before them. Those
// begin anew, for they may have had more of what is older. Who is taken for dead leads no more
// (CL12), but it is the new master that has the others forgotten (LeadQueues).
bool ViewRules::lead_unsynced(const QueueRecord& record, QueueView& view, std::size_t at) const {
  if (view.elects && at == 0) {
    if (tracks_formers() && !offers_are_in(view, false)) return false;
    end_election(view);
    return true;
  }
  const std::optional<Mirrors> wish = wish_of(record);
  if (!view.vacant() || !wish) return false;
  const NodeRecord& last = node(view.members.front().node);
  if (!wish->promotes_unsynced(last.stopped)) return false;
  // The last master's node was forgotten, so nothing says that it had not shut down.
  if (!view.members.front().in_sync && !wish->promotes_unsynced(true)) return false;
  if (view.members.begin() + static_cast<std::ptrdiff_t>(at) != first_joining(view)) return false;
  // MR19. The slack is given up here, so replicas that may lag must not be elected again.
  if (view.rule.slack > 0 && level_ >= runtime::kDeliverySafetyLevel) {
    supersede_formers(view, view.members[at].node);
  }
  lead_with_loss(view, at);
  return true;
}

void ViewRules::lead_with_loss(QueueView& view, std::size_t at) const {
  QueueMember& next = view.members[at];
  forget_former(view, next.node);
  next.in_sync = true;
  next.waits = false;
  view.rule.slack = 0;
  record_loss(view, view.epoch + 1, level_);
  view.loss.set_promotion({view.revision + 1, next.joined});
  for (QueueMember& member : view.members) {
    if (!member.in_sync) member.joined = view.revision + 1;
  }
  lead(view, at);
}

bool ViewRules::awaits_lead(const QueueView& view, std::uint64_t up_to) {
  return !view.vacant() && !view.led() && !view.elects && view.marked <= up_to;
}

// GM11. The revision shows that the master was alive after the last member ended.
bool ViewRules::confirms_lead(const QueueView& view, const ChangeView& command) const {
  return level_ >= runtime::kDeliverySafetyLevel && command.kind == ViewChangeKind::kLead &&
         awaits_lead(view, view.marked) && command.revision == view.revision &&
         command.node == view.members.front().node && command.life == view.members.front().life;
}

std::vector<NodeId> ViewRules::confirm_lead(QueueView& view) const {
  for (const QueueMember& member : view.members) {
    if (member.ended && tracks_formers()) remember_former(view, member);
  }
  for (FormerReplica& replica : view.former) {
    // MR11. A mirror that was promoted while it resumed may have the same `joined` as other
    // replicas.
    const bool left_before_promotion =
        level_ >= runtime::kDeliverySafetyLevel && replica.left <= view.loss.promotion().revision;
    if (view.has_lost(replica.joined) || left_before_promotion)
      replica.fault = ReplicaFault::kSuperseded;
  }
  std::vector<NodeId> former;
  std::erase_if(view.members, [&former](const QueueMember& member) {
    if (member.ended) former.push_back(member.node);
    return member.ended;
  });
  view.marked = 0;
  return former;
}

// --- membership and placement --------------------------------------------------------------------

QueueMember ViewRules::new_member(NodeId id, std::uint64_t revision, bool in_sync) const {
  const NodeEntry& entry = nodes_.at(id);
  return {id, entry.record->life, emptiest_shard(entry), revision, in_sync, false};
}

std::shared_ptr<const QueueView> ViewRules::first_view(const QueueRecord& record) const {
  std::optional<Mirrors> wish = wish_of(record);
  if (!wish) return nullptr;
  auto view = std::make_shared<QueueView>();
  if (wish->mode == MirrorMode::kMajority && tracks_formers()) {
    view->group_size = record.options.group_size;
    size_group(*view, data_node_count(nodes_), target_group_size(record, level_));
    wish = Mirrors{.mode = MirrorMode::kExactly, .count = view->group_size};
  }
  view->members.push_back({record.home, node(record.home).life, record.shard, 1, true, false});
  for (const NodeId id : first_mirrors(*wish, record.home, placement_nodes(nodes_))) {
    view->members.push_back(new_member(id, 1, true));
  }
  if (level_ >= runtime::kMajorityConfirmLevel) set_commit_rule(record, *view, nodes_, false);
  return view;
}

// Where its home is down the queue stays vacant until that is back.
QueueView ViewRules::begin_view(const QueueRecord& record) const {
  const NodeRecord& home = node(record.home);
  QueueView view;
  view.epoch = record.last_epoch + 1;
  view.revision = record.last_revision;
  view.members.push_back({record.home, home.life, record.shard, 1, true, !home.up});
  if (view.vacant()) mark(view);
  return view;
}

// The view holds the record of a loss, and of the replicas that may yet reveal one (MR17).
bool ViewRules::may_unmirror(const QueueView& view) const {
  const bool awaits_comparison =
      std::any_of(view.former.begin(), view.former.end(),
                  [](const auto& one) { return one.comparison.pending(); });
  if (awaits_comparison && level_ >= runtime::kDeliverySafetyLevel) return false;
  return view.rule.slack == 0 && (!guards_losses() || !view.has_unacknowledged_loss());
}

void ViewRules::take_step(const QueueRecord& record, QueueView& view, const PlacementStep& step,
                          bool moving) const {
  switch (step.kind) {
    case PlacementStepKind::kNone:
    case PlacementStepKind::kUnmirror:
      break;
    case PlacementStepKind::kJoin: {
      const std::optional<Mirrors> wish = wish_of(record);
      view.members.push_back(new_member(step.node, view.revision + 1, false));
      // A node that crashes while it is decommissioned leaves a former replica, and no move.
      const bool evacuates =
          guards_losses() && std::any_of(view.former.begin(), view.former.end(), [this](auto& one) {
            return node(one.node).decommissioning;
          });
      view.members.back().waits = wish && !wish->automatic_sync && !evacuates && !moving;
      if (const FormerReplica* replica = view.former_on(step.node)) {
        view.members.back().shard = replica->shard;  // where its messages are
        if (replica->fault == ReplicaFault::kDamaged) view.members.back().waits = false;
        if (!view.members.back().waits && may_reuse_files(record, view, *replica)) {
          view.members.back().joined = replica->joined;  // MR20
        }
      }
      break;
    }
    case PlacementStepKind::kLeave:
      // A later member with the same files could be taken for this one.
      if (FormerReplica* replica = former_on(view, step.node); replica && view.rule.direct) {
        forbid_reuse(*replica);
      }
      view.members.erase(member_on(view, step.node));
      break;
    case PlacementStepKind::kLead:
      lead(view, static_cast<std::size_t>(member_on(view, step.node) - view.members.begin()));
      break;
  }
}

bool ViewRules::let_wait(QueueView& view, bool wait) {
  bool changed = false;
  for (QueueMember& member : view.members) {
    if (member.in_sync || member.waits == wait) continue;
    member.waits = wait;
    changed = true;
  }
  return changed;
}

std::optional<QueueView> ViewRules::with_group_size(const QueueRecord& record) const {
  const std::optional<Mirrors> wish = wish_of(record);
  if (!wish || wish->mode != MirrorMode::kMajority || !tracks_formers()) return std::nullopt;
  QueueView view = *record.view;
  size_group(view, data_node_count(nodes_), target_group_size(record, level_));
  if (view == *record.view) return std::nullopt;
  return view;
}

std::optional<QueueView> ViewRules::with_commit_rule(const QueueRecord& record,
                                                     const PlacementStep& next) const {
  if (level_ < runtime::kMajorityConfirmLevel) return std::nullopt;
  QueueView view = *record.view;
  set_commit_rule(record, view, nodes_, removes_in_sync_member(view, next));
  if (view == *record.view) return std::nullopt;
  return view;
}

bool ViewRules::may_take(const QueueView& view, const PlacementStep& step) {
  return !removes_in_sync_member(view, step) || may_shrink(view);
}

// A replica that placement does not want back is kept until the others are in sync.
std::optional<QueueView> ViewRules::without_unneeded_formers(const QueueRecord& record) const {
  const QueueView* now = record.view.get();
  if (now == nullptr || now->former.empty() || !now->led() || !now->members.back().in_sync) {
    return std::nullopt;
  }
  QueueView view = *now;
  const auto released = std::erase_if(view.former, [&](const FormerReplica& one) {
    const bool compared = !record.durable || (one.reported && !one.comparison.pending());
    return compared && is_up(one.node) && node(one.node).use == NodeUse::kOpen;
  });
  if (released == 0) return std::nullopt;
  return view;
}

bool ViewRules::change_member(const QueueRecord& record, QueueView& view,
                              const ChangeView& command) const {
  if (view.revision != command.revision) return false;
  const auto found = member_on(view, command.node);
  if (found == view.members.end() || found->life != command.life || found->ended) return false;
  const auto at = static_cast<std::size_t>(found - view.members.begin());
  return command.kind == ViewChangeKind::kLead
             ? lead_unsynced(record, view, at)
             : admit_or_evict(view, at, command.kind == ViewChangeKind::kAdmit);
}

bool ViewRules::admit_or_evict(QueueView& view, std::size_t at, bool admit) const {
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
    raise_slack(view);  // GM16. The master may have relied on it.
  } else {
    member.joined = view.revision + 1;
    view.members.push_back(member);
  }
  return true;
}

// --- node failures -------------------------------------------------------------------------------

bool ViewRules::end_membership(QueueView& view, NodeId id) const {
  const auto member = member_on(view, id);
  // Its disk may hold something else when it returns.
  if (FormerReplica* replica = former_on(view, id)) replica->reported = false;
  if (member != view.members.end() && tracks_formers()) member->length = 0;
  if (member == view.members.end() || member->ended) return false;  // with a former life
  // Who was to lead with less than others had, and certainly never did, leaves it as it was.
  const bool nothing_lost =
      view.loss.promotion() == LossRecord::Promotion{view.revision, member->joined} &&
      !view.led() && (level_ < runtime::kDeliverySafetyLevel || has_member_to_return_to(view));
  if (nothing_lost) {
    withdraw_loss(view);
    view.loss.set_promotion({});
  }
  if (member->in_sync && !nothing_lost) {
    member->ended = true;
    if (tracks_formers()) remember_former(view, *member);
    if (node(id).stopped != 0 && view.in_sync_count() == 0) settle_formers(view);
    mark(view);
  } else {
    view.members.erase(member);
    if (view.members.empty()) add_placeholder(view, new_member(id, view.revision + 1, true));
  }
  return true;
}

bool ViewRules::fail_over(const QueueRecord& record, QueueView& view) const {
  fill_vacancy(view, record.durable);
  if (tracks_formers() && view.elects && offers_are_in(view, true)) end_election(view);
  // Nobody comes back with what is not durable.
  const auto next = static_cast<std::size_t>(first_joining(view) - view.members.begin());
  const bool goes = view.vacant() && !record.durable &&
                    (next == view.members.size() || !lead_unsynced(record, view, next));
  return !goes;
}

bool ViewRules::lose_membership(QueueView& view, NodeId id, const NodeEntry* successor) const {
  if (tracks_formers() && view.members.front().node == id) view.delivered_below = UINT64_MAX;
  std::erase_if(view.members, [id](const QueueMember& one) { return one.node == id; });
  std::erase(view.excluded, id);
  forget_former(view, id);
  reinstate_complete_formers(view);
  if (tracks_formers() && !anybody_in_sync(view)) await_promotion(view, successor);
  const bool lost = tracks_formers() ? view.members.empty() : !anybody_in_sync(view);
  if (lost && successor == nullptr) return false;
  if (lost) {
    // What it had is lost. It is a queue still.
    const NodeId next = successor->record->id;
    view.members.insert(view.members.begin(), new_member(next, view.revision + 1, true));
    lead(view, 0);
    view.delivered_below = 0;
    view.rule.slack = 0;
    if (tracks_formers()) record_loss(view, view.epoch, level_);
  }
  return true;
}

// Below kLossProtectionLevel a view needs a first member that was in sync, even if that one cannot
// lead.
void ViewRules::await_promotion(QueueView& view, const NodeEntry* successor) const {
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

// The other replicas may have a history that this log does not know of.
void ViewRules::note_forced_boot(QueueView& view, NodeId forced) const {
  record_loss(view, view.epoch + 1, level_);
  if (!view.rule.direct) return;
  view.rule.slack = 0;
  for (const QueueMember& member : view.members) {
    if (member.in_sync && member.node != forced) remember_former(view, member);
  }
  for (FormerReplica& replica : view.former) forbid_reuse(replica);
}

// --- damaged and former replicas -----------------------------------------------------------------

bool ViewRules::take_replica_state(QueueView& view, const ReplicaEvent& event) const {
  if (!tracks_formers()) return false;
  return std::visit([&](const auto& known) { return this->take(view, known); }, event);
}

bool ViewRules::take(QueueView& view, const OutdateRequest&) {
  return may_outdate(view) && outdate_formers(view);
}

// MR20
bool ViewRules::take(QueueView& view, const EpochStart& start) {
  if (!has_direct_master(view)) return false;
  if (view.started_epoch == view.epoch || start.position == 0) return false;
  view.started_epoch = view.epoch;
  limit_common(view, start.position);
  if (start.lowers_slack_of != 0) {
    take(view, SlackRequest{start.lowers_slack_of, view.rule.usable_slack(view.in_sync_count())});
  }
  return true;
}

// GM16
bool ViewRules::take(QueueView& view, const SlackRequest& request) {
  if (!accepts_request(view, request.revision)) return false;
  if (!view.led() || request.slack >= view.rule.slack) return false;
  view.rule.slack = static_cast<std::uint32_t>(request.slack);
  outdate_formers(view);
  return true;
}

bool ViewRules::take(QueueView& view, const ElectionRequest& request) const {
  if (!accepts_request(view, request.revision) || view.rule.slack == 0) return false;
  end_in_sync_members(view);
  mark(view);
  return true;
}

bool ViewRules::take(QueueView& view, const DemotionRequest& request) {
  const std::optional<std::size_t> at = in_sync_mirror_on(view, request.mirror);
  if (!accepts_request(view, request.revision) || !at) return false;
  demote(view, *at);
  return true;
}

bool ViewRules::take(QueueView& view, const HandOverRequest& request) const {
  const std::optional<std::size_t> at = in_sync_mirror_on(view, request.mirror);
  if (!accepts_request(view, request.revision) || !at) return false;
  if (!request.steps_down && !node(request.mirror).accepts_work()) return false;
  lead(view, *at);
  if (request.steps_down) demote(view, 1);
  return true;
}

// MR14
bool ViewRules::take(QueueView& view, const DamageReport& report) const {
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
  replica->comparison.finish();
  return *replica != before;
}

bool ViewRules::take(QueueView& view, const LengthReport& report) const {
  FormerReplica* replica = former_on(view, report.node);
  if (view.elects || replica == nullptr || replica->joined != report.joined) return false;
  if (replica->reported && !replica->comparison.pending()) return false;
  replica->length = report.length;
  replica->reported = true;
  // MR20. All that it has is of the present history, and it may advance along that.
  if (report.length > 1 && report.length <= replica->common_below) replica->common_below = 0;
  // Its files were salvaged, or its disk works again: an operator may promote it.
  if (replica->fault == ReplicaFault::kDamaged && view.needs_promotion() && report.length > 1) {
    replica->fault = ReplicaFault::kOutdated;
  }
  if (compare_with_master(view, *replica, report.ahead, level_)) mark(view);
  return true;
}

// --- operators' commands -------------------------------------------------------------------------

Outcome ViewRules::promote(QueueView& view, std::optional<NodeId>& chosen) const {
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
  view.rule.slack = 0;
  if (readable) {
    reinstate(view, *view.former_on(*chosen));
    view.delivered_below = UINT64_MAX;
    record_loss(view, view.epoch + 1, level_);
    return Outcome::kDone;
  }
  if (member->in_sync) {  // damaged: an empty replica takes its place
    member->joined = view.revision + 1;
    member->life = node(*chosen).life;
    member->ended = false;
  }
  view.delivered_below = 0;
  lead_with_loss(view, static_cast<std::size_t>(member - view.members.begin()));
  return Outcome::kDone;
}

Outcome ViewRules::transfer(QueueView& view, NodeId to) const {
  if (view.vacant() || !view.led()) return Outcome::kNotReady;
  const auto member = member_on(view, to);
  if (member == view.members.end() || !member->in_sync || !node(to).accepts_work()) {
    return Outcome::kNoNode;
  }
  if (member == view.members.begin()) return Outcome::kUnchanged;
  lead(view, static_cast<std::size_t>(member - view.members.begin()));
  return Outcome::kDone;
}

bool ViewRules::acknowledge_loss(QueueView& view) const {
  if (!guards_losses() || !view.has_unacknowledged_loss()) return false;
  view.loss.acknowledge(level_);
  return true;
}

Outcome ViewRules::resize(QueueView& view, const ResizeQuorum& command) const {
  if (command.size != 0) {
    view.group_size = command.size;
    return Outcome::kDone;
  }
  if (!nodes_.contains(command.node) || (command.add && !node(command.node).accepts_work())) {
    return Outcome::kNoNode;
  }
  if (node(command.node).witness) return Outcome::kUnchanged;
  return view.led() ? resize_group(view, command, data_node_count(nodes_), level_)
                    : Outcome::kNotReady;
}

}  // namespace ringtail::cluster::metadata
