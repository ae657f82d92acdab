// Counts events of one kind for as long as they keep happening. It needs no timer.
#pragma once

#include <cstdint>

namespace ringtail::runtime {

// A burst ends after this long without an event.
inline constexpr std::uint64_t kBurstGapMs = 60'000;

class Burst {
 public:
  // A burst at one moment, in terms that other threads and nodes can use.
  struct Summary {
    std::uint64_t count = 0;  // 0: there is none
    std::uint64_t first_ms_ago = 0;
    std::uint64_t last_ms_ago = 0;  // also of a burst that is over
    std::uint64_t total = 0;        // of all bursts so far
  };

  bool is_over(std::uint64_t now_ms) const {
    return count_ == 0 || now_ms - last_ms_ >= kBurstGapMs;
  }
  void add(std::uint64_t now_ms, std::uint64_t events = 1) {
    if (is_over(now_ms)) {
      count_ = 0;
      first_ms_ = now_ms;
    }
    count_ += events;
    total_ += events;
    last_ms_ = now_ms;
  }
  std::uint64_t total() const { return total_; }
  std::uint64_t last_ms() const { return last_ms_; }
  Summary summary(std::uint64_t now_ms) const {
    if (total_ == 0) return {};
    if (is_over(now_ms)) return {0, 0, now_ms - last_ms_, total_};
    return {count_, now_ms - first_ms_, now_ms - last_ms_, total_};
  }

 private:
  std::uint64_t count_ = 0;
  std::uint64_t total_ = 0;
  std::uint64_t first_ms_ = 0;
  std::uint64_t last_ms_ = 0;
};

}  // namespace ringtail::runtime
