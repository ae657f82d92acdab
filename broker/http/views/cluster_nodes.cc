#include "broker/http/views/cluster_nodes.h"

#include <algorithm>
#include <utility>

#include "broker/http/node_alias.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::http {

using cluster::metadata::NodeRecord;
using cluster::metadata::NodeUse;
using runtime::NodeId;

ClusterNodes::ClusterNodes(Call& call) {
  // It answers, whatever the others say of it.
  ClusterNode own{{}, call.config().node_name, true, true};
  own.witness = call.config().cluster.witness;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    own.id = shard.shard().node();
    shard.view().for_each_node([&](const std::shared_ptr<const NodeRecord>& record) {
      if (record->id != own.id) {
        const bool running = record->up && shard.peers().is_up(record->id);
        nodes_.push_back({record->id, record->name, false, running, false,
                          shard.peers().is_unreached(record->id),
                          shard.peers().shortage_of(record->id)});
      }
      ClusterNode& node = record->id == own.id ? own : nodes_.back();
      node.drained = record->use == NodeUse::kDrained;
      node.witness = record->witness;
      node.decommissioning = record->decommissioning;
      node.zone = record->zone;
    });
  });
  nodes_.push_back(std::move(own));
  std::sort(nodes_.begin(), nodes_.end(),
            [](const ClusterNode& a, const ClusterNode& b) { return a.name < b.name; });
}

const ClusterNode& ClusterNodes::own() const {
  return *std::find_if(nodes_.begin(), nodes_.end(),
                       [](const ClusterNode& node) { return node.own; });
}

std::vector<cluster::metadata::PlacementNode> ClusterNodes::data_nodes() const {
  std::vector<cluster::metadata::PlacementNode> list;
  for (const ClusterNode& node : nodes_) {
    if (node.witness) continue;
    list.push_back(
        {node.id, node.name, node.running, 0, 0, node.drained, node.decommissioning, node.zone});
  }
  return list;
}

const ClusterNode* ClusterNodes::find(NodeId id) const {
  const auto found = std::find_if(nodes_.begin(), nodes_.end(),
                                  [id](const ClusterNode& node) { return node.id == id; });
  return found == nodes_.end() ? nullptr : &*found;
}

const ClusterNode* ClusterNodes::named(std::string_view name) const {
  const auto found = std::find_if(nodes_.begin(), nodes_.end(),
                                  [name](const ClusterNode& node) { return node.name == name; });
  if (found != nodes_.end()) return &*found;
  const std::string aliased = aliased_node_name(name);
  return aliased.empty() ? nullptr : named(aliased);
}

std::optional<Response> refuse_move_in_partition(Call& call, const ClusterNodes& nodes,
                                                 const ClusterNode* target) {
  const auto matters = [](const ClusterNode* node) { return node != nullptr && !node->witness; };
  const auto refusal = [](const std::string& one, const std::string& other) {
    return failure(503, "service_unavailable",
                   "node " + one + " cannot reach node " + other +
                       ", whose clients would lose their deliveries; try again when the link "
                       "between them works");
  };
  const ClusterNode& own = nodes.own();
  for (const ClusterNode& node : nodes.all()) {
    if (!node.unreached || !matters(&node) || !matters(&own)) continue;
    if (target == &node) return refusal(node.name, own.name);
    if (target == nullptr || target == &own) return refusal(own.name, node.name);
  }
  const std::string only = target != nullptr ? target->name : "";
  for (Call::Share& share : call.get_from_others("/api/nodes?columns=partitions", only)) {
    if (!share.json.is_object() || !matters(nodes.named(share.node))) continue;
    for (const Json& name : share.json["partitions"]) {
      if (name.is_string() && matters(nodes.named(name.get<std::string>())))
        return refusal(share.node, name.get<std::string>());
    }
  }
  return std::nullopt;
}

}  // namespace ringtail::broker::http
