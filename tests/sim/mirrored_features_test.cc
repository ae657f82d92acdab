// Retries, groups and deduplication keys through failovers, joins and restarts, with most messages
// on the disk alone.
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/mirror_world.h"

namespace mirrored_features_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::test;

namespace {

using Names = std::vector<std::string>;

class Stage {
 public:
  explicit Stage(const QueueFeatures& features, Names nodes = {"a", "b", "c"}) {
    world.keys.features = features;
    world.mirrors.nodes = std::move(nodes);
    world.declare("q");
    consumer = std::make_unique<MirrorChannel>(world, "q");
  }

  // On a new channel, as a publisher does that has reconnected.
  MirrorChannel& send(const Names& bodies) {
    MirrorChannel& channel = *publishers_.emplace_back(std::make_unique<MirrorChannel>(world, "q"));
    channel.persistent = persistent;
    for (const std::string& body : bodies) channel.publish(body);
    return channel;
  }
  MirrorChannel& publish(const Names& bodies) {
    MirrorChannel& channel = send(bodies);
    world.settle();
    CHECK(channel.unsettled.empty());
    return channel;
  }
  std::string arrived(std::uint64_t after_ms = 0) {
    consumer->look();
    world.settle_for(after_ms);
    return joined(std::exchange(consumer->delivered, {}));
  }
  void lead(std::uint32_t node) {
    world.log.push_back(metadata::TransferQueue{"/", "q", world.record()->qid, NodeId{node}});
    world.settle();
    REQUIRE(world.master() == node);
  }
  void lose_power(const std::vector<std::uint32_t>& nodes) {
    for (const std::uint32_t node : nodes) world.kill(node, true);
    for (const std::uint32_t node : nodes) world.declare_down(node, life_);
    ++life_;
    for (const std::uint32_t node : nodes) world.come_back(node, life_);
    world.settle_for(3000);
  }

  MirrorWorld world{MirrorWorld::Disks::kKept, 1, MirrorWorld::small_memory()};
  std::unique_ptr<MirrorChannel> consumer;
  bool persistent = true;

 private:
  std::vector<std::unique_ptr<MirrorChannel>> publishers_;
  std::uint64_t life_ = 1;
};

QueueFeatures keys(bool window) {
  QueueFeatures features;
  features.deduplication = {.window = window};
  return features;
}

QueueFeatures retries_in_groups() {
  QueueFeatures features;
  features.retry = {.min_ms = 60'000, .max_ms = 60'000};
  features.groups = {"key", 1000};
  return features;
}

Names keyed(int count, const std::string& suffix) {
  Names bodies;
  for (int key = 0; key < count; ++key) bodies.push_back(std::to_string(key) + ":" + suffix);
  return bodies;
}

}  // namespace

TEST_CASE("a window outlives its messages, its master and the power of all nodes") {
  for (const Names& nodes : {Names{"a"}, Names{"a", "b", "c"}}) {
    CAPTURE(nodes.size());
    Stage stage(keys(true), nodes);
    stage.consumer->consume(true);
    // So many that every journal file with their records is given up.
    for (const std::string& body : keyed(100, "first")) stage.publish({body});
    stage.publish(Names(100, "no key"));
    stage.arrived(1000);
    if (nodes.size() > 1) stage.lead(2);
    CHECK(stage.publish(keyed(100, "second")).confirmed.size() == 100);
    for (int restart = 0; restart < 2; ++restart) {
      stage.lose_power(nodes.size() > 1 ? std::vector{1U, 2U, 3U} : std::vector{1U});
    }
    CHECK(stage.publish(keyed(101, "third")).confirmed.size() == 101);
    CHECK(stage.arrived() == "100:third");
  }
}

TEST_CASE("a long-lived key keeps no expired ones, and survives on every replica") {
  QueueFeatures features = keys(true);
  features.deduplication->ttl_ms = 1000;
  Stage stage(features);
  stage.consumer->consume(true);
  stage.world.keys.own_ttl = "3600000";
  stage.publish({"long:first"});
  stage.world.keys.own_ttl.clear();
  stage.world.lose(3);
  stage.world.settle_for(1000);
  for (const std::string& body : keyed(100, "short")) stage.publish({body});
  stage.arrived(3000);
  CHECK(stage.world.process().stats().features.deduplication_keys == 1);
  stage.publish({"next:short"});
  stage.arrived(3000);
  for (const std::uint32_t node : {1U, 2U}) {
    CHECK(stage.world.node(node).registry->usage_of(stage.world.record()->qid).pinned_bytes < 4000);
  }
  stage.world.come_back(3, 2);
  stage.world.settle_for(3000);
  for (const std::uint32_t node : {2U, 3U}) {
    stage.lead(node);
    stage.publish({"long:duplicate"});
    CHECK(stage.world.process().stats().features.duplicates >= 1);
  }
  stage.world.kill(3, true);
  stage.world.declare_down(3, 2);
  stage.world.come_back(3, 3);
  stage.world.settle_for(3000);
  stage.lead(3);
  stage.publish({"long:duplicate", "new:last"});
  CHECK(stage.arrived() == "new:last");
}

TEST_CASE("every replica reports a window's memory, and whether it can still grow") {
  QueueFeatures features = keys(true);
  features.deduplication->size = 20;
  Stage stage(features);
  for (const int count : {19, 40}) {
    stage.publish(keyed(count, "body"));
    for (const std::uint32_t node : {1U, 2U, 3U}) {
      const ReplicaUsage usage =
          stage.world.node(node).registry->usage_of(stage.world.record()->qid);
      CHECK(usage.pinned_bytes >= 19 * KeyDigest::kSize);
      CHECK(usage.pinned_is_bounded == (count == 40));
    }
  }
}

TEST_CASE("a duplicate is not confirmed before its original is safe") {
  Stage stage(keys(true));
  const MirrorChannel& first = stage.send({"a:1"});
  const MirrorChannel& second = stage.send({"a:2"});
  for (int round = 0; round < 20; ++round) {
    while (stage.world.deliver(4, 1) || stage.world.deliver(1, 4)) {
    }
    stage.world.pass(30);
  }
  CHECK(stage.world.process().stats().features.duplicates == 1);
  CHECK(second.confirmed.empty());
  SUBCASE("the mirrors get it") {
    stage.world.settle();
    CHECK(first.confirmed.size() + second.confirmed.size() == 2);
  }
  SUBCASE("it ends with its master, and so does its key") {
    stage.world.lose(1);
    stage.world.settle_for(3000);
    stage.publish({"a:3"});
    stage.consumer->consume();
    CHECK(stage.arrived().starts_with("a:3"));
  }
}

TEST_CASE("the keys of transient messages end with them") {
  Stage stage(keys(true));
  stage.persistent = false;
  stage.publish({"a:lost"});
  stage.persistent = true;
  stage.publish({"b:kept"});
  SUBCASE("so a persistent message is no duplicate of a transient one") {
    stage.publish({"a:kept"});
    stage.lose_power({1, 2, 3});
  }
  SUBCASE("so they can be sent again") {
    stage.lose_power({1, 2, 3});
    stage.publish({"a:again"});
  }
  CHECK(stage.world.process().stats().messages_ready == 2);
  stage.publish({"a:duplicate", "b:duplicate"});
  CHECK(stage.world.process().stats().messages_ready == 2);
}

TEST_CASE("a mirror that has joined an empty queue still has its window after a restart") {
  Stage stage(keys(true));
  stage.world.lose(2);
  stage.world.settle_for(1000);
  stage.publish(keyed(20, "first"));
  stage.consumer->purge();
  stage.world.come_back(2, 2);
  stage.world.settle_for(3000);
  stage.lead(2);
  for (const std::uint32_t node : {1U, 3U}) stage.world.lose(node);
  stage.world.settle_for(1000);
  stage.world.lose(2, 2);
  stage.world.come_back(2, 3);
  stage.world.settle_for(3000);
  CHECK(stage.publish(keyed(20, "second")).confirmed.size() == 20);
  CHECK(stage.world.process().stats().messages_ready == 0);
}

TEST_CASE("a mirror that has missed keys gets them when it rejoins") {
  for (const bool window : {true, false}) {
    CAPTURE(window);
    Stage stage(keys(window));
    stage.publish(keyed(20, "first"));
    stage.world.lose(3);
    stage.world.settle_for(1000);
    stage.publish(keyed(50, "second"));
    stage.consumer->consume();
    stage.arrived();
    stage.consumer->ack(30);
    stage.world.come_back(3, 2);
    stage.world.settle_for(3000);
    stage.lead(3);
    const MirrorChannel& again = stage.publish(keyed(50, "third"));
    CHECK(again.rejected.size() == (window ? 0 : 20));
    CHECK(stage.world.process().stats().messages_ready == (window ? 20 : 50));
  }
}

TEST_CASE("retries keep their times and their groups under every new master") {
  constexpr int kGroups = 60;
  const std::string padding(200, '.');
  Stage stage(retries_in_groups());
  stage.publish(keyed(kGroups, "1" + padding));
  stage.publish(keyed(kGroups, "2" + padding));
  stage.consumer->consume();
  CHECK(stage.arrived() == joined(keyed(kGroups, "1" + padding)));
  stage.consumer->requeue(kGroups);
  CHECK(stage.arrived(1000).empty());
  SUBCASE("the same master") {}
  SUBCASE("a handover, and back") {
    stage.lead(2);
    CHECK(stage.arrived(1000).empty());
    stage.lead(1);
  }
  SUBCASE("a restart of all nodes") { stage.lose_power({1, 2, 3}); }
  CHECK(stage.arrived(40'000).empty());
  const QueueStats waiting = stage.world.process().stats();
  CHECK(waiting.features.retries_waiting == kGroups);
  CHECK(waiting.features.messages_blocked == kGroups);
  CHECK(waiting.messages_ready == 2 * kGroups);
  stage.world.settle_for(21'000);
  for (const char* const round : {"1", "2"}) {
    Names held;
    for (const auto& [token, body] : stage.consumer->held) held.push_back(body);
    std::sort(held.begin(), held.end(),
              [](const auto& one, const auto& other) { return std::stoi(one) < std::stoi(other); });
    CHECK(held.size() == kGroups);
    CHECK(held == keyed(kGroups, round + padding));
    stage.consumer->ack(kGroups);
    stage.world.settle_for(3000);
  }
  CHECK(stage.world.process().stats().message_bytes_ready == 0);
  CHECK(stage.world.process().stats().features == FeatureStats());
}

TEST_CASE("while memory is short, a queue with many waiting retries delivers no new message") {
  constexpr std::size_t kRetries = runtime::kWaitingRetriesWhenMemoryIsShort * 3 / 2;
  MirrorWorld world(MirrorWorld::Disks::kKept, 1, store::StoreOptions());
  world.keys.features.retry = {.min_ms = 20'000, .max_ms = 20'000};
  metadata::QueueOptions options;
  options.max_priority = 1;
  world.declare("q", options);
  const auto set_short_above = [&world](std::uint64_t bytes) {
    for (std::uint32_t node = 1; node <= 3; ++node) {
      store::MemoryBudget& memory = world.node(node).stores->memory();
      memory.set_limits(memory.bytes(), bytes);
    }
  };
  MirrorChannel channel(world, "q");
  channel.consume();
  for (std::size_t count = 0; count < kRetries; ++count) channel.publish("old");
  world.settle();
  channel.consume();  // the first consumer's window is full
  world.settle();
  REQUIRE(std::exchange(channel.delivered, {}).size() == kRetries);
  channel.requeue(kRetries);
  world.settle();
  SUBCASE("the same master") {}
  SUBCASE("another master") {
    world.log.push_back(metadata::TransferQueue{"/", "q", world.record()->qid, NodeId{2}});
    world.settle();
    channel.look();
    world.settle_for(1000);
  }
  set_short_above(0);
  channel.priority = 1;
  channel.publish("new");
  world.settle_for(1000);
  CHECK(channel.delivered.empty());
  CHECK(world.process().stats().features.retry_limit_reached);

  set_short_above(UINT64_MAX);
  world.settle_for(1000);
  CHECK(joined(std::exchange(channel.delivered, {})) == "new");
  CHECK_FALSE(world.process().stats().features.retry_limit_reached);

  // Due retries pass the new message that is held back, although its priority is higher.
  set_short_above(0);
  channel.publish("newer");
  world.settle_for(20'000);
  REQUIRE_FALSE(channel.delivered.empty());
  CHECK(channel.delivered.front() == "old*");
}

TEST_CASE("parked messages leave memory beyond their limit") {
  constexpr std::size_t kMessages = 100;
  store::StoreOptions ample;
  ample.memory_budget_bytes = std::size_t{1} << 30;
  MirrorWorld world(MirrorWorld::Disks::kKept, 1, ample);
  world.keys.features.groups = {"key", kMessages};
  world.declare_plain("q");
  MirrorChannel channel(world, "q");
  channel.consume();
  channel.publish("a:first");
  const std::int64_t before = runtime::MemoryGauge::total();
  const std::string large = "a:" + std::string(std::size_t{1} << 20, '.');
  for (std::size_t count = 0; count < kMessages; ++count) {
    channel.publish(large);
    world.settle();
  }
  CHECK(world.process().stats().features.messages_blocked == kMessages);
  CHECK(runtime::MemoryGauge::total() - before <
        std::int64_t{runtime::kParkedMessageBytes} * 3 / 2);
  channel.ack(1);
  world.settle_for(1000);
  REQUIRE(channel.held.size() == 1);
  CHECK(bool(channel.held.front().second == large));
}

TEST_CASE("a dead letter in transit has given up its key") {
  MirrorWorld world(MirrorWorld::Disks::kKept);
  world.keys.features = keys(false);
  world.at_least_once = true;
  world.send_dead_letters_to("missing");
  metadata::QueueOptions options;
  options.dead_letter_exchange = "";
  world.declare("q", options);
  MirrorChannel channel(world, "q");
  channel.persistent = true;
  channel.publish("a:first");
  channel.consume();
  world.settle();
  channel.reject(1);
  world.settle();
  SUBCASE("at the same master") {}
  SUBCASE("at the next master") {
    world.lose(1);
    world.settle_for(1000);
    world.come_back(1, 2);
    world.settle_for(1000);
  }
  REQUIRE(world.process().stats().messages_dlx == 1);
  channel.publish("a:again");
  world.declare("missing");
  world.settle_for(6000);
  REQUIRE(world.process().stats().messages_dlx == 0);
  channel.publish("a:duplicate");
  world.settle();
  CHECK(joined(channel.rejected) == "a:duplicate");
}

}  // namespace mirrored_features_test
