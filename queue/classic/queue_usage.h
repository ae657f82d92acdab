// What a classic queue takes of its node's disk and memory.
#pragma once

#include "queue/classic/queue_parts.h"
#include "queue/common/queue_actor.h"

namespace ringtail::queue {

ReplicaUsage usage_of_parts(const QueueParts& parts);
// See QueueActor::release_disk().
void release_disk_of_parts(const QueueParts& parts);

}  // namespace ringtail::queue
