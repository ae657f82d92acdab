// MR10: nothing is handed out that another copy may hand out, too.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr10_leases {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a master without a lease delivers nothing until it has one again") {
  consumer.consume();
  channel.publish("1");
  world.settle();
  world.node(1).holds_lease = false;
  world.pass(1);
  channel.publish("2");
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2");  // all have it
  CHECK(joined(consumer.delivered) == "1");
  world.node(1).holds_lease = true;
  world.pass(250);
  world.settle();
  CHECK(joined(consumer.delivered) == "1 2");
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a master that is the only one in sync delivers without a lease") {
  for (const std::uint32_t id : {2U, 3U}) {
    world.lose(id);
  }
  world.settle();
  CHECK(world.members() == "a");
  consumer.consume();
  world.node(1).holds_lease = false;
  world.pass(1);
  channel.publish("1");
  world.settle();
  // MR19. With majority confirms the former replicas may elect another master.
  CHECK(joined(consumer.delivered) == (world.mode.majority ? "" : "1"));
}

}  // namespace mr10_leases
