// Times of a shard's monotonic clock as milliseconds since 1970, and back: for what is written to a
// disk or sent to another node.
//
// Order is kept: equal times stay equal, and earlier ones earlier, until somebody sets the wall
// clock. Two clocks that are read in whole milliseconds differ now by n and now by n + 1, and by
// more when the thread stood still between them; so their distance is remembered, not taken anew.
//
// On the clock's thread. Wrong by 2 ms at most; what would lie before a clock's beginning is 0.
#pragma once

#include <cstdint>

#include "broker/runtime/clock.h"

namespace ringtail::runtime {

class WallTime {
 public:
  explicit WallTime(const Clock& clock) : clock_(clock), ahead_ms_(measure()) {}

  std::uint64_t wall_of(std::uint64_t monotonic_ms) const;
  std::uint64_t monotonic_of(std::uint64_t wall_ms) const;

 private:
  std::int64_t exact_ms() const;
  std::int64_t measure() const;
  std::int64_t ahead_ms() const;

  const Clock& clock_;
  mutable std::int64_t ahead_ms_;  // the wall clock, of the other
};

}  // namespace ringtail::runtime
