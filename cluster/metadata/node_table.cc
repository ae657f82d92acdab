#include "cluster/metadata/node_table.h"

#include <algorithm>
#include <numeric>

namespace ringtail::cluster::metadata {

std::size_t NodeEntry::copies() const {
  return std::accumulate(queues_of_shard.begin(), queues_of_shard.end(), std::size_t{0});
}

ShardId emptiest_shard(const NodeEntry& node) {
  const auto least = std::min_element(node.queues_of_shard.begin(), node.queues_of_shard.end());
  return ShardId{static_cast<std::uint16_t>(least - node.queues_of_shard.begin())};
}

std::size_t data_node_count(const NodeTable& nodes) {
  return static_cast<std::size_t>(std::count_if(
      nodes.begin(), nodes.end(), [](const auto& item) { return !item.second.record->witness; }));
}

std::vector<PlacementNode> placement_nodes(const NodeTable& nodes) {
  std::vector<PlacementNode> list;
  list.reserve(nodes.size());
  for (const auto& [id, entry] : nodes) {
    if (entry.record->witness) continue;
    list.push_back(placement_node(*entry.record, entry.copies(), entry.masters));
  }
  std::sort(list.begin(), list.end(),
            [](const PlacementNode& a, const PlacementNode& b) { return a.name < b.name; });
  return list;
}

}  // namespace ringtail::cluster::metadata
