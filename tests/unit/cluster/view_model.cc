#include "tests/unit/cluster/view_model.h"

#include <algorithm>
#include <utility>

#include "tests/unit/cluster/views_fixture.h"

namespace ringtail::cluster::metadata::view_search {

namespace {

using Kind = ViewChangeKind;

const std::vector<std::pair<std::string, PolicyDefinition>>& policies() {
  using namespace std::string_literals;
  static const std::vector<std::pair<std::string, PolicyDefinition>> all = {
      {"all", {{"ha-mode", "all"s}}},
      {"majority", {{"ha-mode", "all"s}, {"ha-confirm", "majority"s}}},
      {"always", {{"ha-mode", "all"s}, {"ha-promote-on-failure", "always"s}}},
      {"two", {{"ha-mode", "exactly"s}, {"ha-params", std::int64_t{2}}}},
      {"none", {}}};
  return all;
}

PutPolicy put_policy(std::size_t index) {
  return {{.vhost = "/",
           .name = "p",
           .apply_to = PolicyTarget::kQueues,
           .definition = policies().at(index).second}};
}

}  // namespace

const QueueView* World::view() const {
  return metadata->queues.empty() ? nullptr : metadata->queues.front()->view.get();
}

bool World::serves() const {
  const QueueView& now = *view();
  return !now.vacant() && !now.elects && now.led() && started_epoch == now.epoch;
}

// Applies one event to a copy of a world. An action returns false if its event cannot happen.
class Step {
 public:
  Step(const World& before, std::uint32_t argument, Store& store)
      : before_(before),
        queue_(*before.metadata->queues.front()),
        view_(*queue_.view),
        node_{argument},
        member_(view_.member_on(node_)),
        former_(view_.former_on(node_)),
        store_(store),
        world_(before) {}

  World finish() {
    if (restored_) world_.metadata = std::make_shared<SavedState>(store_.save());
    if (const QueueView* const view = world_.view()) {
      follow_files(*view);
      follow_comparisons(*view);
      follow_losses(view->loss);
    }
    return std::move(world_);
  }

  // --- nodes and disks ---
  bool crash() { return is_up(node_) && take_down(node_, false); }
  bool stop() {
    world_.unwritten.clear();  // after an orderly stop, MR17 counts them
    return is_up(node_) && node_ == master() && take_down(node_, true);
  }
  bool boot() { return is_down(node_) && apply(node_up(node_.value, 1, 1)); }
  bool force_boot() {
    may_withdraw_ = false;
    const auto& nodes = before_.metadata->nodes;
    const bool all_down =
        std::none_of(nodes.begin(), nodes.end(), [](const auto& one) { return one.record->up; });
    return all_down && is_down(node_) && fail_disk() &&
           apply(NodeUp{node_up(node_.value, 1, 1).record, true});
  }
  // The disk returns to the state before its last message, and shows no sign of that.
  bool revert() {
    if (!is_down(node_) || disk().log.empty() || !fail_disk()) return false;
    const Messages lost(1, disk().log.back());
    disk().log.pop_back();
    const bool elsewhere =
        std::any_of(world_.disks.begin(), world_.disks.end(),
                    [&lost](const Disk& one) { return includes(one.log, lost); });
    if (!elsewhere || includes(world_.on_one_replica, lost)) {
      world_.confirmed = without(world_.confirmed, lost);
    }
    return true;
  }
  bool damage() {
    if (!is_up(node_) || disk().joined == 0 || !fail_disk()) return false;
    const bool reported = propose(Kind::kDamaged, node_);
    disk() = {0};
    return reported;
  }
  bool forget() {
    may_withdraw_ = false;
    return is_down(node_) && fail_disk() && apply(ForgetNode{node_, true});
  }

  // --- publishes ---
  // MR2, MR16, MR18. The event's node, if it has one, lags and does not get the message.
  bool confirm() {
    const std::size_t in_sync = view_.in_sync_count();
    if (!before_.serves() || in_sync < view_.quorum || has_complete_former()) return false;
    const bool may_lag = is_mirror() && view_.rule.usable_slack(in_sync) > 0;
    if (node_.value != 0 && !may_lag) return false;
    const char message = world_.next_message++;
    master_log() += message;
    world_.confirmed += message;
    if (in_sync == 1) world_.on_one_replica += message;
    replicate();
    return true;
  }
  // The master crashes when only this node has written its last message.
  bool crash_midway() {
    if (!before_.serves() || member_ == nullptr || disk().log != master_log()) return false;
    if (!member_->in_sync && !may_resume()) return false;
    if (!member_->in_sync) world_.unwritten += world_.next_message;
    disk().log += world_.next_message++;
    return take_down(master(), false);
  }

  // --- elections ---
  bool offer() {
    return view_.elects && is_up(node_) && member_ != nullptr && view_.is_eligible(*member_) &&
           member_->length == 0 && propose(Kind::kOffer, node_, length(node_));
  }
  bool end_election() {
    return view_.elects && view_.members.front().length != 0 && propose(Kind::kLead, master());
  }
  // MR11. A mirror that resumes is unknown to the ring until the master has accepted its files.
  bool lead_unsynced() {
    if (!view_.vacant() || !is_joining() || (reuses_files() && !may_resume())) return false;
    may_withdraw_ = false;
    return propose(Kind::kLead, node_);
  }
  bool lead() {
    return !view_.vacant() && !view_.elects && !view_.led() &&
           apply(LeadQueues{master(), record(master())->life, before_.metadata->last_mark});
  }
  // GM15, MR20
  bool take_over() {
    if (view_.vacant() || view_.elects || !view_.led() || before_.serves()) return false;
    if (view_.elected_epoch != view_.epoch && view_.in_sync_count() <= view_.rule.slack) {
      return propose(Kind::kElect, master());
    }
    for (const QueueMember& member : view_.members) {
      const Messages& log = world_.disk(member.node).log;
      if (member.in_sync && log.size() > master_log().size()) master_log() = log;
    }
    world_.started_epoch = view_.epoch;
    if (!view_.former.empty()) propose(Kind::kStart, master(), length(master()));
    return true;
  }

  // --- the master's requests ---
  bool outdate() {
    return before_.serves() && has_complete_former() && view_.in_sync_count() >= view_.quorum &&
           propose(Kind::kOutdate, master());
  }
  bool lower_slack() {
    const std::size_t in_sync = view_.in_sync_count();
    const std::uint32_t slack = view_.rule.usable_slack(in_sync);
    if (!before_.serves() || in_sync < view_.quorum || slack == view_.rule.slack) return false;
    replicate();
    return propose(Kind::kLowerSlack, master(), slack);
  }
  bool drop() {
    return before_.serves() && is_mirror() &&
           propose(view_.rule.direct ? Kind::kDemote : Kind::kEvict, node_);
  }
  bool step_down() { return before_.serves() && is_mirror() && propose(Kind::kStepDown, node_); }

  // --- returning replicas ---
  // MR17
  bool report() {
    if (former_ == nullptr || !is_up(node_) || view_.elects || disk().joined == 0) return false;
    const MasterComparison& comparison = former_->comparison;
    if (former_->reported && !comparison.pending()) return false;
    const bool ahead = comparison.pending() && length(node_) > comparison.shared_below();
    may_withdraw_ = former_->fault == ReplicaFault::kNone;
    if (ahead && !may_withdraw_) evidence_ = without(disk().log, world_.unwritten);
    // From its report on, nothing tells the replica's unwritten messages from the others.
    world_.unwritten = without(world_.unwritten, disk().log);
    return propose(ahead ? Kind::kAhead : Kind::kReport, node_, length(node_));
  }
  // MR20
  bool resume() {
    if (!before_.serves() || !reuses_files() || !is_compared()) return false;
    if (!may_resume()) return propose(Kind::kEvict, node_);
    if (!master_log().starts_with(disk().log)) {
      world_.violation = "a replica resumes with messages of another history";
    }
    return std::exchange(disk().log, master_log()) != master_log();
  }
  bool admit() {
    if (!before_.serves() || !is_joining()) return false;
    if (former_ != nullptr && former_->comparison.pending()) return false;
    if (reuses_files() && (!may_resume() || disk().log != master_log())) return false;
    const bool deletes_confirmed =
        without(disk().log, master_log()).find_first_of(world_.confirmed) != Messages::npos;
    if (deletes_confirmed && !world_.disk_failed &&
        view_.fault_on(node_) != ReplicaFault::kSuperseded) {
      world_.violation = "a replica with lost messages is not set aside";
    }
    disk() = {member_->joined, master_log()};
    world_.on_one_replica.clear();
    return propose(Kind::kAdmit, node_);
  }

  // --- operators ---
  bool transfer() { return is_mirror() && apply(TransferQueue{"/", "q", queue_.qid, node_}); }
  bool promote() {
    may_withdraw_ = false;
    return view_.vacant() && is_up(node_) && apply(PromoteReplica{"/", "q", queue_.qid, node_});
  }
  bool acknowledge() {
    if (!view_.has_unacknowledged_loss()) return false;
    for (ReportedLoss& reported : world_.losses) reported.loss.acknowledged = true;
    acknowledges_ = true;
    return apply(AcknowledgeLoss{"/", "q", queue_.qid, view_.loss.epoch()});
  }
  bool set_policy() {
    // At the lower levels, a queue that loses its mirrors is known to skip MR17's comparison.
    if (world_.disk_failed && !view_.rule.direct) return false;
    const auto& present = before_.metadata->policies;
    return !present.empty() && present.front()->definition != policies().at(node_.value).second &&
           apply(put_policy(node_.value));
  }

 private:
  // Null: the node is forgotten.
  const NodeRecord* record(NodeId id) const {
    for (const SavedNode& one : before_.metadata->nodes) {
      if (one.record->id == id) return one.record.get();
    }
    return nullptr;
  }
  bool is_up(NodeId id) const { return record(id) != nullptr && record(id)->up; }
  bool is_down(NodeId id) const { return record(id) != nullptr && !record(id)->up; }
  NodeId master() const { return queue_.home; }
  Disk& disk() { return world_.disk(node_); }
  Messages& master_log() { return world_.disk(master()).log; }
  std::uint64_t length(NodeId id) const { return world_.disk(id).log.size() + 1; }
  bool is_mirror() const {
    return member_ != nullptr && member_->in_sync && !member_->ended && node_ != master();
  }
  bool is_joining() const { return member_ != nullptr && !member_->in_sync; }
  bool has_complete_former() const {
    return std::any_of(view_.former.begin(), view_.former.end(),
                       [](const auto& one) { return one.fault == ReplicaFault::kNone; });
  }
  bool reuses_files() const {
    return is_joining() && former_ != nullptr && former_->joined == member_->joined;
  }
  bool is_compared() const { return former_->reported && !former_->comparison.pending(); }
  bool may_resume() const {
    return reuses_files() && is_compared() && former_->fault <= ReplicaFault::kOutdated &&
           !view_.has_lost(former_->joined) && length(node_) <= length(master()) &&
           (former_->common_below == 0 || length(node_) <= former_->common_below);
  }

  bool apply(const Command& command) {
    if (!std::exchange(restored_, true)) store_.restore(*before_.metadata);
    const Outcome outcome = store_.apply(command).outcome;
    return outcome == Outcome::kDone || outcome == Outcome::kReplaced;
  }
  bool propose(Kind kind, NodeId id, std::uint64_t number = 0) {
    return apply(ChangeView{"/", "q", queue_.qid, view_.epoch, view_.revision, kind, id,
                            record(id)->life, number, world_.disk(id).joined});
  }
  bool take_down(NodeId id, bool in_order) {
    return apply(NodeDown{id, record(id)->life, in_order});
  }
  bool fail_disk() {
    return before_.metadata->feature_level >= runtime::kDiskFaultLevel &&
           !std::exchange(world_.disk_failed, true);
  }
  // Every in-sync mirror except the event's node catches up with the master.
  void replicate() {
    for (const QueueMember& member : view_.members) {
      if (member.in_sync && member.node != node_) world_.disk(member.node).log = master_log();
    }
  }

  // MR15. A node keeps only the files that the view names.
  void follow_files(const QueueView& view) {
    for (const NodeId id : {NodeId{1}, NodeId{2}, NodeId{3}}) {
      const QueueMember* const member = view.member_on(id);
      const FormerReplica* const former = view.former_on(id);
      Disk& files = world_.disk(id);
      if (member != nullptr && view.is_eligible(*member)) {
        if (files.joined != member->joined) files = {member->joined};
        world_.unwritten = without(world_.unwritten, files.log);  // it is no longer joining
      } else if (former == nullptr || former->joined != files.joined) {
        files = {0};
      }
    }
  }

  void follow_comparisons(const QueueView& view) {
    if (!view_.elects) return;
    for (const FormerReplica& was : view_.former) {
      const FormerReplica* const is = view.former_on(was.node);
      world_.may_report_needlessly |= is != nullptr && was.comparison.pending() &&
                                      is->comparison.shared_below() < was.comparison.shared_below();
    }
  }

  void follow_losses(const LossRecord& now) {
    std::vector<ReportedLoss>& losses = world_.losses;
    if (acknowledges_) return;
    if (now == view_.loss) {
      if (evidence_ && view_.has_unacknowledged_loss() && losses.back().evidence) {
        *losses.back().evidence += *evidence_;
      }
    } else if (may_withdraw_ && !losses.empty()) {
      losses.pop_back();
    } else {
      if (!losses.empty()) losses.back().evidence.reset();
      losses.push_back({{now.epoch(), false}, world_.confirmed, evidence_});
    }
  }

  const World& before_;
  const QueueRecord& queue_;
  const QueueView& view_;  // before the event, as are `member_` and `former_`
  const NodeId node_;
  const QueueMember* const member_;  // null: the node has none
  const FormerReplica* const former_;
  Store& store_;
  World world_;
  bool restored_ = false;
  bool acknowledges_ = false;
  bool may_withdraw_ = true;  // a change of the loss record is a withdrawal
  std::optional<Messages> evidence_;
};

namespace {

std::vector<Event> list_events() {
  std::vector<Event> events = {
      {"end_election", false, &Step::end_election}, {"lead", false, &Step::lead},
      {"take_over", false, &Step::take_over},       {"outdate", false, &Step::outdate},
      {"lower_slack", false, &Step::lower_slack},   {"confirm", true, &Step::confirm},
      {"acknowledge", true, &Step::acknowledge}};
  const std::vector<Event> of_nodes = {{"boot", false, &Step::boot},
                                       {"offer", false, &Step::offer},
                                       {"lead_unsynced", false, &Step::lead_unsynced},
                                       {"report", false, &Step::report},
                                       {"resume", false, &Step::resume},
                                       {"admit", false, &Step::admit},
                                       {"crash", true, &Step::crash},
                                       {"stop", true, &Step::stop},
                                       {"crash_midway", true, &Step::crash_midway},
                                       {"revert", true, &Step::revert},
                                       {"damage", true, &Step::damage},
                                       {"forget", true, &Step::forget},
                                       {"force_boot", true, &Step::force_boot},
                                       {"confirm_without", true, &Step::confirm},
                                       {"drop", true, &Step::drop},
                                       {"step_down", true, &Step::step_down},
                                       {"transfer", true, &Step::transfer},
                                       {"promote", true, &Step::promote}};
  for (const Event& event : of_nodes) {
    for (std::uint32_t node = 1; node <= 3; ++node) {
      events.push_back(
          {event.name + ":" + std::to_string(node), event.external, event.action, node});
    }
  }
  for (std::uint32_t index = 0; index < policies().size(); ++index) {
    events.push_back({"policy:" + policies()[index].first, true, &Step::set_policy, index});
  }
  return events;
}

}  // namespace

const std::vector<Event>& all_events() {
  static const std::vector<Event> events = list_events();
  return events;
}

World first_world(runtime::FeatureLevel level, QueueType type) {
  Store store;
  for (std::uint32_t node = 1; node <= 3; ++node) store.apply(node_up(node, 1, 1));
  store.apply(EnableFeatureLevel{level});
  if (type == QueueType::kClassic) store.apply(put_policy(0));
  DeclareQueue declare;
  declare.record.vhost = "/";
  declare.record.name = "q";
  declare.record.home = NodeId{1};
  declare.record.durable = true;
  declare.record.options.type = type;
  store.apply(declare);
  return {std::make_shared<SavedState>(store.save())};
}

std::optional<World> after(const World& world, const Event& event, Store& store) {
  Step step(world, event.argument, store);
  if (!(step.*event.action)()) return std::nullopt;
  return step.finish();
}

}  // namespace ringtail::cluster::metadata::view_search
