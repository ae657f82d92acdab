// CL19: a node whose disk hangs leaves its work to the others, if their disks respond.
#include "cluster/control_plane.h"
#include "tests/sim/disk_world.h"

namespace ringtail::sim::cl19_disks {

TEST_CASE("CL19: confirms and declarations resume within 10 s, whatever the node's role") {
  for (std::uint32_t run = 0; run < 9; ++run) {
    const std::uint32_t victim = run % 3 + 1;
    DiskWorld world(1 + run / 3);
    world.declare("led", victim);
    world.declare("followed", world.through = victim % 3 + 1);
    const std::uint64_t began_ns = world.brokers.world.now_ns();
    world.brokers.host(victim).drive().set_hanging(true);
    REQUIRE(world.publish("led", 5) == 5);
    REQUIRE(world.publish("followed", 5) == 5);
    world.declare("new", world.through);
    CHECK(world.brokers.world.now_ns() - began_ns < 10 * runtime::kSecondNs);
    world.brokers.host(victim).drive().set_hanging(false);
    world.converge();
    CHECK(world.view("new").members.size() == 3);
    CHECK(world.lost("led") == 0);
  }
}

TEST_CASE("CL13: a follower whose disk hangs makes no declaration fail") {
  for (std::uint32_t run = 0; run < 8; ++run) {
    DiskWorld world(1 + run);
    world.declare("first");
    std::uint32_t victim = 2;
    if (world.brokers.node(victim)->control().raft().leads()) victim = 3;
    world.pass(130 * run);  // between two probes of the disk
    world.brokers.host(victim).drive().set_hanging(true);
    const std::uint64_t began_ns = world.brokers.world.now_ns();
    world.declare("new", 1);
    CHECK(world.brokers.world.now_ns() - began_ns < 4500 * runtime::kMillisecondNs);
    world.brokers.host(victim).drive().set_hanging(false);
    world.converge();
  }
}

TEST_CASE("CL19: disks that stall together move nothing") {
  DiskWorld world(4);
  world.declare("q");
  const std::uint64_t revision = world.view("q").revision;
  for (const bool hanging : {true, false}) {
    for (std::uint32_t node = 1; node <= 3; ++node)
      world.brokers.host(node).drive().set_hanging(hanging);
    CHECK(world.publish("q", 5) == (hanging ? 0 : 5));
    for (std::uint32_t node = 1; node <= 3; ++node) CHECK(world.brokers.knows_all(node));
  }
  world.pass(10'000);
  CHECK(world.view("q").revision == revision);
}

}  // namespace ringtail::sim::cl19_disks
