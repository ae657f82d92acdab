// MR18: nothing is confirmed on fewer replicas than the queue was declared with.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::mr18_minimum {

TEST_CASE_IN(kFromLevel5All,
             "MR18: a quorum queue confirms on two of three, a classic queue on the last node") {
  DiskWorld world(1);
  world.declare("quorum", 1, amqp::FieldTable().set("x-queue-type", "quorum"));
  world.declare("classic");
  CHECK(world.view("quorum").members.size() == 3);
  world.stop(3);
  CHECK(world.publish("quorum", 5) == 5);
  world.stop(2);
  CHECK(world.publish("quorum", 5) == 0);
  CHECK(world.publish("classic", 5) == 5);
  world.brokers.start(2);
  CHECK(world.publish("quorum", 5) == 5);
  CHECK(world.refused == 0);
}

TEST_CASE_IN(kFromLevel5, "MR18: a minority confirms no transient message either") {
  DiskWorld world(1);
  world.declare("q", 1, amqp::FieldTable().set("x-queue-type", "quorum"));
  for (const std::uint32_t node : {3U, 2U}) world.stop(node);
  const auto client = world.connect(1);
  client->send(1, amqp::ConfirmSelect{});
  client->publish(1, "", "q", "transient");
  const auto confirmed = [&client] {
    client->poll();
    ServerFrame frame;
    return client->take<amqp::BasicAck>(1, frame);
  };
  CHECK_FALSE(world.await(confirmed, 5000));
  world.brokers.start(2);
  CHECK(world.await(confirmed));
}

TEST_CASE_IN(kFromLevel5, "MR18: publishes under way are refused when too few replicas remain") {
  DiskWorld world(2);
  world.declare("q", 1, amqp::FieldTable().set("x-ha-policy", "all").set("x-ha-min-in-sync", 3));
  world.converge();
  world.through = 1;
  REQUIRE(world.publish("q", 1) == 1);
  world.brokers.freeze(3);
  CHECK(world.publish("q", 20) == 0);
  CHECK(world.refused == 20);
}

TEST_CASE_IN(kFromLevel5, "MR18: a short pause after a long idle time evicts no replica") {
  DiskWorld world(3);
  // With a lower minimum the mirror would be demoted (GM17).
  world.declare("q", 1, amqp::FieldTable().set("x-ha-policy", "all").set("x-ha-min-in-sync", 3));
  world.converge();
  REQUIRE(world.publish("q", 1) == 1);
  world.pass(20'000);
  world.through = 1;
  const std::uint64_t revision = world.view("q").revision;
  world.brokers.host(3).drive().set_hanging(true);
  world.brokers.freeze(3);
  CHECK(world.publish("q", 1, 700) == 0);
  world.brokers.host(3).drive().set_hanging(false);
  world.converge();
  world.pass(3000);
  CHECK(world.view("q").revision == revision);
}

}  // namespace ringtail::sim::mr18_minimum
