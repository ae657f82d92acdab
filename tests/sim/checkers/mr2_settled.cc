// MR2: a publish is settled when it is committed.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr2_settled {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "what is published to a mirrored queue is confirmed when all mirrors have it") {
  CHECK(world.members() == "a b c");
  channel.publish("1");
  world.deliver(4, 1);  // to the master, which hands it on
  CHECK(joined(channel.confirmed).empty());
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage, "a master that is cut off confirms nothing") {
  channel.publish("1");
  world.settle();
  // It hears of nothing that the others agree on.
  world.declare_down(1, 1);
  for (const std::uint32_t id : {2U, 3U, 4U}) {
    while (world.apply(id)) {
    }
  }
  const auto before = world.node(1).applied;
  channel.look();
  for (int step = 0; step < 20; ++step) {
    world.deliver_each();
  }
  CHECK(world.node(1).applied == before);
  ServedQueue* former = world.node(1).registry->find(world.record()->qid);
  REQUIRE(former != nullptr);
  CHECK(world.master() == 2);
}

// The journal tells once; what came while it wrote is kept a moment later.
TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStageOnDisks,
                     "what comes while the disks write is settled when they have it, too") {
  std::string all;
  for (int number = 1; number <= 20; ++number) {
    channel.publish(std::to_string(number));
    all += (number == 1 ? "" : " ") + std::to_string(number);
    for (int round = 0; round < 6; ++round) {
      world.deliver_each(3);
    }
    world.pass(1);
  }
  for (int round = 0; round < 5; ++round) world.settle();
  CHECK(joined(channel.confirmed) == all);
  CHECK(world.members() == "a b c");
}

TEST_CASE_IN(kEveryMode,
             "what waits for the disk when a queue loses its mirrors is settled all the same") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.declare_plain("q");
  world.mirror_all({"a"});
  world.settle();
  REQUIRE(world.members() == "a");
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("1");
  world.deliver(4, 1);
  REQUIRE(joined(channel.confirmed).empty());
  world.log.push_back(metadata::DeletePolicy{"/", "ha"});
  for (const std::uint32_t id : {1U, 2U, 3U, 4U}) {
    while (world.apply(id)) {
    }
  }
  REQUIRE(world.record()->view == nullptr);
  for (int round = 0; round < 5; ++round) world.settle();
  CHECK(joined(channel.confirmed) == "1");
}

// The line between them has begun anew.
TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "what the master has taken already and comes again is not confirmed sooner for that") {
  channel.publish("1");
  world.deliver(4, 1);
  channel.send_again();
  world.deliver(4, 1);
  while (world.deliver(1, 4)) {
  }
  CHECK(joined(channel.confirmed).empty());
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_IN(kConfirmAll, "what is persistent is confirmed when the slowest disk has it") {
  for (const std::uint32_t slow : {1U, 2U, 3U}) {
    CAPTURE(slow);
    MirrorWorld world(MirrorWorld::Disks::kKept);
    world.declare("q");
    MirrorChannel transient(world, "q");
    MirrorChannel channel(world, "q");
    channel.persistent = true;
    auto& disk = world.hosts[slow - 1]->drive().options();
    disk.sync_min_ns = disk.sync_max_ns = 1000 * ringtail::runtime::kMillisecondNs;
    transient.publish("1");
    channel.publish("2");
    world.settle();
    CHECK(joined(transient.confirmed) == "1");
    CHECK(joined(channel.confirmed).empty());
    world.pass(1500);
    world.settle();
    CHECK(joined(channel.confirmed) == "2");
  }
}

TEST_CASE_IN(kMajority, "a persistent message is confirmed when any two of three disks have it") {
  for (const std::uint32_t first : {0U, 1U, 2U}) {
    CAPTURE(first);
    MirrorStageOnDisks stage;
    auto& second = stage.world.hosts[(first + 1) % 3]->drive();
    auto& third = stage.world.hosts[(first + 2) % 3]->drive();
    second.set_hanging(true);
    third.set_hanging(true);
    stage.channel.publish("1");
    stage.world.settle();
    CHECK(stage.channel.confirmed.empty());
    second.set_hanging(false);
    stage.world.settle_for(300);
    CHECK(joined(stage.channel.confirmed) == "1");
    CHECK(stage.world.members() == "a b c");
    third.set_hanging(false);
  }
}

}  // namespace mr2_settled
