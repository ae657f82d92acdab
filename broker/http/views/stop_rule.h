// The rule that says whether a node may stop now. Pure functions of the metadata.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/metadata/records.h"

namespace ringtail::broker::http {

struct StopNode {
  enum class State : std::uint8_t {
    kServing,
    kLeaving,  // drained or shutting down: it may stop at any moment
    kStopped,  // gracefully, so that it does not count for the cluster's majority
    kLost,     // down or unreachable
  };
  runtime::NodeId id;
  std::string name;
  State state = State::kServing;
  bool witness = false;
};

struct StopObstacle {
  enum class Kind : std::uint8_t {
    kNoLease,
    kClusterMajority,
    kLastReplica,
    kQueueMajority,
    kMinInSync,
    kElection,
    kCatchUp,
  };
  Kind kind = Kind::kNoLease;
  // False: the obstacle remains when all nodes serve and all replicas are in sync.
  bool waiting_helps = true;
  std::string problem;  // for a queue, the words that follow its name
  std::string advice;

  const char* name() const;
};

class StopRule {
 public:
  // `own` is the node that is to stop. Without a lease, its metadata may be out of date.
  StopRule(StopNode own, std::vector<StopNode> others, bool holds_lease);

  // No other node could ever take over, so nothing is an obstacle.
  bool is_only_data_node() const;
  std::optional<StopObstacle> stale_knowledge() const;
  std::optional<StopObstacle> cluster_obstacle() const;
  std::optional<StopObstacle> queue_obstacle(const cluster::metadata::QueueRecord& queue) const;
  // The queue is unavailable while the node is away. That is no obstacle.
  bool is_unmirrored_here(const cluster::metadata::QueueRecord& queue) const;

 private:
  struct OtherReplicas;

  OtherReplicas other_replicas(const cluster::metadata::QueueView& view) const;
  std::size_t data_nodes() const;
  std::size_t most_other_replicas(const cluster::metadata::QueueRecord& queue) const;
  StopObstacle shortage(const cluster::metadata::QueueRecord& queue, const OtherReplicas& replicas,
                        std::size_t needed) const;
  std::string advice_on_nodes() const;

  StopNode own_;
  std::vector<StopNode> others_;
  bool holds_lease_;
};

}  // namespace ringtail::broker::http
