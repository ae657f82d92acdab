// Mirrored queues on simulated disks that stall, or become slow (GM18).
#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "tests/sim/mirror_world.h"

namespace ringtail::queue::test::disk_stalls_test {

// The queue "q" has persistent messages, and "transient" has none. Both masters are on node 1.
struct Disks : MirrorStageOnDisks {
  Disks() {
    world.declare("transient");
    for (const std::uint32_t node : {1U, 2U, 3U}) set_sync(node, 2);
  }
  void set_sync(std::uint32_t node, std::uint64_t ms) {
    runtime::SimDiskOptions& disk = world.hosts[node - 1]->drive().options();
    disk.sync_min_ns = disk.sync_max_ns = ms * runtime::kMillisecondNs;
  }
  void publish_for(std::uint64_t total_ms, std::uint64_t interval_ms = 20) {
    for (std::uint64_t ms = 0; ms < total_ms; ++ms) {
      if (ms % interval_ms == 0) channel.publish(std::to_string(++published));
      if (ms % 20 == 0) transient.publish(std::to_string(++published));
      for (std::uint32_t from = 1; from <= MirrorWorld::kNodes; ++from) {
        world.apply(from);
        world.node(from).run();
        for (std::uint32_t to = 1; to <= MirrorWorld::kNodes; ++to) {
          while (world.deliver(from, to)) {
          }
        }
      }
      world.pass(1);
    }
  }

  MirrorChannel transient{world, "transient"};
  std::uint64_t published = 0;
};

TEST_CASE_FIXTURE(Disks, "disk stalls: half-second stalls move no master") {
  for (const std::uint32_t node : {1U, 1U, 1U, 1U, 1U, 1U, 1U, 2U, 1U, 3U, 1U}) {
    set_sync(node, 100);
    publish_for(500);
    set_sync(node, 2);
    publish_for(1500);
  }
  CHECK(world.record()->epoch() == 1);
  CHECK(channel.unsettled.empty());
}

TEST_CASE_FIXTURE(Disks, "disk stalls: nothing changes when all disks are slow") {
  const std::uint64_t revision = world.record()->view->revision;
  for (const std::uint32_t node : {1U, 2U, 3U}) set_sync(node, 100);
  publish_for(8000);
  CHECK(world.record()->view->revision == revision);
}

TEST_CASE_FIXTURE(Disks, "disk stalls: only queues that write leave a lastingly slow disk") {
  set_sync(1, 50);
  SUBCASE("a busy queue") { publish_for(3500); }
  SUBCASE("a quiet queue") { publish_for(14'000, 1000); }
  CHECK(world.master() != 1);
  CHECK(world.master("transient") == 1);
}

TEST_CASE_FIXTURE(Disks, "disk stalls: a replica on a drained node does not replace a late one") {
  const auto is_in_sync = [this] { return world.record()->view->member_on(NodeId{3})->in_sync; };
  set_sync(3, 100);
  publish_for(2000);
  REQUIRE(!is_in_sync());
  world.log.push_back(metadata::UseNode{NodeId{2}, 1, metadata::NodeUse::kDrained});
  publish_for(1000);
  CHECK(is_in_sync());
  const std::uint64_t revision = world.record()->view->revision;
  publish_for(4000);
  CHECK(world.record()->view->revision == revision);
}

}  // namespace ringtail::queue::test::disk_stalls_test
