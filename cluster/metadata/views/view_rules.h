#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "cluster/metadata/commands.h"
#include "cluster/metadata/node_table.h"
#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/views/queue_view.h"
#include "cluster/metadata/views/replica_events.h"

namespace ringtail::cluster::metadata {

// The rules that turn the view of a mirrored queue and an event into the next view: who is a
// member, who is in sync and who leads.
//
// An instance owns no state. It binds the inputs that all rules share and lives for one call. A
// rule edits the caller's copy of the current view; the caller stores that copy as the next
// revision, or discards it if the rule reports no change. Every node that a view names must be in
// the node table.
//
// Every node applies these rules to the same log, and old logs are replayed. A change of any result
// therefore needs a new feature level.
class ViewRules {
 public:
  // `last_mark` is the counter behind QueueView::marked, and the only thing besides the view that a
  // rule changes.
  ViewRules(const NodeTable& nodes, runtime::FeatureLevel level, std::uint64_t& last_mark)
      : nodes_(nodes), level_(level), last_mark_(last_mark) {}

  bool tracks_formers() const { return level_ >= runtime::kDiskFaultLevel; }
  bool guards_losses() const { return level_ >= runtime::kLossProtectionLevel; }

  // --- placement ---
  // The view of a new, empty queue. Null: the queue is not mirrored.
  std::shared_ptr<const QueueView> first_view(const QueueRecord& record) const;
  // The view of an existing queue that becomes mirrored.
  QueueView begin_view(const QueueRecord& record) const;
  bool may_unmirror(const QueueView& view) const;
  // Takes a step of kind kJoin, kLeave or kLead. `moving`: a replica move of the queue is running.
  void take_step(const QueueRecord& record, QueueView& view, const PlacementStep& step,
                 bool moving) const;
  // Sets whether joining members wait for sync_queue. False: nothing changed.
  static bool let_wait(QueueView& view, bool wait);
  // The record's view with the group size and majority that are now due. None: nothing changed.
  std::optional<QueueView> with_group_size(const QueueRecord& record) const;
  // The record's view with the commit rule that is due before that step. None: nothing changed.
  std::optional<QueueView> with_commit_rule(const QueueRecord& record,
                                            const PlacementStep& next) const;
  // False: the step must wait until the master has lowered the slack.
  static bool may_take(const QueueView& view, const PlacementStep& step);
  // The record's view without the former replicas that are no longer needed. None: nothing changed.
  std::optional<QueueView> without_unneeded_formers(const QueueRecord& record) const;

  // --- nodes that fail or return ---
  // Chooses a master if the view has none and an eligible member is available.
  void fill_vacancy(QueueView& view, bool durable) const;
  // The node's incarnation has ended. True: it had a live member, so fail_over() must follow.
  // Otherwise the view may still have changed.
  bool end_membership(QueueView& view, NodeId id) const;
  // Finds the next master after members have ended. False: the queue must be deleted.
  bool fail_over(const QueueRecord& record, QueueView& view) const;
  // The node's disk will not return. `successor` is the node that replaces it, or null. False: the
  // queue must be deleted.
  bool lose_membership(QueueView& view, NodeId id, const NodeEntry* successor) const;
  // After force_boot, other nodes may have confirmed messages that the forced node lacks.
  void note_forced_boot(QueueView& view, NodeId forced) const;

  // --- requests of replicas; false means that nothing changed ---
  // Whether a LeadQueues of the master's node, with that `up_to`, applies to the view.
  static bool awaits_lead(const QueueView& view, std::uint64_t up_to);
  // Whether the command is the master's LeadQueues for this queue alone.
  bool confirms_lead(const QueueView& view, const ChangeView& command) const;
  // Applies LeadQueues: removes the members that have ended and returns their nodes.
  std::vector<NodeId> confirm_lead(QueueView& view) const;
  // ViewChangeKind::kAdmit, kEvict and kLead.
  bool change_member(const QueueRecord& record, QueueView& view, const ChangeView& command) const;
  // ViewChangeKind::kOffer.
  bool take_offer(QueueView& view, const ChangeView& offer) const;
  // Follows take_offer(), while `record` still has the view of before. If that offer has ended the
  // election, the replicas need not repeat their lengths in further commands.
  void take_offers_as_reports(const QueueRecord& record, QueueView& view,
                              const ChangeView& last_offer) const;
  // After a change, fail_over() must follow.
  bool take_replica_state(QueueView& view, const ReplicaEvent& event) const;

  // --- operators' commands; the view is to be stored only after kDone or true ---
  // The view must be vacant. An empty `chosen` is set to the best candidate. After kDone,
  // fail_over() must follow.
  Outcome promote(QueueView& view, std::optional<NodeId>& chosen) const;
  Outcome transfer(QueueView& view, NodeId to) const;
  bool acknowledge_loss(QueueView& view) const;
  // The caller adds the member of a new node, with take_step().
  Outcome resize(QueueView& view, const ResizeQuorum& command) const;

 private:
  const NodeRecord& node(NodeId id) const { return *nodes_.at(id).record; }
  bool is_up(NodeId id) const { return node(id).up; }
  QueueMember new_member(NodeId id, std::uint64_t revision, bool in_sync) const;
  void mark(QueueView& view) const;
  void lead(QueueView& view, std::size_t at) const;
  // Whether every eligible member has made its offer, or every one whose node is up.
  bool offers_are_in(const QueueView& view, bool of_down_nodes_too) const;
  void end_election(QueueView& view) const;
  // No in-sync member can lead. False: this member may not either.
  bool lead_unsynced(const QueueRecord& record, QueueView& view, std::size_t at) const;
  // The member, which was joining, leads with the messages that it has.
  void lead_with_loss(QueueView& view, std::size_t at) const;
  bool admit_or_evict(QueueView& view, std::size_t at, bool admit) const;
  // The disk of the last in-sync member is gone, but other nodes have a part of the queue.
  void await_promotion(QueueView& view, const NodeEntry* successor) const;
  bool take(QueueView& view, const DamageReport& report) const;
  bool take(QueueView& view, const LengthReport& report) const;
  static bool take(QueueView& view, const OutdateRequest& request);
  static bool take(QueueView& view, const EpochStart& start);
  static bool take(QueueView& view, const SlackRequest& request);
  bool take(QueueView& view, const ElectionRequest& request) const;
  static bool take(QueueView& view, const DemotionRequest& request);
  bool take(QueueView& view, const HandOverRequest& request) const;

  const NodeTable& nodes_;
  const runtime::FeatureLevel level_;
  std::uint64_t& last_mark_;
};

}  // namespace ringtail::cluster::metadata
