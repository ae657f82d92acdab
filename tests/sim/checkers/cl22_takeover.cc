// CL22: the node with the newest log takes over from a needed voter that returns with an empty
// disk.
#include "tests/sim/cluster_machines.h"
#include "tests/sim/disk_world.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::cl22_takeover {

namespace {

void stop_in_turn(Cluster& cluster) {
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
  for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
    const std::string name = "before-" + std::to_string(number);
    REQUIRE(cluster.propose(number, queue(name, *cluster.node(cluster.size()))).outcome ==
            Outcome::kDone);
    cluster.stop(number);
  }
}

}  // namespace

TEST_CASE("CL22: after a graceful stop of all nodes, any one disk may be lost") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(6); ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    const auto victim = static_cast<std::uint32_t>(seed % 3 + 1);
    std::vector<std::string> queues = {"all", "quorum"};
    world.declare("all", victim);
    world.declare("quorum", victim, amqp::FieldTable().set("x-queue-type", "quorum"));
    for (std::uint32_t node = 1; node <= 3; ++node) {
      if (node == victim) continue;
      queues.push_back("unmirrored-" + std::to_string(node));
      world.declare(queues.back(), node, amqp::FieldTable().set("x-max-length", 1000));
    }
    for (const std::string& name : queues) REQUIRE(world.publish(name, 20) == 20);
    if (seed % 2 == 0) {
      for (std::uint32_t node = 1; node <= 3; ++node) world.stop(node);
    } else {
      for (std::uint32_t node = 1; node <= 3; ++node) world.brokers.stop(node);
      for (std::uint32_t node = 1; node <= 3; ++node) {
        REQUIRE(world.await([&] { return world.brokers.node(node)->stopped(); }));
        world.brokers.kill(node);
      }
    }
    world.damage(victim, "/data/", Damage::kDelete, true);
    world.converge();
    for (const std::string& name : queues) CHECK_MESSAGE(world.lost(name) == 0, name);
  }
}

TEST_CASE("CL22: the newest log is kept, also a witness's, and power may fail meanwhile") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(12); ++seed) {
    CAPTURE(seed);
    const auto last = static_cast<std::uint32_t>(seed % 3 + 2);
    Cluster cluster(seed, last);
    const auto start = [&](std::uint32_t number) {
      SimClusterOptions options = cluster.together;
      options.witness = seed % 2 == 0 && last > 2 && number == last - 1;
      cluster.start(number, options);
    };
    for (std::uint32_t number = 1; number <= last; ++number) start(number);
    stop_in_turn(cluster);
    cluster.empty_disk(last);
    for (std::uint32_t number = 1; number <= last; ++number) start(number);
    cluster.run_with_restarts([] { return false; }, cluster.world.rng().between(1, 3));
    const auto victim = static_cast<std::uint32_t>(cluster.world.rng().between(1, last - 1));
    cluster.crash(victim);
    start(victim);
    REQUIRE(cluster.run_with_restarts([&] { return cluster.is_one(); }));
    CHECK(cluster.node(1)->store(0).queue("/", "before-" + std::to_string(last - 1)) != nullptr);
  }
}

TEST_CASE("CL22: nobody takes over while a member is silent") {
  for (const std::uint32_t silent : {2U, 3U}) {
    Cluster cluster(first_seed(), 3);
    cluster.start_all();
    stop_in_turn(cluster);
    cluster.empty_disk(3);
    cluster.start(1, cluster.together);
    cluster.start(5 - silent, cluster.together);
    CHECK_FALSE(cluster.run_with_restarts(
        [&] { return cluster.node(1)->serves() || cluster.node(5 - silent)->serves(); }, 20));
  }
}

TEST_CASE("CL22: the replaced voter exits if its disk turns up again") {
  Cluster cluster(first_seed(), 3);
  cluster.start_all();
  stop_in_turn(cluster);
  REQUIRE(runtime::SimEnv(cluster.host(3)).disk().rename("/data", "/unmounted").ok());
  cluster.start_all();
  REQUIRE(cluster.run_with_restarts([&] { return cluster.is_one(); }));
  cluster.stop(3);
  cluster.empty_disk(3);
  REQUIRE(runtime::SimEnv(cluster.host(3)).disk().rename("/unmounted", "/data").ok());
  cluster.start(3, cluster.together);
  REQUIRE(cluster.run_until([&] { return !cluster.node(3)->ended().ok(); }, 2));
  CHECK(cluster.node(3)->ended().text().find("replaced this node") != std::string::npos);
}

}  // namespace ringtail::sim::cl22_takeover
