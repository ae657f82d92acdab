// What every part of the control plane knows about its own node.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/runtime/shard.h"
#include "cluster/control/options.h"
#include "cluster/link/link_hub.h"
#include "cluster/membership.h"
#include "cluster/metadata/owner.h"
#include "cluster/raft/raft_node.h"

namespace ringtail::cluster {

// In the order in which a node passes through them.
enum class ControlPhase : std::uint8_t {
  kNew,
  kForming,
  kRestoring,
  kComing,
  kServing,
  kLeaving,
  kClosed
};

// The ControlPlane owns the state and alone changes it. The parts read it through references,
// because a call into Raft or the metadata can change it before that call returns.
struct LocalNode {
  runtime::NodeId id() const { return identity.node; }
  std::uint64_t now_ms() const { return shard.env().clock().boot_ms(); }
  ControlBus& bus() const { return hub.control(); }
  const metadata::Store& store() const { return owner.store(); }
  MemberAddress own_member() const {
    return {id(), options.name, {options.host, hub.listener().port()}};
  }
  std::vector<runtime::NodeId> voters() const {
    std::vector<runtime::NodeId> ids;
    for (const raft::Server& server : raft.members()) {
      if (server.role == raft::Role::kVoter) ids.push_back(server.id);
    }
    return ids;
  }

  runtime::Shard& shard;
  const ControlPlaneOptions& options;
  LinkHub& hub;
  metadata::Owner& owner;
  raft::RaftNode& raft;

  const Identity& identity;
  const ControlPhase& phase;
  const NodeLife& life;   // the current incarnation; 0: none
  const bool& withdrawn;  // CL19: the node takes no part in Raft and requests no lease
  const bool& failed;     // the node has to end
};

}  // namespace ringtail::cluster
