// A publish that a mirrored queue has refused stays refused when its channel sends it again.
#include <string>
#include <vector>

#include "tests/sim/mirror_world.h"

namespace mirrored_refusal_test {

using namespace ringtail;
using namespace ringtail::queue::test;

TEST_CASE_IN(kEveryMode,
             "a mirror that joined after a refusal does not confirm the resent publish") {
  using Names = std::vector<std::string>;
  // With two nodes, the master is the only replica when it refuses.
  for (const Names& nodes : {Names{"a", "b", "c"}, Names{"a", "b"}}) {
    CAPTURE(nodes.size());
    MirrorWorld world;
    if (world.mode.majority && nodes.size() == 2) continue;  // MR18: one replica settles nothing
    world.mirrors.nodes = nodes;
    metadata::QueueOptions options;
    options.max_length = 1;
    options.overflow = metadata::Overflow::kRejectPublish;
    world.declare("q", options);
    world.lose(2);
    world.settle();
    MirrorChannel channel(world, "q");
    channel.publish("taken");
    channel.publish("refused");
    for (int round = 0; round < 10; ++round) {
      world.deliver_each(3);
      world.links[{1, 4}].clear();
    }
    REQUIRE(world.process().stats().messages_ready == 1);
    world.come_back(2, 2);
    world.settle_for(3000);
    world.log.push_back(metadata::TransferQueue{"/", "q", world.record()->qid, NodeId{2}});
    world.settle();
    REQUIRE(world.master() == 2);
    REQUIRE(channel.unsettled.size() == 2);
    channel.look();
    world.settle();
    CHECK(joined(channel.confirmed) == "taken");
    CHECK(joined(channel.rejected) == "refused");
  }
}

}  // namespace mirrored_refusal_test
