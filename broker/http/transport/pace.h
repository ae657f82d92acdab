// How many objects a long list reads in one trip to a shard, for which publishers wait.
//
// A shard that answers at once has clients who are used to that: it is held for some ten
// microseconds. One that is busy takes long to come round to each trip, and so small portions would
// make a list take for ever; its clients wait that long anyway, and a tenth more does not show.
#pragma once

#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

namespace ringtail::broker::http {

// About what one costs a shard. They lie all over the memory.
inline constexpr std::chrono::nanoseconds kRecordCost{500};    // a queue's record
inline constexpr std::chrono::nanoseconds kFiguresCost{1000};  // figures of a queue or connection
inline constexpr std::chrono::nanoseconds kLetterCost{3000};   // a question to another node

// Of one list, on the thread that reads it.
class Pace {
 public:
  explicit Pace(std::chrono::nanoseconds cost_of_one) : cost_of_one_(cost_of_one) {}

  // Before each trip. One slow trip may be chance: it takes two to make a portion larger.
  std::size_t portion(
      std::chrono::steady_clock::time_point now = std::chrono::steady_clock::now()) {
    const std::chrono::nanoseconds trip = now - std::exchange(began_, now);
    const auto usual = std::min(trip, std::exchange(last_trip_, trip));
    return static_cast<std::size_t>(std::clamp(usual / 10, kHoldMin, kHoldMax) / cost_of_one_);
  }

 private:
  static constexpr std::chrono::nanoseconds kHoldMin{50'000};
  static constexpr std::chrono::nanoseconds kHoldMax{1'000'000};

  const std::chrono::nanoseconds cost_of_one_;
  std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  std::chrono::nanoseconds last_trip_{0};
};

// From now on the calling thread gets a quarter of a core that a shard wants too, not half, and
// gives way to it sooner. Not less: a node under full load has to answer those who watch it.
// Idempotent.
inline void give_way_to_shards() {
  constexpr int kNicer = 5;
  thread_local bool done = false;
  // On Linux a priority is a thread's. Where it is refused all goes on as before.
  if (!std::exchange(done, true))
    setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + kNicer);
}

}  // namespace ringtail::broker::http
