// Asks the cluster to forget this node, which has stopped for good and is being reset.
#pragma once

#include <cstdint>

#include "broker/runtime/status.h"
#include "cluster/control/local_node.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class Retirement {
 public:
  // The time limit, kRetireTimeoutMs, starts here.
  explicit Retirement(const LocalNode& self);

  // The node replays its log up to `end` before it asks.
  void log_loaded(raft::Index end) { loaded_index_ = end; }
  // Fails if the time is up, or if the removal would lose messages.
  runtime::Status tick();

 private:
  const LocalNode& self_;
  const std::uint64_t deadline_ms_;
  std::uint64_t next_request_ms_ = 0;
  raft::Index loaded_index_ = 0;
};

}  // namespace ringtail::cluster
