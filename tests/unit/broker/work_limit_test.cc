#include "broker/queue_client/work_limit.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

namespace ringtail::broker::work_limit_test {

namespace {

// A path that always has work waiting, shared by the limits of some shards.
struct Path {
  std::uint64_t base_us;
  std::uint64_t bytes_per_us;
  std::vector<WorkLimit> shards = std::vector<WorkLimit>(1);
  bool alone = false;
  std::uint64_t now_us = 1'000'000;

  std::uint64_t in_flight() const {
    std::uint64_t total = 0;
    for (const WorkLimit& limit : shards) total += limit.value(alone);
    return total;
  }
  std::uint64_t delay_us() const { return std::max(base_us, in_flight() / bytes_per_us); }

  // Returns the share of the path's capacity that was used.
  double run(std::uint64_t seconds) {
    const std::uint64_t began_us = now_us;
    std::uint64_t carried = 0;
    while (now_us < began_us + seconds * 1'000'000) {
      const std::uint64_t took_us = delay_us();
      carried += in_flight();
      now_us += took_us;
      for (WorkLimit& limit : shards) {
        limit.note_waiting();
        limit.add_sample(limit.value(alone), took_us, limit.probes(0, alone));
        if (limit.is_due(now_us)) limit.adjust({now_us, now_us / 1000}, alone);
      }
    }
    return static_cast<double>(carried) / static_cast<double>((now_us - began_us) * bytes_per_us);
  }
  std::uint64_t longest_delay_us(int seconds) {
    std::uint64_t longest = 0;
    for (int second = 0; second < seconds; ++second) {
      run(1);
      longest = std::max(longest, delay_us());
    }
    return longest;
  }
};

}  // namespace

TEST_CASE("the work limit fills a fast path and keeps its delay short") {
  Path path{.base_us = 2000, .bytes_per_us = 400};
  CHECK(path.run(10) > 0.95);
  CHECK(path.longest_delay_us(60) < 25'000);
}

TEST_CASE("the work limit fills a path with slow syncs") {
  Path path{.base_us = 50'000, .bytes_per_us = 100};
  path.run(10);
  CHECK(path.run(60) > 0.9);
  CHECK(path.longest_delay_us(60) < 80'000);
}

TEST_CASE("shards that share a path do not take each other's backlog for its base delay") {
  Path path{.base_us = 2000, .bytes_per_us = 400, .shards = std::vector<WorkLimit>(4)};
  CHECK(path.longest_delay_us(600) < 35'000);
}

TEST_CASE("the work limit follows a path that becomes slower") {
  Path path{.base_us = 2000, .bytes_per_us = 1000};
  path.run(10);
  path.bytes_per_us = 100;
  path.run(1);
  CHECK(path.longest_delay_us(10) < 30'000);
}

TEST_CASE("a flow that is alone may have more work in flight") {
  Path shared{.base_us = 2000, .bytes_per_us = 200};
  Path alone{.base_us = 2000, .bytes_per_us = 200, .alone = true};
  shared.run(2);
  alone.run(2);
  CHECK(alone.in_flight() > 2 * shared.in_flight());
}

}  // namespace ringtail::broker::work_limit_test
