// When this node saw the other nodes go down.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>

#include "broker/http/views/cluster_nodes.h"

namespace ringtail::broker::http {

// Owned by TrafficHistory, which calls observe() every second. Thread-safe.
class NodeOutages {
 public:
  // `nodes` are all members of the cluster.
  void observe(std::span<const ClusterNode> nodes, std::uint64_t now_ms);
  // None: the node runs, or was already down when this node started.
  std::optional<std::uint64_t> down_since_ms(runtime::NodeId node) const;

 private:
  mutable std::mutex mutex_;
  // The members that were ever seen running; without a time while they run.
  std::map<runtime::NodeId, std::optional<std::uint64_t>> down_since_ms_;
};

}  // namespace ringtail::broker::http
