// The work budget, on links of limited bandwidth: what heavy publishers do to others, and what
// happens to their waiting publishes in a fault. Times are virtual.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <string>

#include "broker/queue_client/departures.h"
#include "tests/sim/product/failover_stage.h"

namespace ringtail::sim::product::neighbours_test {

namespace {

constexpr std::uint64_t kLinkBandwidth = 10'000'000;
constexpr int kFanOut = 4;

void limit_links(Scenario& s) {
  for (const std::uint32_t from : s.all_nodes()) {
    for (const std::uint32_t to : s.all_nodes()) {
      if (from == to) continue;
      s.cluster.world.network().paths().set_bandwidth(s.cluster.host(from), s.cluster.host(to),
                                                      kLinkBandwidth);
    }
  }
}

// No answer then arrives between two looks of a fiber.
void delay_links(Scenario& s) {
  constexpr std::uint64_t kDelayNs = 10'000'000;
  for (const std::uint32_t from : s.all_nodes()) {
    for (const std::uint32_t to : s.all_nodes()) {
      if (from == to) continue;
      s.cluster.world.network().paths().set_delay(s.cluster.host(from), s.cluster.host(to),
                                                  kDelayNs, kDelayNs);
    }
  }
}

void bind_to_fanout(Amqp091Client& client, const std::string& queue) {
  client.call<amqp::QueueBindOk>(amqp::QueueBind{
      .queue = queue, .exchange = "amq.fanout", .routing_key = "", .arguments = {}});
}

// They are on the node of the stage's master, so their publishes share its links.
void declare_heavy_queues(FailoverStage& stage, int queues = kFanOut) {
  Amqp091Client client(stage.at(stage.master()));
  for (int i = 0; i < queues; ++i) {
    const std::string name = "heavy" + std::to_string(i);
    client.call<amqp::QueueDeclareOk>(
        amqp::QueueDeclare{.queue = name, .durable = true, .arguments = {}});
    bind_to_fanout(client, name);
  }
}

// One message for each character, which is its last.
void send_large(Amqp091Client& client, const std::string& bodies) {
  for (const char body : bodies)
    client.send_message("amq.fanout", "", std::string(100'000, 'x') + body);
}

// As many bytes in small messages, which cross a link once for each of their queues. Returns the
// last character of each.
std::string send_small(Amqp091Client& client, const std::string& bodies) {
  std::string sent;
  for (const char body : bodies) sent.append(25, body);
  for (const char body : sent) client.send_message("amq.fanout", "", std::string(4000, body));
  return sent;
}

const std::string kBodies = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

// The longest wait for a confirm on each shard, while a fan-out is committed. `idle`: for how long
// the fan-out has its shard to itself first.
Ms longest_confirm_beside_fan_out(FailoverStage& stage, Ms idle, int queues) {
  stage.declare();
  declare_heavy_queues(stage, queues);
  limit_links(stage.s);
  std::list<Amqp091Client> bystanders;
  for (int i = 0; i < 2; ++i) bystanders.emplace_back(stage.at(stage.near));
  Amqp091Client heavy(stage.at(stage.near));
  heavy.call<amqp::TxSelectOk>(amqp::TxSelect{});
  const std::string bodies = send_small(
      heavy, kBodies.substr(0, kBodies.size() * kFanOut / static_cast<std::size_t>(queues)));
  bool committed = false;
  Ms longest = 0;
  for (Amqp091Client& one : bystanders) CHECK(one.publish("", FailoverStage::kQueue, "1", {}));
  stage.s.fibers.spawn([&] {
    CHECK(Scenario::attempt([&] { heavy.call<amqp::TxCommitOk>(amqp::TxCommit{}); }));
    committed = true;
  });
  stage.s.fibers.pass(idle);
  CHECK_FALSE(committed);
  while (!committed) {
    for (Amqp091Client& one : bystanders) {
      const Ms began = stage.s.now();
      CHECK(one.publish("", FailoverStage::kQueue, "1", {}));
      longest = std::max(longest, stage.s.now() - began);
    }
  }
  CHECK(stage.drain("heavy3") == bodies);
  return longest;
}

}  // namespace

// 20 MB take 2 s on a link. Each queue's own window would let 4 MB in.
TEST_CASE("a fan-out does not delay the confirms of another connection") {
  FailoverStage::run(
      [](FailoverStage& stage) { CHECK(longest_confirm_beside_fan_out(stage, 0, kFanOut) < 400); },
      {FailoverStage::Change::kKill});
}

// The 4 MiB of a session that is alone take 400 ms on a link.
TEST_CASE("a wide fan-out that is alone on its shard does not delay a newcomer") {
  FailoverStage::run(
      [](FailoverStage& stage) {
        CHECK(longest_confirm_beside_fan_out(stage, 1300, 3 * kFanOut) < 250);
      },
      {FailoverStage::Change::kKill});
}

TEST_CASE("publishes that wait for the work budget reach the next master once and in order") {
  FailoverStage::run([](FailoverStage& stage) {
    stage.declare();
    limit_links(stage.s);
    Amqp091Client heavy(stage.at(stage.near));
    bind_to_fanout(heavy, FailoverStage::kQueue);
    heavy.call<amqp::TxSelectOk>(amqp::TxSelect{});
    send_large(heavy, kBodies + kBodies);
    heavy.send(amqp::TxCommit{});
    stage.s.fibers.pass(200);
    stage.change_master();
    heavy.await<amqp::TxCommitOk>();
    CHECK(stage.drain() == kBodies + kBodies);
  });
}

TEST_CASE("a client that closes its channel loses no publish that waits for the work budget") {
  FailoverStage::run(
      [](FailoverStage& stage) {
        stage.declare();
        declare_heavy_queues(stage);
        limit_links(stage.s);
        std::list<Amqp091Client> heavy;  // on each of the two shards
        for (int i = 0; i < 2; ++i) heavy.emplace_back(stage.at(stage.near));
        Amqp091Client leaving(stage.at(stage.near));
        for (Amqp091Client& one : heavy) send_large(one, kBodies);
        stage.s.fibers.pass(200);
        // The first is light. The second must wait, but is too small to pause the connection.
        for (const char* body : {"1", "2"}) {
          leaving.send_message("", FailoverStage::kQueue, std::string(50'000, 'x') + body);
          stage.s.fibers.pass(2);
        }
        leaving.call<amqp::ChannelCloseOk>(amqp::ChannelClose{});
        stage.s.fibers.pass(6000);
        CHECK(stage.drain() == "12");
      },
      {FailoverStage::Change::kKill});
}

TEST_CASE("a channel that has published to many queues leaves them a few at a time") {
  static constexpr std::size_t kQueues = 3 * broker::DeparturePacer::kAwaitedMax;
  FailoverStage::run(
      [](FailoverStage& stage) {
        if (!stage.quorum) return;
        stage.declare();
        Amqp091Client leaving(stage.at(stage.near));
        Amqp091Client declaring(stage.at(stage.master()));
        const std::string quorum = amqp::FieldTable().set("x-queue-type", "quorum").encode();
        for (std::size_t i = 0; i < kQueues; ++i) {
          const std::string name = "idle" + std::to_string(i);
          declaring.call<amqp::QueueDeclareOk>(amqp::QueueDeclare{
              .queue = name, .durable = true, .arguments = runtime::as_bytes(quorum)});
          CHECK(leaving.publish("", name, "1", {}));
        }
        stage.publish("a");
        CHECK(leaving.get(FailoverStage::kQueue));
        const auto departures = [&stage](std::size_t (broker::Departures::*count)() const) {
          BrokerNode& node = *stage.s.cluster.node(stage.near);
          return (node.shard(0).departures().*count)() + (node.shard(1).departures().*count)();
        };
        delay_links(stage.s);
        leaving.send(amqp::ChannelClose{});
        CHECK(
            stage.s.fibers.wait([&] { return departures(&broker::Departures::lines) > 0; }, 1000));
        CHECK(departures(&broker::Departures::lines) == kQueues + 1);
        CHECK(departures(&broker::Departures::awaited) <= broker::DeparturePacer::kAwaitedMax + 1);
        // Some queues lose their master before their turn.
        stage.kill_master();
        CHECK(stage.drain() == "a");
        CHECK(stage.s.fibers.wait([&] { return departures(&broker::Departures::lines) == 0; },
                                  30'000));
      },
      {FailoverStage::Change::kKill});
}

}  // namespace ringtail::sim::product::neighbours_test
