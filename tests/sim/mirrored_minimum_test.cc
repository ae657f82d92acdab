// ha-min-in-sync: publishes are refused while fewer copies are in sync.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace ringtail::queue::test {

TEST_CASE_IN(kEveryMode,
             "publishes are refused while fewer copies are in sync than the queue asks for") {
  MirrorWorld world;
  metadata::QueueOptions options;
  options.min_in_sync = 2;
  world.declare("q", options);
  MirrorChannel channel(world, "q");
  channel.publish("1");
  world.settle();
  world.lose(3);
  world.settle();
  CHECK(world.members() == "a b");
  channel.publish("2");
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2");
  world.lose(2);
  world.settle();
  CHECK(world.members() == "a");
  channel.publish("3");
  channel.publish("4");
  world.settle();
  CHECK(joined(channel.rejected) == "3 4");
  world.come_back(2, 2);
  world.settle();
  REQUIRE(world.members() == "a b");
  channel.publish("5");
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2 5");
  CHECK(channel.unsettled.empty());
  // What was refused stays so under another master.
  world.lose(1);
  world.settle();
  channel.look();
  MirrorChannel consumer(world, "q");
  consumer.consume();
  world.settle();
  CHECK(joined(consumer.delivered) == "1 2 5");
}

TEST_CASE_IN(kEveryMode,
             "dead letters wait until as many copies are in sync as their queue asks for") {
  MirrorWorld world;
  world.send_dead_letters_to("dead");
  metadata::QueueOptions options;
  options.min_in_sync = 3;
  world.declare("dead", options);
  options = {};
  options.dead_letter_exchange = "x";
  world.declare("q", options);
  world.lose(3);
  world.settle();
  MirrorChannel channel(world, "q");
  channel.consume();
  for (const char* body : {"1", "2", "3"}) channel.publish(body);
  world.settle();
  channel.reject(2);
  world.settle();
  channel.reject(1);
  world.settle();
  MirrorChannel consumer(world, "dead");
  consumer.consume();
  world.settle();
  CHECK(consumer.delivered.empty());
  world.come_back(3, 2);
  world.settle();
  REQUIRE(world.members("dead") == "a b c");
  CHECK(joined(consumer.delivered) == "1 2 3");
}

}  // namespace ringtail::queue::test
