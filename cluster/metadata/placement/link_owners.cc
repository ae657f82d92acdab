#include "cluster/metadata/placement/link_owners.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <variant>

namespace ringtail::cluster::metadata {

bool affects_link_owners(const Command& command) {
  return std::holds_alternative<PutParameter>(command) ||
         std::holds_alternative<ChangeLink>(command) || std::holds_alternative<NodeUp>(command) ||
         std::holds_alternative<NodeDown>(command) || std::holds_alternative<UseNode>(command) ||
         std::holds_alternative<DecommissionNode>(command);
}

bool assign_link_owners(RecordMap<Triple, ParameterRecord>& parameters,
                        const std::vector<NodeId>& candidates) {
  std::vector<std::size_t> load(candidates.size());
  std::vector<ParameterRecord> unowned;
  parameters.for_each([&](const auto& record) {
    if (record->paused()) return;
    const auto owner = std::find(candidates.begin(), candidates.end(), record->owner);
    if (owner != candidates.end()) {
      ++load[static_cast<std::size_t>(owner - candidates.begin())];
    } else if (record->owner || !candidates.empty()) {
      unowned.push_back(*record);
    }
  });
  for (ParameterRecord& record : unowned) {
    record.owner.reset();
    const auto least = std::min_element(load.begin(), load.end());
    if (least != load.end()) {
      record.owner = candidates[static_cast<std::size_t>(least - load.begin())];
      ++*least;
    }
    const Triple key{record.component, record.vhost, record.name};
    parameters.put(key, std::move(record));
  }
  return !unowned.empty();
}

}  // namespace ringtail::cluster::metadata
