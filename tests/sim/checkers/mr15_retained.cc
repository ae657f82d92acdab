// MR15: a former replica keeps its files until its replacement is in sync.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::mr15_retained {

TEST_CASE_IN(kFromLevel5,
             "MR15: damage that shows while the others rejoin is repaired from their old files") {
  for (const bool restart : {false, true}) {
    DiskWorld world(1);
    world.declare("q");
    // The mirrors lose this transient message, so they cannot continue in place (MR20).
    const auto client = world.connect(1);
    client->publish(1, "", "q", "0");
    REQUIRE(world.publish("q", 600) == 600);
    for (const std::uint32_t node : {3U, 2U}) world.stop(node);
    world.damage(1, "0030.seg", Damage::kFlip, true);
    world.brokers.start_all();
    REQUIRE(world.await([&] {
      const auto paths = world.brokers.host(2).drive().paths();
      return std::any_of(paths.begin(), paths.end(), [](const std::string& path) {
        return path.find(".retained-") != std::string::npos;
      });
    }));
    if (restart) world.kill_all();
    world.converge();
    CHECK(world.lost("q") == 0);
    CHECK(world.master_of("q") != 1);
  }
}

TEST_CASE_IN(kDirect,
             "MR15: damage that shows after the others continued in place is repaired from them") {
  DiskWorld world(1);
  world.declare("q");
  REQUIRE(world.publish("q", 600) == 600);
  for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
  world.damage(1, "0030.seg", Damage::kFlip, true);
  world.converge();
  CHECK(world.lost("q") == 0);
  CHECK(world.master_of("q") != 1);
}

TEST_CASE_IN(kFromLevel5, "MR15: a replica that rejoins stays on the shard that has its messages") {
  DiskWorld world(2);
  for (const char* queue : {"a", "b", "c"}) world.declare(queue, 2);
  world.declare("d", 2);
  const auto gone = world.record("a");
  const runtime::ShardId shard = world.view("b").member_on(world.id(1))->shard;
  world.propose(cluster::metadata::DeleteQueue{"/", "a", gone->qid});
  world.brokers.freeze(1);
  world.pass(8000);
  world.brokers.come_back();
  world.through = 2;
  REQUIRE(world.await([&] { return world.view("b").former.empty(); }));
  CHECK(world.view("b").member_on(world.id(1))->shard == shard);
}

}  // namespace ringtail::sim::mr15_retained
