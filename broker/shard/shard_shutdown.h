// Closes the connections of all shards when the node stops.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/runtime/shard.h"
#include "broker/runtime/timer.h"

namespace ringtail::broker {

class ConnectionSet;

// One for each BrokerShard, on its thread.
class ShardShutdown {
 public:
  ShardShutdown(runtime::Shard& shard, std::uint16_t shards) : shard_(shard), shards_(shards) {}

  // On shard 0: sends kShutDown to all shards. `done` runs when each has reported back.
  void start(std::function<void()> done);
  void shard_reported();

  // On every shard: reports to shard 0 when `connections` is empty, or after kShutDownTimeoutMs.
  void wait_for(const ConnectionSet& connections);
  void report_if_done();

 private:
  void report();

  runtime::Shard& shard_;
  const std::uint16_t shards_;
  const ConnectionSet* connections_ = nullptr;
  std::unique_ptr<runtime::Timer> timer_;  // set while this shard waits
  std::function<void()> done_;
  std::uint16_t reports_ = 0;
};

}  // namespace ringtail::broker
