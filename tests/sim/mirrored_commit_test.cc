// A transaction's commit waits until its acknowledgements outlive the queue's master.
#include "tests/sim/mirror_world.h"

namespace mirrored_commit_test {

using namespace ringtail::queue::test;

TEST_CASE("acknowledgements that were awaited survive their master") {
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

}  // namespace mirrored_commit_test
