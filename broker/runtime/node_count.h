// One shard's part of a number of bytes that has a limit for the whole node.
#pragma once

#include <cstdint>

#include "broker/runtime/shard_tally.h"

namespace ringtail::runtime {

// Used on its shard's thread.
class NodeCount {
 public:
  // `tally` outlives it. Null: the other shards are not counted.
  NodeCount(ShardTally* tally, ShardId shard) : tally_(tally), shard_(shard) {}

  void replace(std::uint64_t before, std::uint64_t after) {
    own_ = own_ - before + after;
    if (tally_ != nullptr) tally_->set(shard_, own_);
  }
  std::uint64_t total() const { return tally_ == nullptr ? own_ : tally_->sum(); }

 private:
  ShardTally* const tally_;
  const ShardId shard_;
  std::uint64_t own_ = 0;
};

}  // namespace ringtail::runtime
