// Watches the counted memory (runtime/memory_gauge.h) and tells every shard when it crosses the
// high watermark: above it publishers are blocked, consumers go on, and below it all goes on. Lives
// on shard 0.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>

#include "broker/runtime/letter.h"
#include "broker/runtime/timer.h"
#include "broker/shard/allocator_overhead.h"

namespace ringtail::broker {

class BrokerShard;

class MemoryMonitor {
 public:
  // `resident`: the process's resident memory that no file backs. Null: it is not known.
  MemoryMonitor(BrokerShard& broker_shard, std::uint16_t shards,
                std::function<std::uint64_t()> resident = nullptr);
  ~MemoryMonitor();

  // Compares once; the timer does it every kMemoryCheckMs, and less often when nothing moves.
  void check();
  // A shard has raised the alarm by itself.
  void raised_by(runtime::ShardId shard);
  // In the place of the configured watermark, in bytes, until the node stops. Looks at once.
  void set_limit(std::uint64_t limit, double fraction = 0);
  // The part of the memory that the limit was given as; 0: it was given as a size.
  double fraction() const { return fraction_; }

 private:
  BrokerShard& broker_shard_;
  const std::uint16_t shards_;
  std::uint64_t limit_;
  double fraction_;
  // Returns the counted memory without the overhead.
  std::uint64_t charge_overhead();
  void tell_shards(bool alarm);
  template <typename MakeLetter>
  void post_to_all(MakeLetter make_letter);
  // Gives memory back to the kernel when much was freed and it has been quiet since.
  // `overhead`: what the gauge has had beside `used` since the last check.
  void trim(std::uint64_t used, std::uint64_t overhead);
  void begin_trim();
  void trim_next();

  bool alarm_ = false;
  // Since the last trim. A start reads much, and counts none of it.
  std::uint64_t peak_ = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t last_used_ = 0;
  int quiet_checks_ = 0;
  bool trimming_ = false;
  int trims_left_ = 0;
  std::uint16_t next_to_trim_ = 0;
  std::unique_ptr<runtime::Timer> timer_;
  const std::function<std::uint64_t()> resident_;
  AllocatorOverhead overhead_;
};

}  // namespace ringtail::broker
