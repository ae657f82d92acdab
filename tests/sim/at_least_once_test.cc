// At-least-once dead letters wait, in memory and on disk, until their target takes them.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::at_least_once_test {

namespace {

constexpr int kMessages = 300;
constexpr std::size_t kBodyBytes = 60'000;  // together more than an outbox keeps in memory

enum class Target : std::uint8_t { kFull, kFullMirrored, kMissing, kDeleted };
enum class Event : std::uint8_t { kNone, kFailover, kRestart };

void declare_source(DiskWorld& world, bool by_policy) {
  amqp::FieldTable arguments;
  arguments.set("x-queue-type", "quorum").set("x-overflow", "reject-publish");
  arguments.set("x-message-ttl", 10).set("x-dead-letter-exchange", "");
  arguments.set("x-dead-letter-routing-key", "dead");
  if (by_policy) {
    cluster::metadata::PolicyRecord policy{.vhost = "/", .name = "safe", .pattern = "source"};
    policy.definition["dead-letter-strategy"] = "at-least-once";
    world.propose(cluster::metadata::PutPolicy{std::move(policy)});
  } else {
    arguments.set("x-dead-letter-strategy", "at-least-once");
  }
  world.declare("source", 1, arguments);
}

void publish(DiskWorld& world) {
  const auto client = world.connect(1);
  amqp::BasicProperties properties;
  properties.delivery_mode = 2;
  for (int number = 0; number < kMessages; ++number) {
    std::string body = std::to_string(number);
    body.resize(kBodyBytes, ' ');
    client->publish(1, "", "source", body, false, properties.encode());
    if (number % 4 == 0) world.pass(20);
  }
  world.pass(3000);
  client->abort();
}

void receive_all(DiskWorld& world, int first) {
  const auto client = world.connect(2);
  client->send(
      1, amqp::BasicConsume{.queue = "dead", .consumer_tag = "", .no_ack = true, .arguments = {}});
  ServerFrame frame;
  for (int number = first; number < kMessages; ++number) {
    REQUIRE(client->await<amqp::BasicDeliver>(1, frame));
    REQUIRE(std::stoi(frame.body) == number);
  }
  world.pass(2000);
  CHECK_FALSE(client->take<amqp::BasicDeliver>(1, frame));
}

void run(Target target, Event event, bool by_policy = false) {
  constexpr int kTargetLength = 5;
  DiskWorld world(1, 0, DiskWorld::Sizes::kMedium);
  amqp::FieldTable full;
  full.set("x-max-length", kTargetLength).set("x-overflow", "reject-publish");
  if (target == Target::kFullMirrored) full.set("x-ha-policy", "all");
  if (target != Target::kMissing) world.declare("dead", 2, full);
  declare_source(world, by_policy);
  publish(world);
  if (target == Target::kDeleted) {
    world.propose(cluster::metadata::DeleteQueue{"/", "dead", world.record("dead")->qid});
  }
  if (event == Event::kFailover) world.brokers.kill(world.master_of("source"));
  if (event == Event::kRestart) world.kill_all();
  world.pass(3000);
  world.brokers.come_back();
  REQUIRE(world.await([&] { return world.brokers.is_one() && world.brokers.serves(2); }));
  world.pass(3000);
  if (target == Target::kMissing || target == Target::kDeleted) world.declare("dead", 2);
  world.converge();
  receive_all(world, target == Target::kDeleted ? kTargetLength : 0);
}

}  // namespace

TEST_CASE("at-least-once dead letters wait for a target that is full") {
  SUBCASE("a restart") { run(Target::kFull, Event::kRestart); }
  SUBCASE("a mirrored target, a failover") { run(Target::kFullMirrored, Event::kFailover); }
}

TEST_CASE("at-least-once dead letters wait for a target that is missing") {
  SUBCASE("by policy") { run(Target::kMissing, Event::kNone, true); }
  SUBCASE("a failover") { run(Target::kMissing, Event::kFailover); }
  SUBCASE("a restart") { run(Target::kMissing, Event::kRestart); }
  SUBCASE("deleted while it was full") { run(Target::kDeleted, Event::kFailover); }
}

}  // namespace ringtail::sim::at_least_once_test
