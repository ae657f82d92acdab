// A quantity that each shard of a node counts for itself, and whose sum any shard may read.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "broker/runtime/ids.h"

namespace ringtail::runtime {

// Thread-safe. A sum is not exact while other shards change their parts.
class ShardTally {
 public:
  explicit ShardTally(std::size_t shards) : parts_(shards) {}

  std::size_t shards() const { return parts_.size(); }
  // Only on that shard.
  void set(ShardId shard, std::uint64_t value) {
    parts_[shard.value].value.store(value, std::memory_order_relaxed);
  }
  std::uint64_t sum() const {
    std::uint64_t total = 0;
    for (const Part& part : parts_) total += part.value.load(std::memory_order_relaxed);
    return total;
  }

 private:
  struct alignas(64) Part {
    std::atomic<std::uint64_t> value{0};
  };
  std::vector<Part> parts_;
};

}  // namespace ringtail::runtime
