// Decides which queues a node holds. A pure function of sizes, limits and the previous decision.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/session/holds/hold_table.h"
#include "broker/shard/holds/node_usage.h"

namespace ringtail::broker {

// The default reserve is a tenth of the disk, up to this size.
inline constexpr std::uint64_t kDiskReserveMax = std::uint64_t{2} * 1024 * 1024 * 1024;

struct HoldLimits {
  runtime::NodeId node = {};
  std::map<std::string, std::uint64_t, std::less<>> vhosts = {};  // max-disk-bytes
  std::optional<std::uint64_t> free_bytes = {};                   // none: not measured
  std::uint64_t disk_free_limit = 0;
};

// Each cause has two stages: first the largest queues are held, the fewest that make up half of the
// usage, and then all that matter. A stage ends a little below where it began, which is why
// `previous`, the last result, is needed. A queue is listed once for each cause.
std::vector<Hold> decide_holds(const NodeUsage& usage, const HoldLimits& limits,
                               const std::vector<Hold>& previous);

// The free space from which the reserve holds no queue, whatever it held before. 0: no replica is
// large enough to be held.
std::uint64_t free_bytes_without_holds(const NodeUsage& usage, std::uint64_t disk_free_limit);

}  // namespace ringtail::broker
