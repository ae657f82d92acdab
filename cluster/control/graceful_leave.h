// Takes a stopping node out of its cluster in three steps: another node becomes the leader, the log
// records the stop, and the node loses its vote unless CL14 lets it keep the vote.
#pragma once

#include <cstdint>
#include <functional>

#include "cluster/control/lease_keeper.h"
#include "cluster/control/local_node.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class GracefulLeave {
 public:
  GracefulLeave(const LocalNode& self, LeaseKeeper& leases) : self_(self), leases_(leases) {}

  // `done` runs once: after the last step, after kLeaveTimeoutMs, or in finish().
  void start(std::function<void()> done);
  // Takes the next step. Does nothing unless the node is leaving.
  void tick();
  // Skips the remaining steps.
  void finish();

 private:
  const LocalNode& self_;
  LeaseKeeper& leases_;
  std::function<void()> done_;
  std::uint64_t deadline_ms_ = 0;
  bool transferring_ = false;  // a transfer of leadership is under way
};

}  // namespace ringtail::cluster
