// MR16: a former replica leads automatically only if nothing was confirmed without it.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::mr16_former {

TEST_CASE_IN(
    kFromLevel5All,
    "MR16: after a confirm that only the damaged replica had, the queue waits for promotion") {
  DiskWorld world(1);
  world.declare("q");
  world.publish_to_index("q", 200);
  world.stop(3);
  REQUIRE(world.publish("q", 5) == 5);
  world.stop(2);
  REQUIRE(world.publish("q", 7) == 7);
  world.stop(1);
  world.damage(1, "/index", Damage::kDelete, true);
  world.brokers.start_all();
  world.pass(20'000);
  REQUIRE(world.view("q").needs_promotion());
  CHECK(world.view("q").former_on(world.id(2))->length == 206);
  CHECK(world.propose(cluster::metadata::PromoteReplica{"/", "q", world.record("q")->qid}) ==
        cluster::metadata::Outcome::kDone);
  world.converge();
  CHECK(world.master_of("q") == 2);
  CHECK(world.view("q").loss.epoch() != 0);
  CHECK(world.lost("q") == 7);
  const auto files = world.files(1);
  CHECK(std::any_of(files.begin(), files.end(), [](const auto& one) {
    return one.first.starts_with("/data/set_aside/") && one.first.ends_with(".seg");
  }));
}

TEST_CASE_IN(kFromLevel5, "MR16: a restarted master reads its files before it confirms alone") {
  DiskWorld world(2);
  world.declare("q");
  REQUIRE(world.publish("q", 600) == 600);
  for (const std::uint32_t node : {3U, 2U, 1U}) world.stop(node);
  world.damage(1, "0030.seg", Damage::kFlip, true);
  world.brokers.start(1);
  CHECK(world.publish("q", 5, 10'000) == 0);
  world.converge();
  CHECK(world.lost("q") == 0);
}

TEST_CASE_IN(kFromLevel5All,
             "MR16: replacing the disk of the last in-sync replica keeps the former ones") {
  for (const bool confirms_alone : {false, true}) {
    DiskWorld world(3);
    amqp::FieldArray nodes;
    nodes.add(BrokerCluster::name_of(1)).add(BrokerCluster::name_of(2));
    world.declare("q", 1,
                  amqp::FieldTable().set("x-ha-policy", "nodes").set("x-ha-policy-params", nodes));
    REQUIRE(world.publish("q", 100) == 100);
    world.brokers.kill(2);
    world.pass(5000);
    if (confirms_alone) REQUIRE(world.publish("q", 1) == 1);
    world.brokers.kill(1);
    world.damage(1, "/data/", Damage::kDelete, true);
    world.brokers.start_all();
    world.pass(20'000);
    REQUIRE(world.view("q").needs_promotion() == confirms_alone);
    world.propose(cluster::metadata::PromoteReplica{"/", "q", world.record("q")->qid});
    world.converge();
    CHECK(world.lost("q") == (confirms_alone ? 1 : 0));
    CHECK((world.view("q").loss.epoch() != 0) == confirms_alone);
  }
}

TEST_CASE_IN(kFromLevel5,
             "MR16: a publish that a restarted master may have is not enqueued a second time") {
  DiskWorld world(4);
  amqp::FieldArray nodes;
  nodes.add(BrokerCluster::name_of(1)).add(BrokerCluster::name_of(2));
  world.declare("q", 1,
                amqp::FieldTable().set("x-ha-policy", "nodes").set("x-ha-policy-params", nodes));
  world.brokers.kill(2);
  world.pass(5000);
  // The confirm waits for a Raft commit, which this disk holds up.
  world.brokers.host(3).drive().set_hanging(true);
  AmqpClient client(world.brokers.client_host(1));
  client.connect("/", BrokerCluster::address_of(3));
  REQUIRE((client.await_open() && client.open_channel(1)));
  client.publish(1, "", "q", "1", false, std::string{0x10, 0, 2});
  world.pass(100);
  world.brokers.kill(1);
  world.brokers.start(1);
  world.brokers.host(3).drive().set_hanging(false);
  world.converge();
  CHECK(world.brokers.ready_in(*world.record("q")) == 1);
}

}  // namespace ringtail::sim::mr16_former
