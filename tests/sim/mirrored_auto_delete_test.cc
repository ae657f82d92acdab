// Auto-delete queues that get another master: their consumers come back, or never.
#include <doctest/doctest.h>

#include <memory>

#include "tests/sim/mirror_world.h"

namespace mirrored_auto_delete_test {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

struct AutoDelete {
  AutoDelete() : first(world, "q"), second(world, "q") {
    world.auto_delete = true;
    world.declare("q");
  }
  void lose_master() {
    const std::uint32_t master = world.master();
    world.lose(master);
    world.settle();
  }
  void pass_seconds(int count) {
    for (int passed = 0; passed < count; ++passed) {
      world.pass(1000);
      world.settle();
    }
  }

  MirrorWorld world;
  MirrorChannel first;
  MirrorChannel second;
};

TEST_CASE_IN(kEveryMode,
             "an auto-delete queue goes when its consumers do not come back to another master") {
  AutoDelete queue;
  queue.first.consume();
  queue.world.settle();
  queue.lose_master();
  queue.lose_master();
  queue.pass_seconds(25);
  CHECK(queue.world.record() != nullptr);
  queue.pass_seconds(10);
  CHECK(queue.world.record() == nullptr);
}

TEST_CASE_IN(kEveryMode,
             "an auto-delete queue stays for who is still on his way, and goes with the last one") {
  AutoDelete queue;
  queue.first.consume();
  queue.second.consume();
  queue.world.settle();
  queue.lose_master();
  queue.first.look();
  queue.world.settle();
  queue.first.end();
  queue.pass_seconds(5);
  REQUIRE(queue.world.record() != nullptr);
  queue.second.look();
  queue.pass_seconds(40);
  REQUIRE(queue.world.record() != nullptr);
  queue.second.end();
  queue.world.settle();
  CHECK(queue.world.record() == nullptr);
}

TEST_CASE_IN(kEveryMode,
             "a mirror that joined later knows that an auto-delete queue had consumers") {
  AutoDelete queue;
  queue.world.kill(3);
  queue.world.declare_down(3, 1);
  queue.first.consume();
  queue.world.settle();
  queue.world.come_back(3, 2);
  queue.pass_seconds(2);
  queue.lose_master();
  queue.lose_master();
  REQUIRE(queue.world.members() == "c");
  queue.pass_seconds(35);
  CHECK(queue.world.record() == nullptr);
}

TEST_CASE_IN(kEveryMode,
             "an auto-delete queue that had consumers before it had mirrors goes like others") {
  MirrorWorld world;
  world.auto_delete = true;
  world.declare_plain("q");
  MirrorChannel consumer(world, "q");
  consumer.consume();
  world.settle();
  world.mirror_all({"a", "b"});
  for (int passed = 0; passed < 5; ++passed) {
    world.settle();
    world.pass(1000);
  }
  REQUIRE(world.members() == "a b");
  world.lose(1);
  for (int passed = 0; passed < 35; ++passed) {
    world.settle();
    world.pass(1000);
  }
  CHECK(world.record() == nullptr);
}

TEST_CASE_IN(kEveryMode, "an auto-delete queue that nobody has consumed from stays") {
  AutoDelete queue;
  queue.lose_master();
  queue.pass_seconds(40);
  CHECK(queue.world.record() != nullptr);
}

}  // namespace mirrored_auto_delete_test
