#include "broker/runtime/text/wall_time.h"

#include <algorithm>
#include <cstdlib>

namespace ringtail::runtime {

namespace {

std::uint64_t shifted(std::uint64_t ms, std::int64_t by) {
  const auto distance = static_cast<std::uint64_t>(std::abs(by));
  return by >= 0 ? ms + distance : ms - std::min(ms, distance);
}

}  // namespace

std::uint64_t WallTime::wall_of(std::uint64_t monotonic_ms) const {
  return shifted(monotonic_ms, ahead_ms());
}

std::uint64_t WallTime::monotonic_of(std::uint64_t wall_ms) const {
  return shifted(wall_ms, -ahead_ms());
}

// Not the turn's: what is read from the wall clock a moment later has to fit.
std::int64_t WallTime::exact_ms() const {
  return static_cast<std::int64_t>(clock_.monotonic_ns() / 1'000'000);
}

// From readings within one millisecond.
std::int64_t WallTime::measure() const {
  while (true) {
    const std::int64_t before = exact_ms();
    const auto wall = static_cast<std::int64_t>(clock_.wall_ms());
    if (exact_ms() == before) return wall - before;
  }
}

std::int64_t WallTime::ahead_ms() const {
  const auto fits = [this](std::int64_t seen) { return std::abs(seen - ahead_ms_) <= 1; };
  if (fits(static_cast<std::int64_t>(clock_.wall_ms()) - exact_ms())) return ahead_ms_;
  if (const std::int64_t measured = measure(); !fits(measured)) ahead_ms_ = measured;
  return ahead_ms_;
}

}  // namespace ringtail::runtime
