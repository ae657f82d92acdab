// GM18. Measures how long a member has kept its master waiting without a reason. Does no I/O.
#pragma once

#include <algorithm>
#include <cstdint>

namespace ringtail::gm {

class SilenceClock {
 public:
  explicit SilenceClock(std::uint64_t now_ms) : now_ms_(now_ms) {}

  // A waiting master calls this several times a second. After a longer gap, the master itself has
  // paused, and may not have sent its requests or read their answers yet.
  void advance(std::uint64_t now_ms) {
    if (now_ms > now_ms_ + kPauseMs) resumed_ms_ = now_ms;
    now_ms_ = now_ms;
  }

  // Whether a member that has owed an answer since `since_ms` has been silent for `limit_ms`. The
  // time until `excused_ms` does not count.
  bool has_expired(std::uint64_t since_ms, std::uint64_t excused_ms, std::uint64_t limit_ms) const {
    const std::uint64_t from_ms =
        std::clamp(std::max(excused_ms, resumed_ms_), since_ms, since_ms + kExcusedMaxMs);
    return now_ms_ >= from_ms + limit_ms;
  }

 private:
  static constexpr std::uint64_t kPauseMs = 1000;
  // One replica may be stuck on a node that otherwise works.
  static constexpr std::uint64_t kExcusedMaxMs = 55'000;

  std::uint64_t now_ms_;
  std::uint64_t resumed_ms_ = 0;
};

}  // namespace ringtail::gm
