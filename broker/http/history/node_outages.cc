#include "broker/http/history/node_outages.h"

#include <utility>

namespace ringtail::broker::http {

void NodeOutages::observe(std::span<const ClusterNode> nodes, std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  const auto before = std::exchange(down_since_ms_, {});
  for (const ClusterNode& node : nodes) {
    if (node.running) {
      down_since_ms_.emplace(node.id, std::nullopt);
    } else if (const auto seen = before.find(node.id); seen != before.end()) {
      down_since_ms_.emplace(node.id, seen->second.value_or(now_ms));
    }
  }
}

std::optional<std::uint64_t> NodeOutages::down_since_ms(runtime::NodeId node) const {
  const std::lock_guard lock(mutex_);
  const auto seen = down_since_ms_.find(node);
  return seen == down_since_ms_.end() ? std::nullopt : seen->second;
}

}  // namespace ringtail::broker::http
