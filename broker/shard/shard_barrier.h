// Waits until all shards of the node have handled the letters that this shard has sent them so far.
// Letters between two shards stay in order, so a reply to one more letter proves that.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "broker/runtime/shard.h"

namespace ringtail::broker {

// One for each BrokerShard, on its thread.
class ShardBarrier {
 public:
  ShardBarrier(runtime::Shard& shard, std::uint16_t shards) : shard_(shard), shards_(shards) {}

  // `done` runs later, on this shard. Several waits may overlap.
  void wait(std::function<void()> done);
  // Takes kBarrier and kBarrierPassed.
  void handle(runtime::Letter& letter);

 private:
  struct Wait {
    std::uint16_t missing_replies = 0;
    std::function<void()> done;
  };

  runtime::Shard& shard_;
  const std::uint16_t shards_;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, Wait> waits_;
};

}  // namespace ringtail::broker
