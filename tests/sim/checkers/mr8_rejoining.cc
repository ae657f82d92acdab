// MR8: a copy that begins anew is sent what it lacks alone, and nothing that has left comes back
// with it.
#include <doctest/doctest.h>

#include "tests/sim/mirror_world.h"

namespace mr8_rejoining {

using namespace ringtail::queue;
using namespace ringtail::queue::test;
using ringtail::runtime::kMillisecondNs;

using Names = std::vector<std::string>;

// A queue with twenty messages, with a consumer that has them all.
struct Stage {
  explicit Stage(MirrorWorld::Disks disks, bool persistent)
      : world(disks), channel(world, "q"), consumer(world, "q") {
    world.declare("q");
    channel.persistent = persistent;
    publish(20);
    consumer.consume();
    world.settle();
    REQUIRE(consumer.held.size() == 20);
  }
  void publish(int count) {
    while (count-- > 0) {
      channel.publish("m" + std::to_string(++published));
      expected.push_back("m" + std::to_string(published));
    }
    world.settle();
  }
  void ack(std::size_t count) {
    consumer.ack(count);
    expected.erase(expected.begin(), expected.begin() + static_cast<std::ptrdiff_t>(count));
    world.settle();
  }
  void down(std::uint32_t node, std::uint64_t life) {
    world.declare_down(node, life);
    world.settle();
  }
  void wait() {
    for (int round = 0; round < 10; ++round) {
      world.pass(300);
      world.settle();
      channel.look();
      consumer.look();
    }
    world.settle();
  }
  // What node c leads with when the others are gone.
  void check_alone() {
    REQUIRE(world.members() == "a b c");
    for (const std::uint32_t node : {1U, 2U}) {
      world.kill(node);
      down(node, 1);
    }
    REQUIRE(world.members() == "c");
    wait();
    MirrorChannel drain(world, "q");
    consumer.end();
    world.settle();
    drain.consume(true);
    world.settle();
    Names found;
    for (const std::string& body : drain.delivered) found.push_back(body.substr(0, body.find('*')));
    CHECK(joined(found) == joined(expected));
    CHECK(joined(channel.confirmed).size() > 0);
    CHECK(channel.unsettled.empty());
  }

  MirrorWorld world;
  MirrorChannel channel;
  MirrorChannel consumer;
  int published = 0;
  Names expected;
};

TEST_CASE_IN(kEveryMode, "a restarted mirror is sent what came while it was away") {
  Stage stage(MirrorWorld::Disks::kKept, true);
  stage.world.kill(3);
  stage.down(3, 1);
  stage.ack(5);
  stage.publish(3);
  stage.world.come_back(3, 2);
  stage.wait();
  CHECK(joined(stage.world.sent) == "m21 m22 m23");
  stage.check_alone();
}

// Other queues write so much that no journal speaks of this one any more.
TEST_CASE_IN(kEveryMode,
             "a restarted mirror of a quiet queue is sent what came while it was away") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  const auto publish = [&world](MirrorChannel& channel, const std::string& body) {
    channel.persistent = true;
    channel.publish(body);
    world.settle();
  };
  world.declare("q");
  world.declare("busy");
  MirrorChannel quiet(world, "q");
  MirrorChannel busy(world, "busy");
  for (int each = 0; each < 100; ++each) publish(quiet, "old");
  for (std::uint64_t life = 1; life <= 3; ++life) {
    CAPTURE(life);
    for (int each = 0; each < 400; ++each) publish(busy, std::string(1000, 'b'));
    world.pass(300);
    world.settle();
    world.lose(3, life);
    publish(quiet, "new");
    world.sent.clear();
    world.come_back(3, life + 1);
    world.settle_for(3000);
    REQUIRE(world.members() == "a b c");
    CHECK(joined(world.sent) == "new");
  }
}

TEST_CASE_IN(kEveryMode, "a mirror that was restarted twice, the second time while it joined") {
  Stage stage(MirrorWorld::Disks::kKept, true);
  stage.world.kill(3);
  stage.down(3, 1);
  stage.ack(5);
  stage.publish(3);
  stage.world.come_back(3, 2);
  while (stage.world.sent.empty()) {
    for (std::uint32_t node = 1; node <= 4; ++node) stage.world.apply(node);
    for (const std::uint32_t node : {1U, 2U, 4U}) {
      stage.world.deliver(node, 3);
      if (!stage.world.sent.empty()) break;
      stage.world.deliver(3, node);
    }
  }
  stage.world.sim.run_for(50 * kMillisecondNs);
  stage.world.kill(3);
  stage.down(3, 2);
  stage.ack(2);
  stage.publish(1);
  stage.world.sent.clear();
  stage.world.come_back(3, 3);
  stage.wait();
  // MR15. At level 5 it offers only its retained files, and cannot add to them (MR20).
  const bool starts_over = stage.world.mode.level != 0 && !stage.world.mode.direct();
  CHECK(joined(stage.world.sent) == (starts_over ? "m21 m22 m23 m24" : "m24"));
  stage.check_alone();
}

TEST_CASE_IN(kEveryMode, "a mirror whose process has lived on keeps transient messages, too") {
  Stage stage(MirrorWorld::Disks::kNone, false);
  stage.world.cut_off(3, 1);
  stage.world.settle();
  stage.ack(5);
  stage.publish(3);
  stage.world.go_on(3, 2);
  stage.wait();
  CHECK(joined(stage.world.sent) == "m21 m22 m23");
  stage.check_alone();
}

TEST_CASE_IN(kEveryMode, "a mirror whose machine lost power is sent what its disk has lost") {
  Stage stage(MirrorWorld::Disks::kKept, true);
  stage.world.hosts[2]->drive().options().crash_keeps = 0;
  stage.world.hosts[2]->drive().options().crash_forgets = 1;
  for (const char* body : {"m21", "m22"}) stage.channel.publish(body);
  stage.published = 22;
  stage.expected.insert(stage.expected.end(), {"m21", "m22"});
  stage.world.hosts[2]->drive().options().sync_min_ns = 1000 * kMillisecondNs;
  stage.world.hosts[2]->drive().options().sync_max_ns = 1000 * kMillisecondNs;
  stage.world.hosts[2]->drive().options().latency_min_ns = 1000 * kMillisecondNs;
  stage.world.hosts[2]->drive().options().latency_max_ns = 1000 * kMillisecondNs;
  for (int round = 0; round < 20; ++round) {
    stage.world.deliver_each();
  }
  stage.world.kill(3, true);
  stage.world.hosts[2]->drive().options() = {};
  stage.down(3, 1);
  stage.ack(1);
  stage.world.come_back(3, 2);
  stage.wait();
  CHECK(joined(stage.world.sent) == "m21 m22");
  stage.check_alone();
}

// Two histories, and one number with a message in each of them.
TEST_CASE_FIXTURE_IN(kConfirmAll, MirrorStageOnDisks,
                     "a message of another history is not taken for the one with its number") {
  for (const char* body : {"1", "2"}) channel.publish(body);
  world.settle();
  // On the disks of b and c, and not on that of a.
  auto& slow = world.hosts[0]->drive().options();
  slow.crash_keeps = 0;
  slow.crash_forgets = 1;
  slow.sync_min_ns = slow.sync_max_ns = 10'000 * kMillisecondNs;
  channel.publish("x");
  for (int round = 0; round < 20; ++round) {
    world.deliver_each();
    world.sim.run_for(10 * kMillisecondNs);
  }
  for (const std::uint32_t node : {1U, 2U, 3U}) world.kill(node, node == 1);
  slow = {};
  for (const std::uint32_t node : {1U, 2U, 3U}) world.declare_down(node, 1);
  world.come_back(1, 2);
  // For as long as it waits for others.
  world.settle_for(3000);
  MirrorChannel other(world, "q");
  other.persistent = true;
  other.publish("y");
  world.settle_for(3000);  // MR17: the master first waits for the former replicas
  REQUIRE(joined(other.confirmed) == "y");
  world.come_back(2, 2);
  world.come_back(3, 2);
  world.settle_for(3000);
  REQUIRE(world.members() == "a b c");
  CHECK(world.kept_aside(1).empty());
  CHECK(world.kept_aside(2).size() == 1);
  CHECK(world.kept_aside(3).size() == 1);
  for (const std::uint32_t node : {1U, 2U}) {
    world.lose(node, 2);
    world.settle();
  }
  MirrorChannel drain(world, "q");
  drain.consume(true);
  world.settle();
  CHECK(joined(drain.delivered) == "1* 2* y");
}

}  // namespace mr8_rejoining
