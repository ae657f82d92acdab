// The wording of a lack of disk space, for logs and for the HTTP API.
#pragma once

#include <span>
#include <string>

#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/placement/placement_ledger.h"

namespace ringtail::cluster::metadata {

// "a new replica needs 40.0 MB; rabbit@b has room for 12.5 MB ...". Names those of `nodes` that are
// up and have too little.
std::string describe_room(const PlacementLedger& ledger, const QueueRecord& queue,
                          std::span<const PlacementNode> nodes);

}  // namespace ringtail::cluster::metadata
