// Runs the lease protocol of cluster/liveness.h (CL11 to CL13) over the control links. Every node
// renews its own lease. The leader also grants leases, declares nodes down, and announces how far
// all lease holders have applied the log.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "cluster/control/local_node.h"
#include "cluster/control/member_links.h"
#include "cluster/liveness.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class LeaseKeeper {
 public:
  LeaseKeeper(const LocalNode& self, const MemberLinks& links);

  // True while this node may act on its metadata.
  bool holds_lease() const { return lease_->valid(self_.now_ms()) && !renounced_; }
  // This node's incarnation has ended.
  void revoke() { lease_->revoke(); }
  // This node announces its stop: holds_lease() stays false from now on.
  void renounce() { renounced_ = true; }
  bool renounced() const { return renounced_; }

  // Makes the next tick send a heartbeat or start a round.
  void renew_soon() { next_heartbeat_ms_ = 0; }
  void ask_for_lease(std::uint64_t now);

  // Periodic work.
  void lead_tick(std::uint64_t now);
  void follow_tick(std::uint64_t now);
  void check_cut_off(std::uint64_t now);

  // Returns false if the answer is malformed or outdated.
  bool lease_answered(runtime::NodeId from, std::string_view header);
  // Handles the other messages of the protocol, and ignores unknown kinds.
  void received(runtime::NodeId from, ControlKind kind, std::string_view header);
  void leader_heard() { led_ms_ = self_.now_ms(); }
  void leader_changed(runtime::NodeId leader, std::uint64_t now);
  // All shards of this node have applied the log up to `index`.
  void applied_here(std::uint64_t index);
  void nodes_changed();
  void connected(runtime::NodeId node) { watch_.set_reached(node); }
  // The node refused a connection that was tried at `tried_ms`, so its process has ended.
  void connection_refused(runtime::NodeId node, std::uint64_t tried_ms);

 private:
  void declare_down(std::uint64_t now);
  void announce_applied();
  void heartbeat_received(runtime::NodeId from, std::string_view header);
  void round_received(runtime::NodeId from, std::string_view header);
  void round_acknowledged(runtime::NodeId from, std::string_view header);
  void applied_received(runtime::NodeId from, std::string_view header);
  void applied_everywhere_received(std::string_view header);
  std::uint64_t led_before_ms();

  const LocalNode& self_;
  const MemberLinks& links_;
  Lease own_lease_;  // used if the options name no lease
  Lease* const lease_;
  bool renounced_ = false;
  bool cut_off_ = false;
  std::uint64_t leaseless_since_ms_ = 0;  // 0: the node holds a lease
  std::uint64_t next_heartbeat_ms_ = 0;
  std::uint64_t applied_here_ = 0;

  runtime::NodeId former_leader_;  // the last known leader, which may be this node
  std::uint64_t led_ms_;           // when this node last led or heard from a leader
  std::uint64_t led_before_ms_;    // the same for the terms before led_term_
  raft::Term led_term_ = 0;

  // Used while this node leads.
  LeaderWatch watch_;
  std::uint64_t announced_index_ = 0;
  std::map<runtime::NodeId, metadata::Life> declaring_;  // NodeDown is proposed for these
};

}  // namespace ringtail::cluster
