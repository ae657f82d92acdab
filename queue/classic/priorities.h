// How the priority of a message decides its place in a queue.
#pragma once

#include <algorithm>
#include <cstdint>

#include "cluster/metadata/records.h"
#include "queue/classic/queue_state.h"
#include "queue/common/message.h"

namespace ringtail::queue {

// From 0, which is delivered last, to `options.max_priority`.
inline std::uint8_t priority_level(const cluster::metadata::QueueOptions& options,
                                   const Message& message) {
  constexpr std::uint8_t kHighestNormalPriority = 4;
  if (!message.traits().has_priority) return 0;
  const std::uint8_t priority = message.traits().priority;
  if (priority <= kHighestNormalPriority && type_info(options.type).has_two_priorities) return 0;
  return std::min(priority, options.max_priority);
}

inline Ordering ordering_of(const cluster::metadata::QueueRecord& record) {
  if (record.delays) return Ordering::kByTime;
  return record.type().has_two_priorities ? Ordering::kWeighted : Ordering::kStrict;
}

}  // namespace ringtail::queue
