// A transaction's commit waits until its acknowledgements outlive the queue's master.
#include "tests/sim/mirror_world.h"

namespace mirrored_commit_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_IN(kEveryMode, "acknowledgements that were awaited survive their master") {
  MirrorStageOnDisks stage;
  MirrorWorld& world = stage.world;
  stage.channel.publish("input");
  stage.consumer.consume();
  world.settle();
  stage.consumer.ack(1);
  stage.consumer.await_acks();
  for (int round = 0; round < 10; ++round) {
    while (world.deliver(4, 1) || world.deliver(1, 4)) {
    }
    world.pass(30);
  }
  CHECK(stage.consumer.answers.empty());
  for (int round = 0; round < 100 && stage.consumer.answers.empty(); ++round) {
    world.deliver_each();
    world.pass(1);
  }
  REQUIRE(stage.consumer.answers.size() == 1);
  world.lose(1);
  world.settle_for(1000);
  CHECK(world.process().stats().messages_ready == 0);
}

TEST_CASE_IN(kEveryMode, "a commit that waits for the disk is answered however the wait ends") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.declare_plain("q");
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("input");
  channel.consume();
  world.settle_for(100);
  runtime::SimDrive& drive = world.hosts[0]->drive();
  drive.set_hanging(true);
  channel.ack(1);
  channel.await_acks();
  world.settle_for(1000);
  CHECK(channel.answers.empty());
  std::size_t answers = 1;
  SUBCASE("the disk continues") { drive.set_hanging(false); }
  SUBCASE("the write fails") {
    drive.fail_call(runtime::SimDiskCall::kSync, 1, runtime::Code::kIo, 1000);
    drive.set_hanging(false);
  }
  SUBCASE("the queue is deleted") { channel.ask<Delete>(); }
  SUBCASE("the channel's node is lost, and nothing is sent to its next incarnation") {
    world.cut_off(4, 1);
    world.go_on(4, 2);
    drive.set_hanging(false);
    answers = 0;
  }
  world.settle_for(1000);
  CHECK(channel.answers.size() == answers);
  drive.set_hanging(false);
}

}  // namespace mirrored_commit_test
