// The nodes of the cluster as one request sees them: read once from the metadata and the links of a
// shard, then looked at without asking again. Owned by a route, on its thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/http/call.h"
#include "broker/message/json_table.h"
#include "broker/queue_client/peers.h"
#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker::http {

struct ClusterNode {
  runtime::NodeId id;
  std::string name;
  bool own = false;      // the one that was asked
  bool running = false;  // its life goes on, and letters from here reach it
  bool drained = false;
  bool unreached = false;  // from here, for some time, and nobody has declared it down
  Shortage shortage = {};  // of another one
  bool witness = false;
  bool decommissioning = false;
  std::string zone = {};
};

class ClusterNodes {
 public:
  // After a failed trip to the shard there is only this node.
  explicit ClusterNodes(Call& call);

  const ClusterNode& own() const;
  // By name; this node is always among them.
  const std::vector<ClusterNode>& all() const { return nodes_; }
  bool alone() const { return nodes_.size() == 1; }
  // All but witnesses, by name, without their load. The result borrows from this object.
  std::vector<cluster::metadata::PlacementNode> data_nodes() const;
  // Null when there is none.
  const ClusterNode* find(runtime::NodeId id) const;
  const ClusterNode* named(std::string_view name) const;  // or by its alias (node_alias.h)

 private:
  std::vector<ClusterNode> nodes_;
};

// Refuses a planned change of master if `target` (null: any node) cannot reach a node that is up.
// That node's clients would lose the queue, and their deliveries would be repeated.
std::optional<Response> refuse_move_in_partition(Call& call, const ClusterNodes& nodes,
                                                 const ClusterNode* target);

}  // namespace ringtail::broker::http
