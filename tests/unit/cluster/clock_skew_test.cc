#include "cluster/clock_skew.h"

#include <doctest/doctest.h>

#include <vector>

namespace ringtail::cluster::clock_skew_test {

namespace {

struct TwoClocks {
  // One status a second; returns the offsets that were reported.
  std::vector<std::int64_t> run(int seconds, std::int64_t offset_ms) {
    std::vector<std::int64_t> reported;
    for (int second = 0; second < seconds; ++second) {
      now_ms += 1000;
      const std::uint64_t peer_ms = now_ms + static_cast<std::uint64_t>(offset_ms);
      if (const auto one = skew.heard(runtime::NodeId{1}, peer_ms, now_ms, now_ms)) {
        reported.push_back(*one);
      }
    }
    return reported;
  }

  ClockSkew skew;
  std::uint64_t now_ms = 1'000'000;
};

}  // namespace

TEST_CASE("clock skew: it is reported when it begins and when it ends") {
  for (const std::int64_t offset_ms : {30'000, -30'000}) {
    TwoClocks clocks;
    CHECK(clocks.run(10, 100).empty());
    CHECK(clocks.run(30, offset_ms) == std::vector{offset_ms});
    CHECK(clocks.skew.largest_ms() == 30'000);
    CHECK(clocks.run(10, 5) == std::vector<std::int64_t>{5});
    clocks.skew.expire(clocks.now_ms + 60'000);
    CHECK(clocks.skew.largest_ms() == 0);
  }
}

TEST_CASE("clock skew: delayed messages are not taken for it") {
  TwoClocks clocks;
  for (int round = 0; round < 10; ++round) {
    CHECK(clocks.run(3, -20'000).empty());
    CHECK(clocks.run(1, 0).empty());
  }
}

}  // namespace ringtail::cluster::clock_skew_test
