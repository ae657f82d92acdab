// MR1: whatever happens to the queue goes round the ring as a change, in one order.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr1_changes {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a purge leaves what is handed out, on every mirror") {
  consumer.consume();
  channel.publish("1");
  channel.publish("2");
  world.settle();
  consumer.ack(1);
  world.settle();
  MirrorChannel other(world, "q");
  other.ask<Purge>();
  world.settle();
  world.lose(1);
  world.settle();
  consumer.delivered.clear();
  consumer.look();
  world.settle();
  CHECK(joined(consumer.delivered) == "2*");
}

TEST_CASE_IN(kEveryMode,
             "how often a message came back every mirror knows, also one that joined later") {
  for (const std::uint32_t joins : {0U, 2U}) {
    CAPTURE(joins);
    MirrorWorld world;
    metadata::QueueOptions options;
    options.delivery_limit = std::uint64_t{2};
    world.declare("q", options);
    MirrorChannel channel(world, "q");
    channel.publish("1");
    if (joins != 0) {
      world.lose(joins);
    }
    const auto take_and_leave = [&world] {
      MirrorChannel consumer(world, "q");
      consumer.consume();
      world.settle();
      CHECK(consumer.delivered.size() == 1);
      consumer.end();
      world.settle();
    };
    take_and_leave();
    take_and_leave();
    if (joins != 0) world.come_back(joins, 2);
    world.settle_for(3000);
    REQUIRE(world.record()->view->members.back().in_sync);
    while (world.record()->view->members.size() > 1) {
      const std::uint32_t master = world.master();
      world.lose(master);
      world.settle();
    }
    CHECK(world.process().stats().messages_ready == 1);
    take_and_leave();
    CHECK(world.process().stats().messages_ready == 0);
  }
}

// What it has asked the metadata for is of a view that is not in force any more, too.
TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "a mirror that cannot read a change joins anew, whatever else the view does meanwhile") {
  channel.publish("1");
  world.settle();
  channel.publish("2");
  world.deliver(4, 1);
  auto& to_b = world.links[{1, 2}];
  REQUIRE(!to_b.empty());
  REQUIRE(to_b.front().letter->kind == ringtail::gm::kHandOn);
  auto& frame =
      ringtail::runtime::letter_cast<ringtail::gm::HandOnLetter>(*to_b.front().letter).frame;
  REQUIRE(frame.entries.size() == 1);
  const std::uint8_t none = 0xFF;
  frame.entries[0].changes = ringtail::runtime::Bytes::copy({&none, 1});
  world.declare_down(3, 1);
  for (const std::uint32_t id : {1U, 4U}) {
    while (world.apply(id)) {
    }
  }
  world.kill(3);
  world.settle_for(12'000);
  CHECK(world.members() == "a b");
  CHECK(joined(channel.confirmed) == "1 2");
  world.lose(1);
  world.settle();
  consumer.consume(true);
  world.settle();
  CHECK(joined(consumer.delivered) == "1 2");
}

}  // namespace mr1_changes
