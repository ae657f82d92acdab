// MR5: nothing is delivered before all slaves know that it may have been.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr5_marks {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

void go_on(MirrorWorld& world) { world.settle_for(3000); }

TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "a slave takes over with all that was confirmed, in its order, and marks what was out") {
  for (const char* body : {"1", "2", "3", "4"}) channel.publish(body);
  world.settle();
  consumer.consume();
  world.settle();
  CHECK(joined(consumer.delivered) == "1 2 3 4");
  consumer.ack(2);
  world.settle();
  world.lose(1);
  world.settle();
  CHECK(world.members() == "b c");
  consumer.delivered.clear();
  consumer.look();
  channel.publish("5");
  world.settle();
  CHECK(joined(consumer.delivered) == "3* 4* 5");
  CHECK(joined(channel.confirmed) == "1 2 3 4 5");
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "what has waited for a consumer goes out when the slaves know that") {
  channel.publish("1");
  world.settle();
  consumer.consume();
  world.deliver(4, 1);  // the consumer is there
  while (world.deliver(1, 4)) {
  }
  CHECK(joined(consumer.delivered).empty());
  world.settle();
  CHECK(joined(consumer.delivered) == "1");
}

TEST_CASE_IN(kEveryMode,
             "what was delivered before all nodes died is marked, whoever comes back first") {
  for (const std::uint32_t first : {1U, 2U}) {
    CAPTURE(first);
    const std::uint32_t second = 3 - first;
    MirrorWorld world(MirrorWorld::Disks::kKept);
    world.declare("q");
    MirrorChannel channel(world, "q");
    MirrorChannel consumer(world, "q");
    channel.persistent = true;
    consumer.consume();
    world.settle();
    for (const char* body : {"1", "2", "3"}) channel.publish(body);
    go_on(world);
    REQUIRE(joined(consumer.delivered) == "1 2 3");
    for (const std::uint32_t id : {1U, 2U, 3U}) world.kill(id);
    for (const std::uint32_t id : {1U, 2U, 3U}) world.declare_down(id, 1);
    world.come_back(first, 2);
    go_on(world);
    // MR19. With majority confirms the election waits for a second replica.
    REQUIRE((world.mode.majority ? world.record()->view->vacant() : world.master() == first));
    world.come_back(second, 2);
    go_on(world);
    SUBCASE("") {}
    SUBCASE("and whoever follows") {
      const std::uint32_t winner = world.master();
      world.settle_for(3000);  // until the slack is lowered
      world.lose(winner, 2);
      go_on(world);
      REQUIRE(world.master() == 3 - winner);
    }
    consumer.delivered.clear();
    consumer.look();
    go_on(world);
    CHECK(joined(consumer.delivered) == "1* 2* 3*");
  }
}

TEST_CASE_IN(kEveryMode,
             "what was delivered before the queue had mirrors is marked by whoever leads next") {
  MirrorWorld world;
  world.declare_plain("q");
  MirrorChannel channel(world, "q");
  MirrorChannel consumer(world, "q");
  consumer.consume();
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle();
  REQUIRE(joined(consumer.delivered) == "1 2");
  world.mirror_all({"a", "b"});
  go_on(world);
  REQUIRE(world.members() == "a b");
  world.lose(1);
  go_on(world);
  consumer.delivered.clear();
  consumer.look();
  go_on(world);
  CHECK(joined(consumer.delivered) == "1* 2*");
}

TEST_CASE_IN(kEveryMode,
             "what the only copy has delivered is marked by one that has joined since") {
  MirrorWorld world;
  world.declare_plain("q");
  world.mirror_all({"a"});
  MirrorChannel channel(world, "q");
  MirrorChannel consumer(world, "q");
  consumer.consume();
  world.settle();
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle();
  REQUIRE(joined(consumer.delivered) == "1 2");
  world.mirror_all({"a", "b"});
  go_on(world);
  REQUIRE(world.members() == "a b");
  world.lose(1);
  go_on(world);
  consumer.delivered.clear();
  consumer.look();
  go_on(world);
  CHECK(joined(consumer.delivered) == "1* 2*");
}

// The restart finds it with a second copy that joins: it has not been alone since.
TEST_CASE_IN(kEveryMode,
             "what was delivered before a restart is marked by one that has joined since") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.declare_plain("q");
  world.mirror_all({"a"});
  MirrorChannel channel(world, "q");
  MirrorChannel consumer(world, "q");
  channel.persistent = true;
  consumer.consume();
  go_on(world);
  for (const char* body : {"1", "2"}) channel.publish(body);
  go_on(world);
  REQUIRE(joined(consumer.delivered) == "1 2");
  world.lose(1);
  world.mirror_all({"a", "b"});
  world.come_back(1, 2);
  go_on(world);
  REQUIRE(world.members() == "a b");
  world.lose(1, 2);
  go_on(world);
  consumer.delivered.clear();
  consumer.look();
  go_on(world);
  CHECK(joined(consumer.delivered) == "1* 2*");
}

TEST_CASE_IN(kEveryMode, "the only replica marks its deliveries after its node was declared down") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.mirrors.nodes = {"a"};
  world.declare("q");
  MirrorChannel channel(world, "q");
  channel.consume();
  channel.publish("1");
  go_on(world);
  world.declare_down(1, 1);
  world.settle();
  world.go_on(1, 2);
  go_on(world);
  channel.look();
  go_on(world);
  CHECK(joined(channel.delivered) == "1 1*");
}

}  // namespace mr5_marks
