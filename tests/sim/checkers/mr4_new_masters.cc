// MR4: a new master serves nobody before the first entry of its epoch is committed.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr4_new_masters {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a new master serves when all have the first entry of its epoch") {
  consumer.consume();
  channel.publish("1");
  world.settle();
  CHECK(joined(consumer.delivered) == "1");
  consumer.delivered.clear();
  world.lose(1);
  // Node b leads, and c has not heard of it.
  for (int round = 0; round < 5; ++round) {
    for (const std::uint32_t id : {2U, 4U}) {
      while (world.apply(id)) {
      }
    }
    consumer.look();
    world.deliver(4, 2);
  }
  CHECK(world.master() == 2);
  CHECK(joined(consumer.delivered).empty());
  CHECK(world.node(2).registry->find(world.record()->qid) == nullptr);
  world.settle();
  CHECK(joined(consumer.delivered) == "1*");
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a new master does not serve while its first entry is on its way") {
  const auto& to_c = world.links[{2, 3}];
  const auto entry_is_next = [&to_c] {
    return !to_c.empty() && to_c.front().letter->kind == ringtail::gm::kHandOn &&
           !static_cast<const ringtail::gm::HandOnLetter&>(*to_c.front().letter)
                .frame.entries.empty();
  };
  world.lose(1);
  for (int round = 0; round < 20; ++round) {
    for (const std::uint32_t id : {2U, 3U, 4U}) world.apply(id);
    if (!entry_is_next()) world.deliver(2, 3);
    world.deliver(3, 2);
  }
  REQUIRE(entry_is_next());
  CHECK(world.node(2).registry->find(world.record()->qid) == nullptr);
  world.settle();
  CHECK(world.node(2).registry->find(world.record()->qid) != nullptr);
}

}  // namespace mr4_new_masters
