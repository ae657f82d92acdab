// A message that a quorum queue's consumers keep returning goes behind the ready messages.
#include <algorithm>
#include <string>
#include <vector>

#include "cluster/metadata/policy_rules.h"
#include "tests/sim/mirror_world.h"

namespace requeue_order_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::test;

namespace {

using Bodies = std::vector<std::string>;

metadata::PolicyRecord order_policy(const std::string& order) {
  metadata::PolicyRecord policy{.vhost = "/", .name = "order", .pattern = ""};
  policy.definition["requeue-order"] = order;
  return policy;
}

// Most of a backlog is paged out. The worker holds one message, and requeues those named "bad".
struct Stage {
  Stage() {
    options.type = metadata::QueueType::kQuorum;
    options.max_priority = 1;
    publisher.persistent = true;
    worker.prefetch = 1;
  }
  void start(const Bodies& bodies) {
    world.declare("q", options);
    for (const std::string& body : bodies) publisher.publish(body);
    world.settle();
    worker.consume();
  }
  // Returns the bodies of that many deliveries.
  Bodies work(std::size_t deliveries) {
    Bodies seen;
    while (seen.size() < deliveries) {
      worker.look();
      world.settle();
      REQUIRE(worker.held.size() == 1);
      seen.push_back(worker.held.front().second);
      seen.back().starts_with("bad") ? worker.requeue(1) : worker.ack(1);
    }
    world.settle();
    return seen;
  }
  std::uint64_t messages() {
    const QueueStats stats = world.process().stats();
    return stats.messages_ready + stats.messages_unacknowledged;
  }

  MirrorWorld world{MirrorWorld::Disks::kKept, 1, MirrorWorld::small_memory()};
  metadata::QueueOptions options;
  MirrorChannel publisher{world, "q"};
  MirrorChannel worker{world, "q"};
};

}  // namespace

TEST_CASE("a message keeps its place for 20 returns, and then waits behind a paged backlog") {
  Stage stage;
  Bodies bodies = {"bad"};
  for (int number = 0; number < 200; ++number) bodies.push_back(std::to_string(number));
  stage.start(bodies);
  CHECK(stage.work(21) == Bodies(21, "bad"));
  CHECK(stage.world.process().stats().messages_paged_out > 0);
  CHECK(stage.messages() == 201);
  stage.publisher.publish("later");
  std::rotate(bodies.begin(), bodies.begin() + 1, bodies.end());
  CHECK(stage.work(201) == bodies);
  CHECK(joined(stage.work(3)) == "later bad bad");
}

TEST_CASE("several messages at the back take turns") {
  Stage stage;
  stage.start({"bad1", "bad2", "bad3", "good"});
  stage.work(3 * 21);
  CHECK(joined(stage.work(7)) == "good bad1 bad2 bad3 bad1 bad2 bad3");
}

TEST_CASE("a message at the back and a steady flow of any priority both make progress") {
  for (const int priorities : {0, 1, 2, 3}) {
    CAPTURE(priorities);
    Stage stage;
    stage.publisher.priority = priorities % 2 == 0 ? 0 : 9;
    stage.start({"bad", "old", "old"});
    stage.work(21);
    stage.publisher.priority = priorities / 2 == 0 ? 0 : 9;
    Bodies seen;
    for (int round = 0; round < 30; ++round) {
      stage.publisher.publish("new");
      seen.push_back(stage.work(1).front());
    }
    CHECK(std::ranges::count(seen, "old") == 2);
    CHECK(std::ranges::count(seen, "bad") >= 3);
    CHECK(std::ranges::count(seen, "new") >= 13);
  }
}

TEST_CASE("a message at the back is neither lost nor doubled by a change of master") {
  Stage stage;
  MirrorWorld& world = stage.world;
  stage.start({"bad", "a", "b"});
  stage.work(21);
  stage.publisher.publish("c");  // its confirm brings the delivery count to the disks
  world.settle();
  SUBCASE("a crash") { world.lose(1); }
  SUBCASE("a handover and back") {
    for (const std::uint32_t node : {2U, 1U}) {
      world.log.emplace_back(metadata::TransferQueue{"/", "q", world.record()->qid, NodeId{node}});
      world.settle();
    }
  }
  SUBCASE("a power loss") {
    for (const std::uint32_t node : {1U, 2U, 3U}) world.kill(node, true);
    for (const std::uint32_t node : {1U, 2U, 3U}) world.declare_down(node, 1);
    for (const std::uint32_t node : {1U, 2U, 3U}) world.come_back(node, 2);
  }
  world.settle_for(3000);
  CHECK(joined(stage.work(5)) == "bad a b c bad");
  CHECK(stage.messages() == 1);
}

TEST_CASE("a message at the back is subject to purges, its TTL and new policies") {
  Stage stage;
  stage.options.message_ttl_ms = 30'000;
  stage.start({"bad", "a", "b"});
  stage.work(21);
  SUBCASE("a purge") {
    stage.publisher.purge();
    stage.world.settle();
    CHECK(joined(stage.publisher.answers) == "2");
  }
  SUBCASE("its TTL") {
    stage.world.settle_for(31'000);
    CHECK(stage.messages() == 1);
  }
  SUBCASE("strict order") {
    stage.world.log.emplace_back(metadata::PutPolicy{order_policy("strict")});
    CHECK(joined(stage.work(3)) == "a bad bad");
  }
}

TEST_CASE("queues that promise an order keep a returned message in its place") {
  Stage stage;
  SUBCASE("a classic queue") { stage.options = {}; }
  SUBCASE("a delivery limit") { stage.options.delivery_limit = 100; }
  SUBCASE("a single active consumer") { stage.options.single_active_consumer = true; }
  SUBCASE("groups") { stage.world.keys.features.groups = {"key", 1000}; }
  SUBCASE("a policy") { stage.world.log.emplace_back(metadata::PutPolicy{order_policy("strict")}); }
  stage.start({"bad:1", "good:1"});
  CHECK(stage.work(25) == Bodies(25, "bad:1"));
}

TEST_CASE("a full quorum queue redelivers a requeued message instead of dropping it") {
  Stage stage;
  stage.options.max_length = 1;
  stage.start({"bad"});
  stage.world.settle();
  stage.publisher.publish("good");
  CHECK(stage.work(21) == Bodies(21, "bad"));
  CHECK(joined(stage.work(2)) == "good bad");
}

TEST_CASE("a quorum queue drops nothing of a burst that its consumer has room for") {
  Stage stage;
  stage.options.max_length = 4;
  stage.worker.prefetch = 1000;
  stage.start({});
  stage.world.settle();
  const auto publish_megabytes = [&stage](int count) {
    for (; count > 0; --count) stage.publisher.publish(std::string(std::size_t{1} << 20, 'x'));
    stage.world.settle();
  };
  publish_megabytes(12);
  CHECK(stage.worker.delivered.size() == 12);
  publish_megabytes(12);  // the worker reads nothing, so the window closes
  CHECK(stage.worker.delivered.size() == 16);
}

TEST_CASE("requeue-order is validated") {
  CHECK(policy_fault(order_policy("relaxed")).empty());
  CHECK(policy_fault(order_policy("back")).find(R"(must be "relaxed" or "strict")") !=
        std::string::npos);
  metadata::PolicyRecord policy = order_policy("strict");
  CHECK(!policy_level_fault(policy, runtime::kDeliverySafetyLevel));
  CHECK(policy_level_fault(policy, runtime::kQueueFeaturesLevel));
  policy.apply_to = metadata::PolicyTarget::kClassicQueues;
  CHECK(policy_fault(policy).find("applies only to quorum queues") != std::string::npos);
}

}  // namespace requeue_order_test
