// The bytes of definitions on a node, whose shards apply the same changes at different times.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "broker/runtime/ids.h"

namespace ringtail::broker {

// Thread-safe. An object moves from `proposed` to `applied`. set() and total() access the two in
// opposite orders, so a total may briefly count the object twice, but never misses it.
class DefinitionTally {
 public:
  explicit DefinitionTally(std::size_t shards) : parts_(shards) {}

  // Only on that shard. `applied`: all objects in its replica. `proposed`: those that it has
  // admitted and not yet applied.
  void set(runtime::ShardId shard, std::uint64_t applied, std::uint64_t proposed) {
    parts_[shard.value].applied = applied;
    parts_[shard.value].proposed = proposed;
  }

  std::uint64_t total() const {
    std::uint64_t proposed = 0;
    for (const Part& part : parts_) proposed += part.proposed;
    std::uint64_t applied = 0;
    for (const Part& part : parts_) applied = std::max(applied, part.applied.load());
    return applied + proposed;
  }

 private:
  struct alignas(64) Part {
    std::atomic<std::uint64_t> applied{0};
    std::atomic<std::uint64_t> proposed{0};
  };
  std::vector<Part> parts_;
};

}  // namespace ringtail::broker
