// Spreading the masters and replicas of mirrored queues evenly: which queues are to be handed over
// or moved, and to which nodes. Pure functions of the metadata.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <vector>

#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/placement/move_schedule.h"
#include "cluster/metadata/placement/placement_ledger.h"
#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// How many of some queues each node leads.
using MastersOfNodes = std::map<runtime::NodeId, std::size_t>;

struct Transfer {
  std::shared_ptr<const QueueRecord> queue;
  runtime::NodeId to;
};

// Hand-overs after which no queue could go to another node and make things more even: a queue goes
// only where a copy in sync is, on one of the nodes that `masters` names, from one that leads at
// least two more. Queues that nobody leads for certain stay. `masters` names the nodes that may
// lead, with zeroes; what comes out of it is counted there.
std::vector<Transfer> even_out(std::span<const std::shared_ptr<const QueueRecord>> queues,
                               MastersOfNodes& masters);

struct RebalancePlan {
  std::vector<ReplicaMove> moves;
  std::vector<Transfer> transfers;  // of queues whose replicas stay
  std::size_t without_room = 0;     // queues that would move, but for disk space
};

// Spreads each queue's replicas across zones, then evens out replicas as far as the zones allow,
// then masters. Only queues with a number of replicas (exactly, quorum) that are all in sync get a
// move. A queue that has a move in `scheduled` counts as if that were complete. All moves
// together fit on their disks, without counting on the space that they free.
RebalancePlan plan_rebalance(std::span<const std::shared_ptr<const QueueRecord>> queues,
                             std::span<const PlacementNode> nodes, const MoveSchedule& scheduled,
                             bool masters_only, const PlacementLedger& ledger = {});

}  // namespace ringtail::cluster::metadata
