// MR12: when all who had everything have ended, who has most on its disk of those that come back
// soon leads.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr12_elections {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStageOnDisks,
                     "of those that are back when all have died the one that has most leads") {
  channel.publish("1");
  world.settle();
  // On the disks of b and c, and not on that of a.
  auto& slow = world.hosts[0]->drive().options();
  slow.crash_keeps = 0;
  slow.crash_forgets = 1;
  slow.sync_min_ns = slow.sync_max_ns = 10'000 * ringtail::runtime::kMillisecondNs;
  channel.publish("2");
  for (int round = 0; round < 20; ++round) {
    world.deliver_each();
    world.sim.run_for(10 * ringtail::runtime::kMillisecondNs);
  }
  for (const std::uint32_t node : {1U, 2U, 3U}) world.kill(node, node == 1);
  slow = {};
  for (const std::uint32_t node : {1U, 2U, 3U}) world.declare_down(node, 1);
  world.come_back(1, 2);
  world.settle();
  CHECK((world.mode.majority ? world.record()->view->vacant() : world.master() == 1));
  CHECK(world.record()->view->elects == !world.mode.majority);  // MR19
  world.come_back(2, 2);
  world.settle_for(6000);
  CHECK(world.members() == "b a");
  CHECK(world.kept_aside(1).empty());
  CHECK(world.kept_aside(2).empty());
  MirrorChannel drain(world, "q");
  drain.consume(true);
  world.settle();
  // From level 1, the winner does not trust its disk to show all that was delivered.
  CHECK(joined(drain.delivered) == (world.mode.level == 0 ? "1 2" : "1* 2*"));
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStageOnDisks,
                     "who is alone when all have died does not wait for ever, unless it may lag") {
  channel.publish("1");
  world.settle();
  for (const std::uint32_t id : {1U, 2U, 3U}) {
    world.lose(id);
  }
  world.come_back(3, 2);
  world.settle();
  CHECK(world.record()->view->elects == !world.mode.majority);  // MR19
  world.settle_for(2400);
  if (world.mode.majority) {
    CHECK(world.record()->view->vacant());
  } else {
    CHECK(world.members() == "c");
  }
}

}  // namespace mr12_elections
