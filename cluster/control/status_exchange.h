// Sends the state of this node's disk, Raft log and clock to the other nodes, and keeps theirs.
#pragma once

#include <cstdint>
#include <string_view>

#include "cluster/clock_skew.h"
#include "cluster/control/local_node.h"
#include "cluster/control/member_links.h"
#include "cluster/peer_statuses.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class StatusExchange {
 public:
  StatusExchange(const LocalNode& self, MemberLinks& links) : self_(self), links_(links) {}

  const PeerStatuses& peers() const { return statuses_; }

  // Forgets the nodes that have fallen silent.
  void expire(std::uint64_t now);
  // Sends once per interval, and whenever `disk_responds` changes.
  void send_if_due(std::uint64_t now, bool disk_responds, bool restores_log);
  void send_soon() { next_status_ms_ = 0; }
  void received(runtime::NodeId from, std::string_view header);

 private:
  const LocalNode& self_;
  MemberLinks& links_;
  PeerStatuses statuses_;
  ClockSkew clock_skew_;
  std::uint64_t next_status_ms_ = 0;
  bool sent_disk_responds_ = true;
};

}  // namespace ringtail::cluster
