// Messages expire and fall due on time after a change of master, whatever the nodes' clocks say.
#include "tests/sim/disk_world.h"

namespace ringtail::sim::clock_skew_test {

namespace {

constexpr std::int64_t kHourMs = 3'600'000;
constexpr int kLifeMs = 40'000;
constexpr std::uint64_t kMessages = 50;

enum class Path : std::uint8_t { kRing, kSync, kRejoin };

// What is published to exchange "in" reaches queue "out" after kLifeMs. Returns where it waits.
std::string declare_route(DiskWorld& world, AmqpClient& client, bool delays) {
  world.declare("out");
  const std::string type = amqp::FieldTable().set("x-delayed-type", "fanout").encode();
  client.send(1, amqp::ExchangeDeclare{.exchange = "in",
                                       .type = delays ? "x-delayed-message" : "fanout",
                                       .durable = true,
                                       .arguments = runtime::as_bytes(type)});
  REQUIRE(client.await<amqp::ExchangeDeclareOk>(1));
  if (!delays) {
    world.declare("ttl", 1,
                  amqp::FieldTable()
                      .set("x-message-ttl", kLifeMs)
                      .set("x-dead-letter-exchange", "")
                      .set("x-dead-letter-routing-key", "out"));
  }
  client.send(
      1,
      amqp::QueueBind{
          .queue = delays ? "out" : "ttl", .exchange = "in", .routing_key = "", .arguments = {}});
  REQUIRE(client.await<amqp::QueueBindOk>(1));
  return delays ? "amq.delayed.in" : "ttl";
}

void mirror_all(DiskWorld& world) {
  cluster::metadata::PolicyRecord policy{.vhost = "/", .name = "ha", .pattern = ""};
  policy.definition["ha-mode"] = "all";
  world.propose(cluster::metadata::PutPolicy{std::move(policy)});
  world.converge();
}

void run(bool delays, Path path, std::int64_t skew_ms) {
  DiskWorld world(1);
  world.brokers.host(2).set_wall_skew_ms(skew_ms);
  world.brokers.host(3).set_wall_skew_ms(-skew_ms);
  const auto client = world.connect(1);
  const std::string queue = declare_route(world, *client, delays);
  if (path != Path::kSync) mirror_all(world);
  const auto now_ms = [&world] { return world.brokers.world.now_ns() / runtime::kMillisecondNs; };
  const std::uint64_t due_ms = now_ms() + kLifeMs;
  amqp::BasicProperties properties;
  properties.delivery_mode = 2;
  properties.headers = amqp::FieldTable().set("x-delay", kLifeMs);
  for (std::uint64_t at = 0; at < kMessages; ++at) {
    client->publish(1, "in", "", std::to_string(at), false, properties.encode());
  }
  world.pass(500);
  if (path == Path::kSync) mirror_all(world);
  const std::uint32_t heir = world.master_of(queue) == 2 ? 3 : 2;
  if (path == Path::kRejoin) {
    world.brokers.kill(heir);
    world.pass(3000);
    world.converge();
  }
  world.propose(
      cluster::metadata::TransferQueue{"/", queue, world.record(queue)->qid, world.id(heir)});
  REQUIRE(world.await([&] { return world.master_of(queue) == heir; }));
  REQUIRE(now_ms() + 500 < due_ms);
  world.pass(due_ms - 500 - now_ms());
  CHECK(world.brokers.ready_in(*world.record("out")) == 0);
  world.pass(2000);
  CHECK(world.brokers.ready_in(*world.record("out")) == kMessages);
}

}  // namespace

TEST_CASE("expiry and delays do not depend on the clocks of the nodes agreeing") {
  for (const bool delays : {false, true}) {
    for (const Path path : {Path::kRing, Path::kSync, Path::kRejoin}) {
      for (const std::int64_t skew_ms : {2 * kHourMs, -2 * kHourMs}) {
        CAPTURE(delays);
        CAPTURE(static_cast<int>(path));
        CAPTURE(skew_ms);
        run(delays, path, skew_ms);
      }
    }
  }
}

}  // namespace ringtail::sim::clock_skew_test
