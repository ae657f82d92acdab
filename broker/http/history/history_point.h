// One sample of a node's totals, or of their sum over the cluster.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "queue/common/message_counts.h"

namespace ringtail::broker::http {

inline constexpr std::uint64_t kHistoryStepMs = 5000;

// The message events in their order, seven counters of churn, two of the journals, and the ready
// and unacknowledged messages. Nodes exchange them in this order (docs/internals/MANAGEMENT.md).
inline constexpr std::size_t kHistorySeries = queue::kChannelEvents + 11;

// What a node uses or has left. These are not summed over the cluster.
struct NodeGauges {
  std::uint64_t resident_bytes = 0;
  std::uint64_t counted_bytes = 0;
  std::uint64_t disk_free_bytes = 0;
  std::uint64_t descriptors = 0;
  std::uint64_t connections = 0;
};

struct HistoryPoint {
  std::uint64_t at_ms = 0;  // since 1970
  std::array<std::uint64_t, kHistorySeries> totals{};
  std::uint32_t nodes = 1;  // running in the cluster at that time, as this node saw it
  NodeGauges gauges = {};
};

}  // namespace ringtail::broker::http
