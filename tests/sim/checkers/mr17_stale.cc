// MR17: a master that was elected on the evidence of its own disk is compared with former replicas.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::mr17_stale {

TEST_CASE("MR17: a stale master is replaced, or the loss is reported if it has confirmed since") {
  for (const bool confirms_alone : {false, true}) {
    DiskWorld world(1);
    world.declare("q");
    REQUIRE(world.publish("q", 100) == 100);
    world.pass(1000);
    const DiskWorld::Files before = world.files(1);
    REQUIRE(world.publish("q", 50) == 50);
    for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
    for (const char* part : {"/journal", "/queues/"})
      world.damage(1, part, Damage::kStale, true, before);
    world.brokers.start(1);
    world.pass(10'000);
    REQUIRE(world.view("q").led());
    if (confirms_alone) REQUIRE(world.publish("q", 1) == 1);
    world.converge();
    CHECK(world.lost("q") == (confirms_alone ? 50 : 0));
    CHECK((world.view("q").lossy_epoch != 0) == confirms_alone);
  }
}

TEST_CASE("MR17: a master that may still be replaced sends no dead letters") {
  DiskWorld world(1);
  world.declare("dead");
  amqp::FieldTable arguments;
  arguments.set("x-ha-policy", "all");
  arguments.set("x-message-ttl", std::int64_t{30'000});
  arguments.set("x-dead-letter-exchange", "");
  arguments.set("x-dead-letter-routing-key", "dead");
  world.declare("q", 1, arguments);
  REQUIRE(world.publish("q", 100) == 100);
  world.pass(1000);
  const DiskWorld::Files before = world.files(1);
  REQUIRE(world.publish("q", 50) == 50);
  for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
  for (const char* part : {"/journal", "/queues/"})
    world.damage(1, part, Damage::kStale, true, before);
  world.pass(40'000);
  world.brokers.start(1);
  REQUIRE(world.await([&] { return world.brokers.knows_all(1) && world.view("q").led(); }));
  world.pass(500);
  CHECK(world.brokers.ready_in(*world.record("dead")) == 0);
  world.converge();
  world.pass(5000);
  CHECK(world.brokers.ready_in(*world.record("q")) == 0);
  CHECK(world.brokers.ready_in(*world.record("dead")) == 150);
}

TEST_CASE("MR17: messages that a stale master brings back are marked redelivered") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    DiskWorld world(seed);
    world.declare("q");
    REQUIRE(world.publish("q", 6) == 6);
    world.pass(1000);
    const DiskWorld::Files before = world.files(1);
    world.consume("q", seed % 2 == 0 ? 6 : 3);
    for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
    world.damage(1, "/journal", Damage::kStale, true, before);
    world.converge();
    CHECK(world.lost("q") == 0);  // it checks the marks
  }
}

}  // namespace ringtail::sim::mr17_stale
