// How much work a shard may have in flight, sized by the time that its queues take to settle
// publishes (decision 0086). It does no I/O.
#pragma once

#include <cstdint>

namespace ringtail::broker {

// The limit falls while the delay is above the target, and rises while the delay is below it and
// work waits. The target is an allowance on top of the base delay, which is that of the disks and
// the network without a backlog.
//
// The base delay is measured in a probe, during which the limit is at its minimum. Probes begin at
// fixed times of the wall clock, so that no shard takes another's backlog for the base delay.
class WorkLimit {
 public:
  struct Time {
    std::uint64_t monotonic_us = 0;
    std::uint64_t wall_ms = 0;
  };

  // `alone`: one flow has the shard to itself, and may cause a longer delay.
  std::uint64_t value(bool alone) const;
  // The smoothed delay.
  std::uint64_t delay_us() const { return delay_us_; }
  // Whether work that is sent now, behind `in_flight`, measures the base delay.
  bool probes(std::uint64_t in_flight, bool alone) const;

  void note_waiting() { has_waited_ = true; }
  void add_sample(std::uint64_t cost, std::uint64_t delay_us, bool is_probe);
  // Whether adjust() should be called: about once in each round trip.
  bool is_due(std::uint64_t now_us) const { return now_us >= due_us_; }
  void adjust(Time now, bool alone);

 private:
  struct Samples {
    std::uint64_t count = 0;
    std::uint64_t total_us = 0;
    std::uint64_t cost = 0;
    double weighted_us = 0;
  };
  struct Probe {
    std::uint64_t period = 0;    // of the wall clock, in which the last one began
    std::uint64_t until_us = 0;  // 0: none is in progress
    std::uint64_t samples = 0;
    std::uint64_t least_us = 0;
  };

  void follow_probe(Time now, bool has_waited);

  std::uint64_t value_ = std::uint64_t{1024} * 1024;
  std::uint64_t base_us_ = 0;
  std::uint64_t delay_us_ = 0;
  std::uint64_t due_us_ = 0;
  bool has_waited_ = false;
  Samples samples_;
  Probe probe_;
};

}  // namespace ringtail::broker
