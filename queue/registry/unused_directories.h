// The directories of replicas that were dropped, or whose queues were deleted, while this node was
// down (docs/operate/queue-recovery.md).
#pragma once

#include <functional>

#include "cluster/metadata/view.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue {

using NeedsDirectory = std::function<bool(const cluster::metadata::QueueRecord&)>;

// Call it during a start, before any queue is restored and after MissedDeletions has claimed its
// directories. Those that the metadata cannot account for go to set_aside/ instead. Blocks.
void remove_unused_directories(store::StoreShard& stores, const cluster::metadata::View& view,
                               const NeedsDirectory& needs_directory);

}  // namespace ringtail::queue
