// A queue's figures, and how they enter its answer to Inspect.
#pragma once

#include <cstdint>

#include "queue/common/letters.h"
#include "queue/common/message_counts.h"

namespace ringtail::queue {

// What a queue tells of itself, for listings; totals count from the queue's beginning.
struct QueueStats {
  std::uint64_t messages_ready = 0;
  std::uint64_t messages_unacknowledged = 0;
  std::uint64_t message_bytes_ready = 0;
  std::uint64_t message_bytes_unacknowledged = 0;
  std::uint64_t messages_persistent = 0;  // ready or not; none where the queue is not durable
  std::uint64_t message_bytes_persistent = 0;
  QueueCounts counts;
  QueueRates rates{};
  std::uint32_t consumers = 0;
  std::uint64_t idle_ms = 0;  // since the last message or request for one; 0: in use
  // Of a mirrored queue: how many of them copies that join have by now (MasterRing).
  std::uint64_t messages_synced = 0;
  std::uint64_t messages_under_way = 0;  // the same
  std::uint64_t messages_paged_out = 0;  // of the ready ones
  // The earliest timestamp property of the next ready message, if that is in memory, and of each
  // channel's oldest delivery; 0: none has one.
  std::uint64_t head_timestamp = 0;
  // Dead letters that not all targets have yet. They count as neither ready nor unacknowledged.
  std::uint64_t messages_dlx = 0;
  std::uint64_t message_bytes_dlx = 0;
  FeatureStats features = {};
};

inline void put_stats(const QueueStats& stats, Inspected& reply) {
  reply.messages_ready = stats.messages_ready;
  reply.messages_unacknowledged = stats.messages_unacknowledged;
  reply.message_bytes_ready = stats.message_bytes_ready;
  reply.message_bytes_unacknowledged = stats.message_bytes_unacknowledged;
  reply.messages_persistent = stats.messages_persistent;
  reply.message_bytes_persistent = stats.message_bytes_persistent;
  reply.consumers = stats.consumers;
  reply.counts = stats.counts;
  reply.rates = stats.rates;
  reply.idle_ms = stats.idle_ms;
  reply.messages_synced = stats.messages_synced;
  reply.messages_paged_out = stats.messages_paged_out;
  reply.head_timestamp = stats.head_timestamp;
  reply.messages_dlx = stats.messages_dlx;
  reply.message_bytes_dlx = stats.message_bytes_dlx;
  reply.features = stats.features;
}

}  // namespace ringtail::queue
