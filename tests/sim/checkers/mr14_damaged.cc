// MR14: a damaged replica says so, does not lead, and is repaired from the others.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::mr14_damaged {

TEST_CASE_IN(kFromLevel5,
             "MR14: a replica with a hole loses the election although it reaches as far") {
  for (const std::string part : {"/index", "/queues/", ".seg"}) {
    for (std::uint32_t victim = 1; victim <= 3; ++victim) {
      DiskWorld world(1);
      world.declare("q");
      world.publish_to_index("q", 200);
      world.kill_all();
      world.damage(victim, part, Damage::kDelete, true);
      world.converge();
      CHECK(world.master_of("q") != victim);
      CHECK(world.lost("q") == 0);
    }
  }
}

TEST_CASE_IN(kFromLevel5, "MR14: the scrub finds damage that no consumer has reached") {
  DiskWorld world(2, 5);
  world.declare("q");
  REQUIRE(world.publish("q", 200) == 200);
  world.damage(1, ".seg", Damage::kFlip, false);
  CHECK(world.await([&] { return world.master_of("q") != 1; }));
  world.converge();
  CHECK(world.lost("q") == 0);
}

TEST_CASE_IN(kFromLevel5, "MR14: the scrub rewrites a lost index of an unmirrored queue") {
  DiskWorld world(3, 5);
  world.declare("q", 1, amqp::FieldTable().set("x-queue-type", "classic"));
  REQUIRE(world.publish("q", 200) == 200);
  world.pass(1000);
  world.damage(1, "/index", Damage::kDelete, true);
  world.pass(12'000);
  world.kill_all();
  world.converge();
  CHECK(world.lost("q") == 0);
}

TEST_CASE_IN(kFromLevel5All, "MR14: the last replica notices that its journal has lost its end") {
  DiskWorld world(4);
  world.declare("q");
  world.stop(3);
  world.stop(2);
  const DiskWorld::Files before = world.files(1);
  REQUIRE(world.publish("q", 3) == 3);
  world.stop(1);
  world.damage(1, "/journal/", Damage::kStale, true, before);
  world.brokers.start_all();
  CHECK(world.await([&] { return world.view("q").needs_promotion(); }));
}

}  // namespace ringtail::sim::mr14_damaged
