#include "broker/runtime/text/wall_time.h"

#include <doctest/doctest.h>

#include <initializer_list>

namespace wall_time_test {

using ringtail::runtime::WallTime;

constexpr std::uint64_t kMs = 1'000'000;

// Each reading takes time, and some very long.
struct SlowClock final : ringtail::runtime::Clock {
  std::uint64_t monotonic_ms() const override { return now_ns / kMs; }
  std::uint64_t boot_ms() const override { return now_ns / kMs; }
  std::uint64_t monotonic_ns() const override {
    return now_ns += ++readings % 101 == 2 ? 7 * kMs : 37'000;
  }
  std::uint64_t wall_ms() const override { return (monotonic_ns() + ahead_ns) / kMs; }

  mutable std::uint64_t now_ns = 5000 * kMs;
  mutable std::uint64_t readings = 0;
  std::uint64_t ahead_ns = 1'000'000 * kMs;
};

TEST_CASE("wall time: a time stays the same whenever it is asked for") {
  for (const std::uint64_t phase_ns : {0U, 1000U, 500'000U, 999'000U}) {
    SlowClock clock;
    clock.ahead_ns += phase_ns;
    const WallTime time(clock);
    const std::uint64_t wall = time.wall_of(9000);
    CHECK(wall - 1'009'000 <= 1);
    for (int i = 0; i < 1000; ++i) {
      REQUIRE(time.wall_of(9000) == wall);
      REQUIRE(time.monotonic_of(wall) == 9000);
    }
  }
}

TEST_CASE("wall time: a clock that is set is followed at once") {
  SlowClock clock;
  const WallTime time(clock);
  clock.ahead_ns += 60'000 * kMs;
  CHECK(time.wall_of(9000) == 1'069'000);
  clock.ahead_ns -= 60'005 * kMs;
  CHECK(time.monotonic_of(1'009'000) == 9005);
  CHECK(time.monotonic_of(17) == 0);
}

}  // namespace wall_time_test
