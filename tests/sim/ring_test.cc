// The life of a ring under chance (ring_world.h).
#include <doctest/doctest.h>

#include "tests/sim/ring_world.h"
#include "tests/sim/seeds.h"

namespace ring_test {

using namespace ringtail::sim;

TEST_CASE("a ring keeps what it has committed, whatever happens to its members") {
  std::uint64_t commits = 0;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(300); ++seed) {
    CAPTURE(seed);
    RingWorld world(seed, 2 + static_cast<std::uint32_t>(seed % 4));
    for (int i = 0; i < 4000; ++i) world.step();
    REQUIRE(world.settle());
    CHECK(world.diverged == 0);
    commits += world.commits;
  }
  CHECK(commits > 0);
}

TEST_CASE("a direct ring keeps what it has committed, with and without slack") {
  std::uint64_t elections = 0;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(300); ++seed) {
    CAPTURE(seed);
    const auto slack_limit = static_cast<std::uint32_t>(seed % 3);
    RingWorld world(seed, 2 + static_cast<std::uint32_t>(seed % 4), {true, 0, slack_limit, 0});
    for (int i = 0; i < 4000; ++i) world.step();
    REQUIRE(world.settle());
    CHECK(world.diverged == 0);
    elections += world.needs_election ? 1 : 0;
  }
  if (seeds(300) > 1) CHECK(elections * 4 < seeds(300));  // those runs end early
}

}  // namespace ring_test
