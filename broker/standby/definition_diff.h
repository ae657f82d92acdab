// The metadata commands that make a standby's definitions like the primary's.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "cluster/metadata/saved_state.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::standby {

struct DefinitionDiff {
  std::vector<cluster::metadata::Command> commands;  // in the order in which they must be applied
  std::vector<std::string> not_covered;              // sentences for operators
};

// The primary's covered_definitions(). kInvalid: they are not all of that vhost.
runtime::Result<cluster::metadata::SavedState> decode_definitions(std::string_view bytes,
                                                                  const std::string& vhost);

// Queues hold messages, so only those in `delete_queues` are deleted. Until then, such a queue
// keeps the primary's queue of the same name out. `prune` deletes all else that the primary lacks.
DefinitionDiff diff_definitions(const cluster::metadata::Store& view,
                                const cluster::metadata::SavedState& primary, bool prune,
                                const std::set<std::uint64_t>& delete_queues);

}  // namespace ringtail::broker::standby
