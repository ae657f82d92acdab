// What a classic queue takes of its node's disk and memory.
#pragma once

#include "queue/classic/queue_parts.h"
#include "queue/common/queue_actor.h"

namespace ringtail::queue {

inline ReplicaUsage usage_of_parts(const QueueParts& parts) {
  constexpr std::uint64_t kDueIndexEntryBytes = 12;
  const QueueCore& core = parts.core;
  ReplicaUsage usage{.pinned_bytes = core.tables.bytes()};
  if (const store::QueueStore* files = parts.backing.store())
    usage.disk_bytes = files->disk_bytes();
  if (core.state.by_time()) usage.pinned_bytes += core.state.ready() * kDueIndexEntryBytes;
  if (const Deduplicator* keys = parts.admission.deduplicator()) {
    usage.pinned_bytes += keys->index_bytes();
    usage.pinned_is_bounded = keys->is_window_full();
  }
  return usage;
}

// See QueueActor::release_disk().
inline void release_disk_of_parts(const QueueParts& parts) {
  store::QueueStore* const files = parts.backing.store();
  if (files != nullptr && !parts.core.held && !parts.core.going) files->release_disk();
}

}  // namespace ringtail::queue
