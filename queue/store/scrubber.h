// Looks for latent damage in the background: reads the segments and indexes of a shard's queues in
// turn, at a limited rate. What it finds is handled by the queue's store.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/runtime/status.h"
#include "broker/runtime/timer.h"

namespace ringtail::queue::store {

class SegmentCheck;
class StoreShard;

// Totals since the node started.
struct ScrubStatistics {
  std::uint64_t passes = 0;
  std::uint64_t bytes = 0;
};

// Owned by its StoreShard.
class Scrubber {
 public:
  explicit Scrubber(StoreShard& stores);
  ~Scrubber();
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  void store_ends(std::uint64_t id);
  // What the scrub of the streams has read.
  void count(std::uint64_t bytes) { statistics_.bytes += bytes; }
  const ScrubStatistics& statistics() const { return statistics_; }

 private:
  void step();
  void checked(const runtime::Status& status, std::uint64_t bytes);

  StoreShard& stores_;
  std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t current_ = 0;  // the store that is being checked, or was last
  std::unique_ptr<SegmentCheck> check_;
  ScrubStatistics statistics_;
};

}  // namespace ringtail::queue::store
