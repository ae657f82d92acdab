// What outlives a mirrored queue's master: when messages expire, and who may settle deliveries. And
// what a queue costs that nobody uses.
#include <doctest/doctest.h>

#include "broker/runtime/memory_gauge.h"
#include "tests/sim/mirror_world.h"

namespace mirrored_lifetime_test {

using namespace ringtail::queue;
using namespace ringtail::queue::test;

namespace {

void fail_over(MirrorWorld& world) {
  const std::uint32_t master = world.master();
  world.lose(master);
  world.settle();
}

}  // namespace

TEST_CASE_IN(kEveryMode,
             "a message expires when its first master said so, and is dead-lettered once") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  metadata::QueueOptions options;
  options.dead_letter_exchange = "x";
  world.declare("q", options);
  MirrorChannel channel(world, "q");
  channel.expires_ms = 10'000;
  channel.publish("1");
  world.settle();
  world.pass(6000);
  fail_over(world);
  CHECK(world.process().stats().messages_ready == 1);
  world.pass(2000);
  world.settle();
  CHECK(world.process().stats().messages_ready == 1);
  world.pass(2500);
  world.settle();
  CHECK(world.process().stats().messages_ready == 0);
  CHECK(world.node(2).dead_letters.text == "1:expired");
  CHECK(world.node(3).dead_letters.text.empty());
}

TEST_CASE_IN(kEveryMode,
             "what a former master has delivered takes nothing out of the next one's queue") {
  MirrorWorld world;
  world.declare("q");
  MirrorChannel channel(world, "q");
  MirrorChannel consumer(world, "q");
  consumer.consume();
  for (const char* body : {"1", "2", "3"}) channel.publish(body);
  world.settle();
  REQUIRE(consumer.held.size() == 3);
  std::vector<DeliveryToken> tokens;
  for (const auto& [token, body] : consumer.held) tokens.push_back(token);
  const auto before = world.record();
  fail_over(world);
  consumer.look();
  world.settle();
  REQUIRE(world.process().stats().messages_unacknowledged == 3);
  // Both as the channel sends it that has not heard of the new master, and under its address.
  for (const ringtail::runtime::Address& to : {before->address(), world.record()->address()}) {
    auto late = std::make_unique<Ack>(before->qid);
    late->epoch = before->epoch();
    late->tokens = tokens;
    world.node(4).shard.post(consumer.address(), to, std::move(late));
    world.node(4).run();
    world.settle();
  }
  CHECK(world.process().stats().messages_unacknowledged == 3);
}

TEST_CASE_IN(kEveryMode, "a mirrored queue that nobody uses has no timer and sends nothing") {
  MirrorWorld world;
  world.declare("q");
  MirrorChannel channel(world, "q");
  channel.publish("1");
  world.settle();
  world.pass(1000);
  world.settle();
  const auto count = [&world] {
    int starts = 0;
    for (std::uint32_t id = 1; id <= 3; ++id) {
      CHECK(world.node(id).env.time.running() == 0);
      starts += world.node(id).env.time.timer_starts;
    }
    return starts;
  };
  const int starts = count();
  world.pass(3'600'000);
  for (const auto& [ends, link] : world.links) CHECK(link.empty());
  CHECK(count() == starts);
}

TEST_CASE_IN(kEveryMode,
             "what has left a mirrored queue leaves nothing in the memory of its copies") {
  MirrorWorld world;
  world.declare("q");
  MirrorChannel channel(world, "q");
  const std::string body(1000, 'x');
  const auto round = [&] {
    for (int i = 0; i < 500; ++i) channel.publish(body);
    world.settle();
    MirrorChannel consumer(world, "q");
    consumer.consume();
    world.settle();
    REQUIRE(consumer.held.size() == 500);
    consumer.ack(500);
    world.settle();
    consumer.end();
    world.settle();
    channel.confirmed.clear();
  };
  round();
  const std::int64_t before = ringtail::runtime::MemoryGauge::total();
  for (int i = 0; i < 5; ++i) round();
  CHECK(ringtail::runtime::MemoryGauge::total() <= before);
}

TEST_CASE_IN(kEveryMode,
             "a copy that was left out while its node was cut off goes when that is back") {
  MirrorWorld world;
  world.declare_plain("q");
  world.mirror_all({"a", "b", "c"});
  world.settle();
  REQUIRE(world.members() == "a b c");
  world.cut_off(3, 1);
  world.mirror_all({"a", "b"});
  world.settle();
  REQUIRE(world.members() == "a b");
  world.go_on(3, 2);
  world.settle();
  CHECK(world.node(3).registry->size() == 0);
}

TEST_CASE_IN(kEveryMode, "a mirrored queue is deleted whoever has just gone") {
  for (const std::uint32_t gone : {2U, 3U}) {
    for (const bool known : {false, true}) {
      MirrorWorld world;
      const Qid qid = world.declare("q");
      MirrorChannel channel(world, "q");
      channel.publish("1");
      world.settle();
      world.kill(gone);
      if (known) world.declare_down(gone, 1);
      auto letter = std::make_unique<Delete>(qid);
      letter->epoch = world.record()->epoch();
      world.node(4).shard.post(channel.address(), world.record()->address(), std::move(letter));
      world.settle();
      CHECK(world.record() == nullptr);
      for (std::uint32_t id = 1; id <= 3; ++id) {
        if (id != gone) CHECK(world.node(id).registry->size() == 0);
      }
    }
  }
}

}  // namespace mirrored_lifetime_test
