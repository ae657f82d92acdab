// Chooses the node that runs each shovel and each federation upstream. Deterministic, so every
// replica of the store makes the same choice.
#pragma once

#include <vector>

#include "cluster/metadata/access_records.h"

namespace ringtail::cluster::metadata {

// Whether the command can start a link or change the set of nodes that may own one.
bool affects_link_owners(const Command& command);

// Gives each started link whose owner is not among `candidates` to the candidate with the fewest
// links, the first of them on a tie. Other links keep their owners. True: a record changed.
bool assign_link_owners(RecordMap<Triple, ParameterRecord>& parameters,
                        const std::vector<NodeId>& candidates);

}  // namespace ringtail::cluster::metadata
