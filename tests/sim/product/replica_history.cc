#include "tests/sim/product/replica_history.h"

#include <algorithm>
#include <utility>

namespace ringtail::sim::product {

void ReplicaHistory::placed(const std::string& queue, std::set<std::uint32_t> in_sync,
                            std::size_t slack) {
  std::vector<Placement>& placements = placements_[queue];
  if (!placements.empty()) placements.back().until = clock_.now();
  placements.push_back({std::move(in_sync), slack});
}

bool ReplicaHistory::is_out_of_sync(const std::string& queue, std::uint32_t node) const {
  const auto found = placements_.find(queue);
  return found != placements_.end() && !found->second.back().in_sync.contains(node);
}

bool ReplicaHistory::may_have_lost_memory(const std::string& queue, Ms since,
                                          const std::set<std::uint32_t>& running) const {
  const auto has_survived = [&](std::uint32_t node) {
    return running.contains(node) && started_.at(node) <= since;
  };
  const auto found = placements_.find(queue);
  return found != placements_.end() &&
         std::ranges::any_of(found->second, [&](const Placement& one) {
           return one.until >= since &&
                  std::cmp_less_equal(std::ranges::count_if(one.in_sync, has_survived), one.slack);
         });
}

}  // namespace ringtail::sim::product
