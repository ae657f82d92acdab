// Where the copies of a mirrored queue are to be: from what is to what was asked for, one small
// step at a time, and never a step by which a member in sync goes before those that are to stay in
// its place are in sync.
//
// Pure functions of the metadata: every replica decides alike (view_rules.cc takes the steps).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// A node of the cluster as placement sees it.
struct PlacementNode {
  NodeId id;
  std::string_view name;
  bool up = false;
  std::size_t copies = 0;   // queues and copies of queues that it has
  std::size_t masters = 0;  // queues of which it is the home
  // It is given nothing, and what it leads goes to others; a copy that it has stays.
  bool closed = false;
  // It is being decommissioned: it leads nothing that another node can, and gets a replica only if
  // the queue would otherwise have too few.
  bool leaving = false;
  std::string_view zone = {};  // empty: it shares a zone with no other node
  Life life = 0;

  // --- for one queue; set by PlacementLedger::annotated() ---
  bool full = false;  // a new replica would not fit on its disk
  // It has the files of a replica that was in sync, and is up or within its grace period.
  bool keeps_place = false;
};

// The result borrows from `record`.
PlacementNode placement_node(const NodeRecord& record, std::size_t copies, std::size_t masters);

// Null when there is none.
const PlacementNode* find_node(std::span<const PlacementNode> nodes, NodeId id);

// How many of `ids`, other than the node itself, are in the node's zone.
std::size_t zone_sharers(const PlacementNode& node, std::span<const NodeId> ids,
                         std::span<const PlacementNode> nodes);

// The mirroring that applies to the queue; none: it is not to be mirrored. With MirrorMode::kAll,
// `count` is the number of replicas that a publish needs.
std::optional<Mirrors> wish_of(const QueueRecord& record);

// `first`, followed by the best other nodes until there are `count` or no more are in service:
// nodes that stay, then those in the zones with the fewest replicas, then those of `former`, then
// those with the fewest replicas of any queue.
std::vector<NodeId> filled_up(std::vector<NodeId> first, std::size_t count,
                              std::span<const PlacementNode> nodes,
                              std::span<const NodeId> former = {});

enum class PlacementStepKind : std::uint8_t {
  kNone,      // nothing is to be done, or nothing can be for now
  kJoin,      // the node gets a copy
  kLeave,     // the node's member goes
  kLead,      // the node's member, which is in sync, becomes the master
  kUnmirror,  // the only member is a queue without mirrors again
};

struct PlacementStep {
  PlacementStepKind kind = PlacementStepKind::kNone;
  NodeId node = {};
  friend bool operator==(const PlacementStep&, const PlacementStep&) = default;
};

// The next step for a queue with this view. `wish` none: it is not to be mirrored. `nodes`: all of
// the cluster, by name. `former`: nodes whose members have just been taken out because their life
// ended; where several nodes would do they come first. Nothing is done to a queue that nobody leads
// for certain: kNone.
PlacementStep next_step(const std::optional<Mirrors>& wish, const QueueView& view,
                        std::span<const PlacementNode> nodes, std::span<const NodeId> former = {});

// The next step of a move after which `targets` hold the queue and the first of them leads.
PlacementStep next_step_to(const std::vector<NodeId>& targets, const QueueView& view,
                           std::span<const PlacementNode> nodes);

// Beside which nodes a new queue of that home has copies from the first, by name.
std::vector<NodeId> first_mirrors(const Mirrors& wish, NodeId home,
                                  std::span<const PlacementNode> nodes);

}  // namespace ringtail::cluster::metadata
