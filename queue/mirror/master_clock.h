// Translates expiry times from the master's wall clock to a mirror's. The master sends its clock
// with them, and the mirror compares that with the time of their arrival. Pure.
//
// Time in transit looks like a master whose clock is behind, so it can only delay an expiry. The
// offset changes only when it is wrong by more than kToleranceMs. That keeps expiry times in their
// order, and exact where the clocks agree.
#pragma once

#include <algorithm>
#include <cstdint>

#include "queue/common/message.h"

namespace ringtail::queue {

class MasterClock {
 public:
  static constexpr std::uint64_t kToleranceMs = 250;

  // What the master sent at `sent_ms` of its clock arrived at `arrived_ms` of this node's.
  // `sent_ms` 0: it came from or through a node that sends no clock, so the last offset stays.
  void observe(std::uint64_t epoch, std::uint64_t sent_ms, std::uint64_t arrived_ms) {
    if (epoch != epoch_) offset_ms_ = 0;
    epoch_ = epoch;
    if (sent_ms == 0) return;
    std::uint64_t local_ms = to_local(sent_ms);
    if (local_ms + kToleranceMs < arrived_ms || local_ms > arrived_ms + kToleranceMs) {
      local_ms = std::clamp(last_ms_, arrived_ms, arrived_ms + kToleranceMs);
      offset_ms_ = local_ms - sent_ms;
    }
    last_ms_ = local_ms;
  }
  std::uint64_t to_local(std::uint64_t master_ms) const {
    if (master_ms == kNoExpiration) return kNoExpiration;
    const std::uint64_t local_ms = master_ms + offset_ms_;
    const bool before_1970 = static_cast<std::int64_t>(local_ms) < 0 && local_ms > master_ms;
    return before_1970 ? 0 : local_ms;
  }

 private:
  std::uint64_t epoch_ = 0;
  std::uint64_t offset_ms_ = 0;  // modulo 2^64
  std::uint64_t last_ms_ = 0;    // the last `sent_ms`, translated
};

}  // namespace ringtail::queue
