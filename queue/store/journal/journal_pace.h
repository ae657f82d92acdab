// When the writes of a journal rest. A disk that is metered, or shared by several nodes, stands
// still after too many syncs a second, and everybody waits for it. While it does, a rest between
// two writes lets more go with each. That helps whoever publishes at a rate of his own; clients
// that wait for each confirm before they go on lose by every rest, and are known by this: what
// comes in one comes at once.
//
// Part of the journal, on its thread. Times are of the monotonic clock.
#pragma once

#include <algorithm>
#include <cstdint>

namespace ringtail::queue::store {

class JournalPace {
 public:
  static constexpr std::uint64_t kRestMs = 2;  // from the beginning of one write to the next
  static constexpr std::uint64_t kRestingMs = 30'000;  // then it is tried without
  static constexpr std::uint64_t kInVainMs = 10'000;   // no rests for so long after some in vain

  // A write, its sync included, has ended now.
  void wrote(std::uint64_t now_ms, std::uint64_t took_us) {
    if (usual_us_ == 0) usual_us_ = took_us;
    const bool stalled = took_us >= kStallUs && took_us >= kStallTimes * usual_us_;
    // So that a disk that has become slow is the usual one soon.
    usual_us_ = (usual_us_ * 15 + std::min(took_us, 2 * usual_us_ + 1)) / 16;
    if (!stalled) return;
    if (now_ms < stalled_at_ms_ + kTogetherMs && now_ms >= none_until_ms_ && !rests_at(now_ms)) {
      until_ms_ = now_ms + kRestingMs;
      in_vain_ = 0;
    }
    stalled_at_ms_ = now_ms;
  }
  // The least time from the beginning of one write to the next; 0: none.
  std::uint64_t interval_ms(std::uint64_t now_ms) const { return rests_at(now_ms) ? kRestMs : 0; }
  // A write begins that has rested; the time from the first message that it waited with to the
  // last.
  void rested(std::uint64_t now_ms, std::uint64_t spread_ns) {
    const bool gained = spread_ns >= kRestMs * 1'000'000 / 4;
    in_vain_ = gained ? std::max(in_vain_ - kGain, 0) : in_vain_ + 1;
    if (in_vain_ < kInVainMax) return;
    until_ms_ = 0;
    none_until_ms_ = now_ms + kInVainMs;
  }

 private:
  // A write this long, and so many times the usual, is a stall; two within this time are a habit.
  static constexpr std::uint64_t kStallUs = 5'000;
  static constexpr std::uint64_t kStallTimes = 5;
  static constexpr std::uint64_t kTogetherMs = 1'000;
  static constexpr int kGain = 5;  // one rest that brought something is worth so many that did not
  static constexpr int kInVainMax = 32;

  bool rests_at(std::uint64_t now_ms) const { return now_ms < until_ms_; }

  std::uint64_t usual_us_ = 0;
  std::uint64_t stalled_at_ms_ = 0;
  std::uint64_t until_ms_ = 0;
  std::uint64_t none_until_ms_ = 0;
  int in_vain_ = 0;
};

}  // namespace ringtail::queue::store
