// MR6: letters of a former epoch are passed over; in the stead of a queue that lives elsewhere
// nobody answers.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr6_epochs {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

TEST_CASE_FIXTURE_IN(kEveryMode, MirrorStage,
                     "what comes to a node that has no copy any more is not answered there") {
  channel.look();
  world.lose(1);
  // It is back, and has no copy yet; the channel has heard of nothing.
  world.come_back(1, 2);
  while (world.apply(1)) {
  }
  channel.publish("1");
  world.deliver(4, 1);
  while (world.deliver(1, 4)) {
  }
  CHECK(joined(channel.confirmed).empty());
  world.settle();
  channel.look();
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  CHECK(world.process().stats().messages_ready == 1);
}

TEST_CASE_IN(kEveryMode, "what is under way of a ring that is no more harms nobody") {
  MirrorWorld world;
  world.declare_plain("q");
  world.mirror_all({"a", "b"});
  MirrorChannel channel(world, "q");
  world.settle_for(3000);
  REQUIRE(world.members() == "a b");
  channel.publish("1");
  while (world.deliver(4, 1)) {
  }
  while (world.deliver(1, 2)) {
  }
  REQUIRE(!world.links[{2, 1}].empty());
  world.log.push_back(metadata::DeletePolicy{"/", "ha"});
  while (world.apply(1)) {
  }
  world.settle();
  REQUIRE(world.record()->view == nullptr);
  channel.look();
  channel.publish("2");
  world.settle();
  CHECK(world.process().stats().messages_ready == 2);
}

TEST_CASE_IN(kEveryMode, "a queue that loses its mirrors behind a restart of its node is there") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.declare_plain("q");
  world.mirror_all({"a"});
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("1");
  for (int round = 0; round < 10; ++round) world.settle();
  REQUIRE(joined(channel.confirmed) == "1");
  world.lose(1);
  world.come_back(1, 2);
  world.log.push_back(metadata::DeletePolicy{"/", "ha"});
  while (world.apply(1)) {
  }
  for (int round = 0; round < 10; ++round) world.settle();
  REQUIRE(world.record()->view == nullptr);
  CHECK(world.process().stats().messages_ready == 1);
  MirrorChannel consumer(world, "q");
  consumer.consume(true);
  world.settle();
  CHECK(joined(consumer.delivered) == "1");
}

TEST_CASE_IN(kEveryMode, "a slave that leads and loses its mirrors in one turn keeps what it has") {
  MirrorWorld world;
  world.declare_plain("q");
  const Qid qid = world.record()->qid;
  world.mirror_all({"a", "b"});
  MirrorChannel channel(world, "q");
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle_for(3000);
  REQUIRE(world.members() == "a b");
  world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{2}});
  world.settle();
  REQUIRE(world.master() == 2);
  world.kill(2);
  world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{1}});
  world.log.push_back(metadata::DeletePolicy{"/", "ha"});
  while (world.node(1).applied < world.log.size()) world.node(1).apply();
  world.settle();
  REQUIRE(world.record()->view == nullptr);
  CHECK(world.process().stats().messages_ready == 2);
}

// Its process has lived on, and begins another life.
TEST_CASE_IN(kEveryMode,
             "a queue whose policy goes while its only copy's life has ended is there afterwards") {
  MirrorWorld world;
  world.declare_plain("q");
  world.mirror_all({"a"});
  world.settle();
  MirrorChannel channel(world, "q");
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle();
  world.declare_down(1, 1);
  world.settle();
  world.log.push_back(metadata::DeletePolicy{"/", "ha"});
  world.settle();
  world.go_on(1, 2);
  world.settle_for(3000);
  REQUIRE(world.record()->view == nullptr);
  CHECK(world.process().stats().messages_ready == 2);
}

TEST_CASE_IN(kEveryMode,
             "a channel that ends before it knows of the new master is forgotten by that one") {
  MirrorWorld world;
  const Qid qid = world.declare("q");
  MirrorChannel channel(world, "q");
  world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{2}});
  for (const std::uint32_t id : {1U, 2U, 3U}) {
    while (world.apply(id)) {
    }
  }
  channel.publish("1");
  channel.end();
  world.settle();
  REQUIRE(world.master() == 2);
  CHECK(!channel.forgotten);
  channel.look();
  world.settle();
  CHECK(channel.forgotten);
  CHECK(world.process().stats().messages_ready == 1);
}

// It leads once more, two epochs later, and has heard of neither.
TEST_CASE_IN(kEveryMode, "a letter of an epoch to come waits for it") {
  MirrorWorld world;
  const Qid qid = world.declare("q");
  MirrorChannel channel(world, "q");
  for (const std::uint32_t to : {2U, 1U}) {
    world.log.push_back(metadata::TransferQueue{"/", "q", qid, NodeId{to}});
  }
  world.settle_log();
  REQUIRE(world.master() == 1);
  channel.publish("1");
  while (world.deliver(4, 1)) {
  }
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
  CHECK(world.process().stats().messages_ready == 1);
}

// Its former mirrors may not know yet. Any other unexpected kind from this sender would be fatal.
TEST_CASE_IN(kEveryMode, "a frame of the ring is not unexpected at a queue without mirrors") {
  MirrorWorld world;
  world.declare_plain("q");
  const ringtail::runtime::Address queue = world.record()->address();
  world.node(1).shard.post(queue, queue,
                           std::make_unique<ringtail::gm::ReportLetter>(queue.actor.value));
  world.node(1).run();
  MirrorChannel channel(world, "q");
  channel.publish("1");
  world.settle();
  CHECK(joined(channel.confirmed) == "1");
}

}  // namespace mr6_epochs
