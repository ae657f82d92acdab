// Collects the facts that explanation.h turns into sentences.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/explanation.h"
#include "broker/http/views/queue_rows.h"
#include "cluster/metadata/placement/placement_ledger.h"

namespace ringtail::broker::http {

// Owned by a route, on its thread.
class FactReader {
 public:
  explicit FactReader(Call& call);

  const ClusterNodes& nodes() const { return nodes_; }
  const std::vector<AlarmFacts>& alarms() const { return alarms_; }
  // Those of all nodes and vhosts.
  const std::vector<HoldFacts>& holds() const { return holds_; }
  std::vector<HoldFacts> holds_of(const cluster::metadata::QueueRecord& queue) const;
  // Whether declared() may show a problem. It is quick, and may run on a shard.
  bool may_lack_replicas(const cluster::metadata::QueueRecord& queue) const;
  // What the metadata says. It needs no trip to a shard, and has no alarms or holds.
  QueueFacts declared(const cluster::metadata::QueueRecord& queue) const;
  // All facts but the alarms and holds. Empty if this node does not serve the queue.
  std::optional<QueueFacts> served_here(const cluster::metadata::QueueRecord& queue);

 private:
  ReplicaFacts replicas_of(const cluster::metadata::QueueRecord& queue) const;

  Call& call_;
  const ClusterNodes nodes_;
  std::vector<AlarmFacts> alarms_;
  const std::vector<HoldFacts> holds_;
  cluster::metadata::PlacementLedger ledger_;
  std::set<runtime::NodeId> in_grace_;
  std::set<std::string> standby_vhosts_;
  bool cut_off_ = false;
  runtime::FeatureLevel level_ = runtime::kBaseLevel;
};

}  // namespace ringtail::broker::http
