// Mirrored queues in a cluster of brokers under chance: what befalls them alone, and what must be
// true of their copies once all is healed.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>

#include "cluster/metadata/commands.h"
#include "cluster/metadata/view.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/message_ledger.h"

namespace ringtail::sim {

// Outlives the cluster's nodes: it observes their replicas from their start on.
class MirrorLife final : public cluster::metadata::Observer {
 public:
  explicit MirrorLife(MessageLedger& ledger) : ledger_(ledger) {}

  void observe(BrokerNode& node);
  // By chance: another policy, another master, a node that is drained.
  void harm(BrokerCluster& cluster);
  // At random: replicas move to a node, or its decommissioning starts or is cancelled.
  static void relocate(BrokerCluster& cluster);
  // All nodes may lead again. Asked again until why_not_whole() is content.
  void heal(BrokerCluster& cluster);
  // Each mirrored queue has the copies that are wanted, all in sync; empty: it is so.
  static std::string why_not_whole(BrokerCluster& cluster);
  // How often a queue was led by a copy that only a disk had kept.
  std::uint64_t led_from_disk() const { return led_from_disk_; }

  void queue_added(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override {
    look(*record);
  }
  void queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override {
    look(*record);
  }

 private:
  using Copy = std::tuple<runtime::Qid, runtime::NodeId, std::uint64_t>;

  void look(const cluster::metadata::QueueRecord& record);
  static void propose(BrokerCluster& cluster, cluster::metadata::Command command);
  static cluster::metadata::PutPolicy random_policy(BrokerCluster& cluster);

  MessageLedger& ledger_;
  std::set<runtime::Qid> mirrored_;
  // The last life of each copy that was in sync.
  std::map<Copy, std::uint64_t> lives_;
  std::uint64_t led_from_disk_ = 0;
};

}  // namespace ringtail::sim
