// Which replica moves are allowed, and where the replicas of a decommissioned node go. Pure
// functions of the metadata. `nodes` are all nodes except witnesses, by name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// The nodes that hold the queue, the master first.
std::vector<NodeId> holders_of(const QueueRecord& queue);

// Whether the queue can move to exactly these nodes, led by the first, without having fewer
// replicas than it wants.
bool may_move_to(const QueueRecord& queue, std::span<const NodeId> targets,
                 std::span<const PlacementNode> nodes);

enum class MoveObstacle : std::uint8_t {
  kNone,
  kExclusive,    // it lives and ends with its connection
  kNamedNodes,   // its policy or arguments name its nodes
  kDown,         // it has no master to copy from
  kTooFewNodes,  // the other nodes in service cannot hold as many replicas as it wants
  kNoRoom,       // they could, but for their disk space
};

struct Evacuation {
  MoveObstacle obstacle = MoveObstacle::kNone;
  std::size_t replicas = 0;          // how many the queue wants afterwards
  std::vector<NodeId> targets = {};  // empty if there is an obstacle
};

// How to move the queue off all leaving nodes.
Evacuation plan_evacuation(const QueueRecord& queue, std::span<const PlacementNode> nodes);

// Whether the queue would get a replica, or leave a decommissioned node, if no node were full.
bool waits_for_room(const QueueRecord& queue, std::span<const PlacementNode> nodes);

}  // namespace ringtail::cluster::metadata
