// The replication state of a mirrored queue. Include this only where QueueRecord's own methods do
// not suffice, and not from widely used headers: every change here rebuilds all that include it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "cluster/metadata/records.h"
#include "cluster/metadata/views/loss_record.h"
#include "cluster/metadata/views/master_comparison.h"
#include "gm/directory.h"

namespace ringtail::cluster::metadata {

// A replica that belongs to the queue's ring, in one incarnation of its node.
struct QueueMember {
  NodeId node;
  Life life = 0;
  ShardId shard;  // of that node
  // The revision of the first view that had this replica; 1 for the queue's first replicas. It
  // identifies the replica's files, and so stays when the node restarts.
  std::uint64_t joined = 0;
  // The member counts for commits and may become the master. Otherwise it is joining.
  bool in_sync = false;
  // The member has stopped. Only in-sync members are kept then, because their disks may still be
  // elected. Nothing is committed until a running master has them removed (LeadQueues).
  bool ended = false;
  // The joining member fetches no older messages until an operator asks for that (SyncQueue). It
  // still gets in sync once all older messages have left the queue.
  bool waits = false;
  // The member's offer in an election: the number that the next message on its disk would get.
  // 0: it has made no offer.
  std::uint64_t length = 0;
  friend bool operator==(const QueueMember&, const QueueMember&) = default;
};

// Why a former replica cannot become the master automatically.
enum class ReplicaFault : std::uint8_t {
  kNone,      // it has every confirmed persistent message
  kOutdated,  // it is readable, but may lack confirmed messages
  kDamaged,   // its files are missing or corrupt
  // The queue continued from a replica that may lack messages of this one. Its files are set aside.
  kSuperseded,
};

// A replica that was in sync. Its node keeps its files as long as this record exists.
struct FormerReplica {
  NodeId node = {};
  ShardId shard = {};
  std::uint64_t joined = 0;  // QueueMember::joined: identifies its files
  std::uint64_t left = 0;    // the revision in which it stopped being in sync
  ReplicaFault fault = ReplicaFault::kNone;
  // The number that the replica's next message would get. 0: it has not reported one.
  std::uint64_t length = 0;
  bool reported = false;  // in the present incarnation of its node
  // In direct views: the lowest position at which an epoch has started since the replica left; 0:
  // none has. The replica's messages below that are those of the master's history.
  std::uint64_t common_below = 0;
  MasterComparison comparison = {};

  // This replica has every confirmed message that `other` could show to be missing, and neither
  // has been compared with the master yet.
  bool covers(const FormerReplica& other) const {
    return fault == ReplicaFault::kNone && node != other.node &&
           comparison.pending_as_long_as(other.comparison);
  }

  friend bool operator==(const FormerReplica&, const FormerReplica&) = default;
};

// The replicas of a mirrored queue, and which one is the master. Only ViewRules computes the next
// view; view_invariants.h lists what holds for every view and every change.
struct QueueView {
  std::uint64_t epoch = 1;     // grows with each new master
  std::uint64_t revision = 1;  // grows with every change
  // In ring order: the master, the in-sync members by age, the joining members. Ended members keep
  // their places; one is first only while the view is vacant.
  std::vector<QueueMember> members;
  // While members have ended: the mark (LeadQueues) that was set when the last of them ended, or
  // when the master was chosen.
  std::uint64_t marked = 0;
  // An election is running: all in-sync members had ended, and the first to return is the
  // provisional master. The member that offers the longest disk wins.
  bool elects = false;
  LossRecord loss = {};

  // --- from runtime::kDiskFaultLevel on ---
  // At most one for each node. That node may also have a member: the same replica while it is
  // `ended` or stands for election, or the one that joins to replace it.
  std::vector<FormerReplica> former = {};
  // Messages below this number may have been delivered without the master's disk showing it.
  std::uint64_t delivered_below = 0;
  // Quorum queues: the replicas wanted, how many must have a message before it is confirmed, and
  // the nodes that an operator has removed from the group. 0 for other queues, except that a
  // classic queue that confirms_on_majority() has a quorum.
  std::uint32_t group_size = 0;
  std::uint32_t quorum = 0;
  std::vector<NodeId> excluded = {};

  // --- from runtime::kMajorityConfirmLevel on ---
  // Its slack counts the electors: eligible members, and former replicas without a fault.
  gm::CommitRule rule = {};
  std::uint64_t elected_epoch = 0;  // the last epoch that belongs to an election
  std::uint64_t started_epoch = 0;  // the last one whose start the former replicas have noted

  // Null: the node has none.
  const QueueMember* member_on(NodeId node) const;
  const FormerReplica* former_on(NodeId node) const;
  bool has_replica_beside(NodeId node) const;
  ReplicaFault fault_on(NodeId node) const;
  // The member has every confirmed message, as far as is known and unless the view has slack.
  bool is_eligible(const QueueMember& member) const;
  bool has_eligible_member() const;
  // The nodes whose replicas may take part in an election.
  std::vector<NodeId> electors() const;
  // Members that are in sync and have not ended.
  std::size_t in_sync_count() const;
  // The queue is down, and no returning node will bring it back: see PromoteReplica.
  bool needs_promotion() const;

  // Whether the queue may lack messages of the replica with that QueueMember::joined.
  bool has_lost(std::uint64_t joined) const { return loss.affects(joined); }
  bool has_unacknowledged_loss() const { return loss.epoch() != 0 && !loss.acknowledged(); }
  // No member can be the master. From runtime::kLossProtectionLevel on, only joining members may be
  // left after the node of the last in-sync one was forgotten.
  bool vacant() const {
    return members.empty() || members.front().ended || !members.front().in_sync;
  }
  // The master has confirmed that it runs, since it was chosen and since a member last ended.
  bool led() const {
    if (elects && !former.empty()) return false;
    return std::none_of(members.begin(), members.end(),
                        [](const QueueMember& member) { return member.ended; });
  }
  friend bool operator==(const QueueView&, const QueueView&) = default;
};

}  // namespace ringtail::cluster::metadata
