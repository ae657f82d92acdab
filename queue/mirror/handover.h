// Moves a mirrored queue's messages, side tables and store between a mirror's Contents and a
// master's classic queue.
#pragma once

#include <cstdint>
#include <vector>

#include "queue/classic/queue_process.h"
#include "queue/mirror/contents.h"

namespace ringtail::queue {

// On promotion, before anything else happens to `process`. Messages up to `delivered` may have been
// delivered before. `runs`: those that are dead letters in transit.
void move_to_master(Contents& contents, QueueProcess& process, std::uint64_t delivered,
                    const std::vector<OutboxRun>& runs);

// On demotion; `process` is to be destroyed next. Unacknowledged messages become ready, and their
// channels are not told. `purged_up_to`: by a purge that the ring may not keep. False: the files
// are damaged.
bool move_to_mirror(QueueProcess& process, Contents& contents, std::uint64_t purged_up_to);

}  // namespace ringtail::queue
