#include "tests/sim/mirror_life.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::sim {

using cluster::metadata::Command;
using cluster::metadata::MirrorMode;
using cluster::metadata::NodeUse;
using cluster::metadata::QueueMember;
using cluster::metadata::QueueRecord;

void MirrorLife::observe(BrokerNode& node) {
  for (std::size_t at = 0; at < node.shards(); ++at) {
    // To observe a replica changes nothing of it.
    auto& replica = const_cast<cluster::metadata::Store&>(node.shard(at).view());
    node.run_on_shard(at, [&] { replica.add_observer(*this); });
  }
}

// A copy whose node has begun another life leads as what it was only if nobody who lived had a
// whole one. Replicas come later, some of them from the beginning of the log.
void MirrorLife::look(const QueueRecord& record) {
  if (record.view == nullptr) {
    if (mirrored_.erase(record.qid) > 0) ledger_.lost_mirrors(record.name);
    return;
  }
  mirrored_.insert(record.qid);
  for (const QueueMember& member : record.view->members) {
    if (!member.in_sync || member.ended) continue;
    const Copy copy{record.qid, member.node, member.joined};
    std::uint64_t& life = lives_.try_emplace(copy, member.life).first->second;
    if (member.life <= life) continue;
    life = member.life;
    ledger_.led_from_disk(record.name);
    ++led_from_disk_;
  }
}

void MirrorLife::propose(BrokerCluster& cluster, Command command) {
  const auto number = static_cast<std::uint32_t>(cluster.world.rng().between(1, cluster.size()));
  if (!cluster.serves(number)) return;
  BrokerNode& node = *cluster.node(number);
  node.run_on_shard(0, [&] { node.shard(0).propose(std::move(command), [](const auto&) {}); });
}

cluster::metadata::PutPolicy MirrorLife::random_policy(BrokerCluster& cluster) {
  runtime::SimRng& rng = cluster.world.rng();
  cluster::metadata::PolicyRecord record{.vhost = "/", .name = "ha", .pattern = "^[aq]"};
  switch (rng.below(3)) {
    case 0:
      record.definition["ha-mode"] = "all";
      break;
    case 1:
      record.definition["ha-mode"] = "exactly";
      record.definition["ha-params"] = static_cast<std::int64_t>(rng.between(1, 3));
      break;
    default: {
      std::vector<std::string> names;
      const auto first = static_cast<std::uint32_t>(rng.between(1, cluster.size()));
      names.push_back(BrokerCluster::name_of(first));
      if (cluster.size() > 1) names.push_back(BrokerCluster::name_of(first % cluster.size() + 1));
      record.definition["ha-mode"] = "nodes";
      record.definition["ha-params"] = std::move(names);
    }
  }
  return {std::move(record)};
}

void MirrorLife::harm(BrokerCluster& cluster) {
  runtime::SimRng& rng = cluster.world.rng();
  const auto number = static_cast<std::uint32_t>(rng.between(1, cluster.size()));
  const std::uint64_t dice = rng.below(8);
  if (dice < 3) return propose(cluster, random_policy(cluster));
  if (dice == 3) return propose(cluster, cluster::metadata::DeletePolicy{"/", "ha"});
  if (!cluster.serves(number)) return;
  const auto& view = cluster.node(number)->shard(0).view();
  if (dice == 4) {
    const auto node = view.node(cluster.node(number)->id());
    if (node != nullptr) {
      propose(cluster, cluster::metadata::UseNode{node->id, node->life, NodeUse::kDrained});
    }
    return;
  }
  const auto record = view.queue("/", "q" + std::to_string(rng.below(8)));
  if (record == nullptr) return;
  propose(cluster, cluster::metadata::TransferQueue{record->vhost, record->name, record->qid,
                                                    cluster.node(number)->id()});
}

void MirrorLife::relocate(BrokerCluster& cluster) {
  runtime::SimRng& rng = cluster.world.rng();
  const auto number = static_cast<std::uint32_t>(rng.between(1, cluster.size()));
  if (!cluster.serves(number)) return;
  const auto& view = cluster.node(number)->shard(0).view();
  const auto node = view.node(cluster.node(number)->id());
  if (node == nullptr) return;
  if (rng.chance(0.5)) {
    return propose(cluster,
                   cluster::metadata::DecommissionNode{node->id, 2, node->decommissioning});
  }
  cluster::metadata::MoveReplicas command{{}, 2, rng.chance(0.2)};
  view.for_each_queue([&](const std::shared_ptr<const QueueRecord>& record) {
    std::vector<runtime::NodeId> nodes = holders_of(*record);
    nodes[rng.below(nodes.size())] = node->id;
    command.moves.push_back({record->vhost, record->name, record->qid, std::move(nodes)});
  });
  propose(cluster, std::move(command));
}

void MirrorLife::heal(BrokerCluster& cluster) {
  for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
    if (!cluster.serves(number)) continue;
    const auto node = cluster.node(number)->shard(0).view().node(cluster.node(number)->id());
    if (node != nullptr && node->decommissioning) {
      propose(cluster, cluster::metadata::DecommissionNode{node->id, 0, true});
    }
    if (node == nullptr || !node->up || node->use != NodeUse::kDrained) continue;
    propose(cluster, cluster::metadata::UseNode{node->id, node->life, NodeUse::kOpen});
  }
}

std::string MirrorLife::why_not_whole(BrokerCluster& cluster) {
  std::string why;
  const auto& view = cluster.node(1)->shard(0).view();
  view.for_each_node([&](const auto& node) {
    if (node->use != NodeUse::kOpen) why = node->name + " is not open";
    if (node->decommissioning) why = node->name + " is being decommissioned";
  });
  if (!view.moves().all().empty()) why = view.moves().all().front().name + " is moving";
  view.for_each_queue([&](const std::shared_ptr<const QueueRecord>& record) {
    const auto wish = cluster::metadata::wanted_mirrors(record->options, record->policy.get());
    std::size_t wanted = 1;
    if (wish && !record->exclusive()) {
      wanted = wish->mode == MirrorMode::kAll ? cluster.size()
               : wish->mode == MirrorMode::kExactly
                   ? std::min<std::size_t>(wish->count, cluster.size())
                   : wish->nodes.size();
    }
    const std::size_t has = record->view == nullptr ? 1 : record->view->members.size();
    if (has != wanted) {
      why = record->name + " has " + std::to_string(has) + " copies, not " + std::to_string(wanted);
    }
    if (record->view == nullptr) return;
    if (!record->view->led()) why = record->name + " is not led";
    for (const QueueMember& member : record->view->members) {
      if (!member.in_sync) why = record->name + " has a copy that joins";
    }
  });
  return why;
}

}  // namespace ringtail::sim
