// CL14: nodes that are up vote; those that stopped in order do not, so that the last one goes on.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/cluster_machines.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim {

TEST_CASE("stopped one after the other, the last one goes on; started in any order they are one") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(12); ++seed) {
    CAPTURE(seed);
    Cluster cluster(seed, 3);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    std::vector<std::uint32_t> order = {1, 2, 3};
    for (std::size_t i = 2; i > 0; --i) {
      std::swap(order[i], order[cluster.world.rng().between(0, i)]);
    }
    for (std::size_t i = 0; i < 3; ++i) {
      CAPTURE(i);
      const std::uint32_t number = order[i];
      cluster.node(number)->stop();
      REQUIRE(cluster.run_until([&] { return cluster.node(number)->stopped(); }));
      cluster.kill(number);
      if (i == 2) break;
      const std::uint32_t left = order[2];
      const std::string name = "q" + std::to_string(i);
      CHECK(cluster.propose(left, queue(name, *cluster.node(left))).outcome == Outcome::kDone);
    }
    for (std::size_t i = 2; i > 0; --i) {
      std::swap(order[i], order[cluster.world.rng().between(0, i)]);
    }
    for (const std::uint32_t number : order) {
      cluster.start(number, cluster.together);
      cluster.world.run_for(cluster.world.rng().between(0, 2000) * kMillisecondNs);
    }
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    CHECK(cluster.node(1)->store(0).queue("/", "q0") != nullptr);
    CHECK(cluster.node(1)->store(0).queue("/", "q1") != nullptr);
  }
}

// Two of three run again, and the third is gone for good.
TEST_CASE("a node that has stopped in order helps when another is lost") {
  for (const bool stopped_first : {true, false}) {
    CAPTURE(stopped_first);
    Cluster cluster(first_seed(), 3);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
    if (!stopped_first) cluster.crash(2);
    cluster.node(1)->stop();
    REQUIRE(cluster.run_until([&] { return cluster.node(1)->stopped(); }));
    cluster.kill(1);
    if (stopped_first) cluster.crash(2);
    cluster.start(1, cluster.together);
    REQUIRE(cluster.run_until([&] {
      return cluster.propose(3, queue("q", *cluster.node(3))).outcome == Outcome::kDone;
    }));
    CHECK(cluster.propose(1, queue("r", *cluster.node(1))).outcome == Outcome::kDone);
  }
}

TEST_CASE("votes are not left to a witness alone") {
  Cluster cluster(first_seed(), 3);
  SimClusterOptions witness = cluster.together;
  witness.witness = true;
  cluster.start(1, cluster.together);
  cluster.start(2, cluster.together);
  cluster.start(3, witness);
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  cluster.stop(1);
  cluster.stop(2);
  cluster.world.run_for(5 * kSecondNs);
  const std::uint64_t began_ns = cluster.world.now_ns();
  cluster.stop(3);
  CHECK(cluster.world.now_ns() - began_ns < kSecondNs);
  cluster.start(1, cluster.together);
  cluster.start(2, cluster.together);
  CHECK(cluster.run_until([&] { return cluster.is_one(); }));
}

TEST_CASE("a node alone is a cluster of one, and stays it through its starts") {
  Cluster cluster(1, 1);
  cluster.start(1, {});
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  CHECK(cluster.propose(1, queue("q", *cluster.node(1))).outcome == Outcome::kDone);
  const auto id = cluster.node(1)->control().identity().cluster;
  cluster.crash(1);
  cluster.start(1, {});
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  CHECK(cluster.node(1)->control().identity().cluster == id);
  CHECK(cluster.node(1)->store(0).queue("/", "q") != nullptr);
  CHECK(cluster.node(1)->store(0).node(cluster.node(1)->id())->life == 2);
}

}  // namespace ringtail::sim
