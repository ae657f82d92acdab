// MR11: a copy that lacks something leads only where nobody else can, if it may.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr11_unsynced {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

// 1 and 2 are in the queue on a alone, 3 on all three: b and c wait to be synchronised.
struct Lacking {
  explicit Lacking(bool allowed) : channel(world, "q") {
    world.mirrors.automatic_sync = false;
    world.mirrors.promote_unsynced_on_failure = allowed;
    world.declare("q");
    channel.publish("1");
    channel.publish("2");
    world.settle();
    for (const std::uint32_t id : {2U, 3U}) {
      world.lose(id);
      world.settle();
      world.come_back(id, 2);
      pass(300);
    }
    channel.publish("3");
    pass(300);
    CHECK(world.members() == "a b? c?");
    CHECK(joined(channel.confirmed) == (world.mode.majority ? "1 2" : "1 2 3"));  // MR18
  }
  void pass(std::uint64_t ms) {
    for (int round = 0; round < 10; ++round) {
      world.settle();
      world.pass(ms / 10);
    }
    world.settle();
  }
  void lose_master() {
    world.lose(1);
    pass(4000);
    CHECK(world.members() == "a! b? c?");
  }

  MirrorWorld world;
  MirrorChannel channel;
};

TEST_CASE_IN(kEveryMode, "where it is allowed a mirror that lacks something leads after a while") {
  Lacking lacking(true);
  lacking.lose_master();
  lacking.channel.publish("4");
  lacking.pass(2000);
  CHECK(lacking.world.members() == "b c?");
  CHECK(lacking.world.record()->view->loss.epoch() == 2);
  lacking.channel.look();
  lacking.pass(1000);
  CHECK(joined(lacking.channel.confirmed) == (lacking.world.mode.majority ? "1 2" : "1 2 3 4"));
  MirrorChannel drain(lacking.world, "q");
  drain.consume(true);
  lacking.pass(5000);
  CHECK(joined(drain.delivered) == "3 4");
  // All that is older has left the queue.
  CHECK(lacking.world.members() == "b c");
  CHECK(joined(lacking.channel.confirmed) == "1 2 3 4");
}

TEST_CASE_IN(kEveryMode, "where it is not allowed the queue waits for one who has everything") {
  Lacking lacking(false);
  lacking.lose_master();
  lacking.pass(60'000);
  CHECK(lacking.world.members() == "a! b? c?");
}

TEST_CASE_IN(kConfirmAll,
             "a master that one may replace who lacks something confirms under a lease alone") {
  bool allowed = true;
  SUBCASE("the policy allows the promotion") {}
  SUBCASE("an operator could allow it without the master's knowledge") { allowed = false; }
  Lacking lacking(allowed);
  lacking.world.node(1).holds_lease = false;
  lacking.world.pass(1);
  lacking.channel.publish("4");
  lacking.pass(1000);
  CHECK(joined(lacking.channel.confirmed) == "1 2 3");
  lacking.world.node(1).holds_lease = true;
  lacking.pass(1000);
  CHECK(joined(lacking.channel.confirmed) == "1 2 3 4");
}

TEST_CASE_IN(
    kEveryMode,
    "a master that one may replace who lacks something lets dead letters go under a lease") {
  MirrorWorld world;
  world.mirrors.automatic_sync = false;
  world.mirrors.promote_unsynced_on_failure = true;
  world.send_dead_letters_to("dead");
  world.declare_plain("dead");
  metadata::QueueOptions options;
  options.dead_letter_exchange = "x";
  world.declare("q", options);
  MirrorChannel channel(world, "q");
  channel.consume();
  channel.publish("1");
  world.settle();
  for (const std::uint32_t id : {2U, 3U}) {
    world.lose(id);
    world.settle();
  }
  world.come_back(2, 2);
  world.settle_for(3000);
  REQUIRE(world.members() == "a b?");
  world.node(1).holds_lease = false;
  world.pass(1);
  channel.reject(1);
  world.settle();
  CHECK(world.process("dead").stats().messages_ready == 0);
  world.node(1).holds_lease = true;
  world.pass(250);
  world.settle();
  CHECK(world.process("dead").stats().messages_ready == 1);
}

}  // namespace mr11_unsynced
