// CL23: survivors rejoin a forced node with their queue files, unless that would discard data.
#include "cluster/lineage.h"
#include "tests/sim/cluster_machines.h"
#include "tests/sim/disk_world.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::cl23_rejoining {

namespace {

void form(Cluster& cluster) {
  cluster.start_all();
  REQUIRE(cluster.run_until([&] { return cluster.is_one(); }));
}

void force(Cluster& cluster, std::uint32_t number) {
  cluster.force_boot(number);
  cluster.start(number, cluster.together);
  REQUIRE(cluster.run_until([&] { return cluster.node(number)->serves(); }));
}

std::uint64_t generation(Cluster& cluster, std::uint32_t number) {
  return cluster.node(number)->control().identity().force_generation;
}

}  // namespace

TEST_CASE("CL23: survivors keep their messages, whichever node is forced") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(6); ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    std::vector<std::string> queues = {"all"};
    world.declare("all", 2);
    for (std::uint32_t node = 1; node <= 3; ++node) {
      queues.push_back("unmirrored-" + std::to_string(node));
      world.declare(queues.back(), node, amqp::FieldTable().set("x-max-length", 1000));
    }
    for (const std::string& name : queues) REQUIRE(world.publish(name, 20) == 20);
    if (seed % 2 == 0) {
      world.stop(1);
      world.stop(2);
    }
    world.kill_all();
    const auto forced = static_cast<std::uint32_t>(seed % 3 + 1);
    {
      runtime::SimEnv env(world.brokers.host(forced));
      REQUIRE(cluster::set_force_boot(env.disk(), "/data").ok());
    }
    world.brokers.start(forced);
    REQUIRE(world.await([&] { return world.brokers.serves(forced); }));
    if (seed % 2 == 0 && forced != 3) world.damage(3, "/data/", Damage::kDelete, true);
    if (seed % 2 == 0 && forced != 3) queues.pop_back();
    world.converge();
    for (const std::string& name : queues) CHECK_MESSAGE(world.lost(name) == 0, name);
  }
}

TEST_CASE("CL23: a running survivor rejoins, and a late one through it") {
  Cluster cluster(first_seed(), 5);
  form(cluster);
  for (const std::uint32_t number : {1U, 3U, 4U, 5U}) cluster.crash(number);
  force(cluster, 1);
  REQUIRE(cluster.run_with_restarts([&] { return cluster.is_one(); }));
  cluster.stop(1);
  cluster.start(3, cluster.together);
  CHECK(cluster.run_with_restarts([&] { return cluster.is_one(); }));
}

TEST_CASE("CL23: a rejoin is forgotten when an earlier release has forced the node since") {
  Cluster cluster(first_seed(), 3);
  form(cluster);
  cluster.stop(1);
  {
    runtime::SimEnv env(cluster.host(1));
    REQUIRE(
        save_lineage(env.disk(), "/data", ringtail::cluster::Lineage{{{.generation = 7}}, 8}).ok());
  }
  cluster.start(1, cluster.together);
  CHECK(cluster.run_until([&] { return cluster.is_one(); }));
  CHECK(generation(cluster, 1) == 0);
}

TEST_CASE("CL23: only the newest survivor is advised to boot, and its replicas are not dropped") {
  Cluster cluster(first_seed(), 3);
  form(cluster);
  cluster.stop(1);
  REQUIRE(cluster.propose(2, queue("late", *cluster.node(2))).outcome == Outcome::kDone);
  cluster.stop(2);
  cluster.stop(3);
  cluster.start(1, cluster.together);
  cluster.start(2, cluster.together);
  cluster.world.run_for(5 * kSecondNs);
  CHECK(cluster.node(1)->control().awaited().find("this node, but n2@") != std::string::npos);
  CHECK(cluster.node(2)->control().awaited().ends_with("ringtailctl force_boot /data"));
  cluster.kill(1);
  force(cluster, 1);
  CHECK_FALSE(cluster.run_with_restarts([&] { return generation(cluster, 2) != 0; }, 20));
}

TEST_CASE("CL23: nodes that have kept a majority beside a forced node never give way to it") {
  Cluster cluster(first_seed(), 3);
  form(cluster);
  cluster.crash(3);
  force(cluster, 3);
  cluster.run_with_restarts([] { return false; }, 10);
  cluster.crash(1);
  cluster.crash(2);
  cluster.start(1, cluster.together);
  CHECK_FALSE(cluster.run_with_restarts([&] { return generation(cluster, 1) != 0; }, 20));
}

}  // namespace ringtail::sim::cl23_rejoining
