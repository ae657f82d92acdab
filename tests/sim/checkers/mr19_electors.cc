// MR19: with slack, a master is chosen only among enough replicas to have every confirmed message.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::mr19_electors {

namespace {

void declare_quorum(DiskWorld& world) {
  world.declare("q", 1, amqp::FieldTable().set("x-queue-type", "quorum"));
  world.through = 1;
  REQUIRE(world.view("q").rule.slack == 1);
  REQUIRE(world.publish("q", 20) == 20);
  world.pass(100);
}

// All nodes lose power while only nodes 1 and 3 have the last confirmed messages.
void lose_power_while_second_lags(DiskWorld& world) {
  world.brokers.host(2).drive().set_hanging(true);
  REQUIRE(world.publish("q", 20, 300) == 20);
  world.kill_all();
  world.brokers.host(2).drive().set_hanging(false);
  world.through = 0;
}

}  // namespace

TEST_CASE_IN(kMajority, "MR19: a replica that lagged does not win with a damaged one") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    declare_quorum(world);
    lose_power_while_second_lags(world);
    world.damage(1, "/journal/", Damage::kDelete, true);
    world.brokers.start(1);
    world.brokers.start(2);
    world.pass(10'000);
    CHECK(world.publish("q", 1, 5000) == 0);
    CHECK(world.view("q").vacant());
    CHECK_FALSE(world.view("q").needs_promotion());
    world.converge();
    CHECK(world.lost("q") == 0);
    CHECK(world.view("q").loss.epoch() == 0);
  }
}

TEST_CASE_IN(kMajority,
             "MR19: any two intact replicas elect a master with every confirmed message") {
  for (const std::uint32_t other : {1U, 3U}) {
    DiskWorld world(other);
    declare_quorum(world);
    lose_power_while_second_lags(world);
    world.brokers.start(2);
    world.brokers.start(other);
    REQUIRE(world.await([&] { return world.publish("q", 1) == 1; }));
    CHECK(world.lost("q") == 0);
  }
}

TEST_CASE_IN(kMajority, "MR19: a stale replica and one that lagged are compared with the third") {
  DiskWorld world(1);
  declare_quorum(world);
  const DiskWorld::Files before = world.files(1);
  lose_power_while_second_lags(world);
  for (const char* part : {"/journal", "/queues/"}) {
    world.damage(1, part, Damage::kStale, true, before);
  }
  world.brokers.start(1);
  world.brokers.start(2);
  REQUIRE(world.await([&] { return world.brokers.knows_all(1) && world.view("q").elects; }));
  REQUIRE(world.await([&] { return world.view("q").led(); }));
  bool confirms = false;
  SUBCASE("which replaces them") {}
  SUBCASE("or, if they have confirmed since, shows the loss") {
    confirms = true;
    REQUIRE(world.await([&] { return world.publish("q", 1) == 1; }));
  }
  world.converge();
  CHECK(world.lost("q") == (confirms ? 20 : 0));
  CHECK((world.view("q").loss.epoch() != 0) == confirms);
}

TEST_CASE_IN(kMajority, "MR19: a running replica that lagged is not promoted on its own") {
  DiskWorld world(2);
  declare_quorum(world);
  runtime::SimPaths& paths = world.brokers.world.network().paths();
  paths.cut_between({&world.brokers.host(2)}, {&world.brokers.host(1), &world.brokers.host(3)});
  REQUIRE(world.publish("q", 20, 300) == 20);
  world.brokers.kill(1);
  world.brokers.kill(3);
  world.pass(50);
  paths.heal_between({&world.brokers.host(2)}, {&world.brokers.host(1), &world.brokers.host(3)});
  world.brokers.start(3);
  world.through = 2;
  REQUIRE(world.await([&] { return world.publish("q", 1) == 1; }));
  CHECK(world.lost("q") == 0);
}

TEST_CASE_IN(kMajority,
             "MR19: former replicas that are a majority replace a master that stays away") {
  DiskWorld world(3);
  declare_quorum(world);
  world.brokers.kill(3);
  REQUIRE(world.await([&] { return world.publish("q", 1) == 1; }));
  REQUIRE(world.await([&] { return world.view("q").rule.slack == 0; }));
  // Node 3 votes, and cannot be synchronised.
  world.brokers.start(3);
  REQUIRE(world.await([&] { return world.brokers.serves(3); }));
  world.brokers.kill(2);
  world.brokers.kill(1);
  world.brokers.start(2);
  world.through = 2;
  REQUIRE(world.await([&] { return world.publish("q", 1) == 1; }));
  CHECK(world.lost("q") == 0);
}

}  // namespace ringtail::sim::mr19_electors
