// MR3: what comes again is recognised, and what was never committed may come again.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr3_repeats {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_IN(kEveryMode, "what was under way when the master died is enqueued once") {
  for (int steps = 0; steps < 12; ++steps) {
    MirrorWorld world;
    world.declare("q");
    MirrorChannel channel(world, "q");
    for (const char* body : {"1", "2", "3"}) channel.publish(body);
    // However far it got.
    for (int step = 0; step < steps; ++step) {
      world.deliver(4, 1);
      world.deliver(1, 2);
      if (step % 2 == 1) world.deliver(2, 3);
      if (step % 3 == 2) world.deliver(2, 1);
      if (step % 4 == 3) world.deliver(3, 1);
    }
    world.lose(1);
    world.settle();
    channel.look();
    world.settle();
    CHECK(joined(channel.confirmed) == "1 2 3");
    MirrorChannel consumer(world, "q");
    consumer.consume(true);
    world.settle();
    CHECK(joined(consumer.delivered) == "1 2 3");
  }
}

// A master that took something, lost its place before that was committed, and is master again.
TEST_CASE_IN(kEveryMode, "what was taken and never committed is taken when it comes again") {
  MirrorWorld world;
  const Qid qid = world.declare("q");
  MirrorChannel channel(world, "q");
  channel.publish("1");
  world.deliver(4, 1);  // taken, and nobody else has it
  world.drop_to_mirrors();
  for (const std::uint32_t to : {2U, 1U}) {
    world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{to}});
    world.settle_log();
    if (to == 2 && world.mode.direct()) {
      // GM15. The new master would fetch the entry from an in-sync member.
      const metadata::QueueView& view = *world.record()->view;
      world.log.push_back(metadata::ChangeView{"/", "q", qid, view.epoch, view.revision,
                                               metadata::ViewChangeKind::kDemote, NodeId{1}, 1});
      while (world.apply(1) || world.apply(2) || world.apply(3)) {
      }
      world.links[{2, 1}].clear();  // the request for that entry
      // Node a answers before c does, so it keeps its log and its record of publishers (GM8).
      for (int round = 0; round < 10; ++round) {
        while (world.deliver(1, 2) || world.deliver(2, 1)) {
        }
        world.deliver(2, 3);
        world.deliver(3, 2);
      }
    }
    world.settle();
  }
  REQUIRE(world.master() == 1);
  REQUIRE(world.process().stats().messages_ready == 0);
  channel.look();
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  MirrorChannel consumer(world, "q");
  consumer.consume(true);
  world.settle();
  CHECK(joined(consumer.delivered) == "1");
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage, "what its channel has refused is not waited for") {
  channel.publish("1");
  world.settle();
  channel.refuse(3);
  channel.publish("5");
  world.settle();
  CHECK(joined(channel.confirmed) == "1 5");
  CHECK(world.process().stats().messages_ready == 2);
}

// The processes live on: all nodes were cut off for a while.
TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a copy that goes on in another life of its node knows what it has") {
  channel.publish("1");
  for (int round = 0; round < 10; ++round) {
    world.deliver_each(3);
  }
  world.links[{1, 4}].clear();  // the channel has not heard that it is settled
  for (std::uint32_t id = 3; id >= 1; --id) world.declare_down(id, 1);
  for (std::uint32_t id = 1; id <= 3; ++id) {
    world.log.push_back(metadata::NodeUp{world.node_record(id)});
    world.node(id).life = 2;
  }
  for (int round = 0; round < 20; ++round) {
    world.settle();
    world.pass(300);
    channel.look();
  }
  CHECK(joined(channel.confirmed) == "1");
  consumer.consume(true);
  world.settle();
  REQUIRE(!consumer.delivered.empty());
  CHECK(consumer.delivered.size() == 1);
}

TEST_CASE_IN(
    kEveryMode,
    "a replica whose node learns of its next incarnation from a snapshot goes on in that") {
  MirrorWorld world;
  world.declare_plain("q");
  world.mirror_all({"a"});
  MirrorChannel channel(world, "q");
  channel.publish("1");
  world.settle();
  world.declare_down(1, 1);
  world.log.push_back(metadata::NodeUp{world.node_record(1)});
  world.settle_log();
  // It never sees the view in which its first incarnation has ended.
  world.node(1).life = 2;
  world.node(1).replica.restore(world.node(4).replica.save());
  world.node(1).applied = world.log.size();
  world.mirror_all({"a"});
  world.settle_for(3000);
  channel.look();
  channel.publish("2");
  world.settle_for(3000);
  CHECK(joined(channel.confirmed) == "1 2");
}

TEST_CASE_IN(kEveryMode, "what comes again is settled when the disk of the only copy has it") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.mirrors.nodes = {"a"};
  world.declare("q");
  REQUIRE(world.members() == "a");
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("1");
  channel.send_again();
  while (world.deliver(4, 1) || world.deliver(1, 4)) {
  }
  CHECK(channel.confirmed.empty());
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  CHECK(world.process().stats().messages_ready == 1);
}

// Node d stood still for so long that the others declared it down.
TEST_CASE_FIXTURE_IN(
    kEveryMode, MirrorStage,
    "a channel that outlives a life of its node repeats what the queue has already") {
  channel.publish("1");
  channel.publish("2");
  for (int round = 0; round < 10; ++round) {
    world.deliver_each(3);
  }
  world.links[{1, 4}].clear();
  world.declare_down(4, 1);
  metadata::NodeRecord again = world.node_record(4);
  again.process = world.node(1).replica.node(NodeId{4})->process;
  world.log.push_back(metadata::NodeUp{again});
  world.node(4).life = 2;
  for (std::uint32_t id = 1; id <= 3; ++id) world.node(id).registry->peer_down(NodeId{4});
  world.settle();
  channel.send_again();
  channel.publish("3");
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2 3");
  CHECK(world.process().stats().messages_ready == 3);
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "what a queue knows of a node's channels ends with that node's process") {
  channel.publish("1");
  world.settle();
  world.declare_down(4, 1);
  world.log.push_back(metadata::NodeUp{world.node_record(4)});
  world.node(4).life = 2;
  world.settle();
  channel.publish("2");  // as number 2 of a channel that nobody has heard of
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2");
  world.lose(1);
  world.settle();
  channel.look();
  channel.publish("3");
  world.settle();
  CHECK(joined(channel.confirmed) == "1 2 3");
  CHECK(world.process().stats().messages_ready == 3);
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "what a channel asks for comes behind what it has published") {
  channel.publish("1");
  channel.publish("2");
  channel.publish("3");
  channel.ask<Inspect>();
  channel.ask<Purge>();
  channel.publish("4");
  channel.ask<Get>();
  world.settle();
  // The get waits for a commit (MR5), and the purge until all mirrors have applied it. Only in a
  // direct view without slack does the same report end both waits.
  const bool together = world.mode.direct() && !world.mode.majority;
  CHECK(joined(channel.answers) == (together ? "3 3 4" : "3 4 3"));
  CHECK(joined(channel.confirmed) == "1 2 3 4");
  CHECK(world.process().stats().messages_ready == 0);
  // The end of the channel, too: what it has got is there again.
  channel.publish("5");
  channel.ask<Get>();
  channel.end();
  world.settle();
  CHECK(world.process().stats().messages_ready == 2);
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "a channel that has ended hears of it when its last publishes are committed") {
  channel.publish("1");
  channel.end();
  // The master has both, and nobody has what it published.
  while (world.deliver(4, 1) || world.deliver(1, 4)) {
  }
  CHECK(!channel.forgotten);
  world.settle();
  CHECK(channel.forgotten);
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_IN(
    kEveryMode,
    "a channel that has ended hears nothing of it from a master that is replaced meanwhile") {
  MirrorWorld world;
  const Qid qid = world.declare("q");
  MirrorChannel channel(world, "q");
  channel.publish("1");
  channel.ask<Get>();
  channel.end();
  while (world.deliver(4, 1)) {
  }
  world.drop_to_mirrors();  // nobody else has what was published
  world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{2}});
  world.settle();
  REQUIRE(world.master() == 2);
  CHECK(!channel.forgotten);
  CHECK(joined(channel.answers).empty());
  channel.look();
  world.settle();
  CHECK(channel.forgotten);
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_IN(kEveryMode,
             "what a channel has published last is enqueued once, though no answer came") {
  MirrorWorld world;
  world.declare("q");
  MirrorChannel channel(world, "q");
  channel.publish("1");
  channel.end();
  world.cut.insert(4);  // it is told nothing
  for (int round = 0; round < 10; ++round) {
    world.deliver(4, 1);
    world.settle();
  }
  REQUIRE(world.process().stats().messages_ready == 1);
  world.cut.clear();
  CHECK(!channel.forgotten);
  world.kill(1);
  world.declare_down(1, 1);
  world.settle();
  channel.look();
  world.settle();
  CHECK(channel.forgotten);
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "nothing is given to a channel whose node has gone meanwhile") {
  channel.publish("1");
  channel.ask<Get>();
  while (world.deliver(4, 1)) {
  }
  world.node(1).registry->peer_down(NodeId{4});
  world.settle();
  CHECK(joined(channel.answers).empty());
  CHECK(world.process().stats().messages_ready == 1);
}

}  // namespace mr3_repeats
