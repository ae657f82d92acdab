// What a node does with outdated metadata while it is cut off, and just after it returns. The
// random simulation found each of these cases, but needs thousands of seeds for some.
#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/move/moves.h"
#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product::absent_node_test {

namespace {

constexpr std::uint32_t kAbsent = 1;
constexpr std::uint32_t kPresent = 2;
// Longer than a lease and than it takes to declare a node down.
constexpr Ms kLongAbsence = 6000;

void on_three_nodes(const std::function<void(Scenario&)>& play) {
  runtime::set_log_level(runtime::LogLevel::kNone);
  for (const std::uint64_t seed : {2, 4, 5, 7, 9, 11, 13, 15}) {
    CAPTURE(seed);
    Scenario s(seed);
    s.fibers.run([&] {
      s.cluster.start_all();
      CHECK(s.await_whole_cluster(60'000));
      CHECK(Scenario::attempt([&] { play(s); }));
    });
  }
}

Endpoint at(Scenario& s, std::uint32_t node) { return {s.fibers, s.cluster.client_host(1), node}; }

void declare(Scenario& s, std::uint32_t node, const std::string& name,
             const amqp::FieldTable& arguments = {}) {
  const std::string encoded = arguments.encode();
  Amqp091Client client(at(s, node));
  client.call<amqp::QueueDeclareOk>(
      amqp::QueueDeclare{.queue = name, .durable = true, .arguments = runtime::as_bytes(encoded)});
  client.call<amqp::QueueBindOk>(amqp::QueueBind{
      .queue = name, .exchange = "amq.topic", .routing_key = name, .arguments = {}});
}

void set_isolated(Scenario& s, bool isolated) {
  runtime::SimPaths& paths = s.cluster.world.network().paths();
  const runtime::SimHosts own = {&s.cluster.host(kAbsent)};
  const runtime::SimHosts others = {&s.cluster.host(2), &s.cluster.host(3)};
  isolated ? paths.cut_between(own, others) : paths.heal_between(own, others);
}

bool is_confirmed(Amqp091Client& client) {
  return client.await<amqp::BasicAck, amqp::BasicNack>().is<amqp::BasicAck>();
}

void set_policy(Scenario& s) {
  const broker::Json policy = {{"pattern", ""}, {"definition", {{"ha-mode", "all"}}}};
  CHECK(s.management.request(kPresent, "PUT", "/policies/%2F/ha", policy).status == 201);
}

}  // namespace

TEST_CASE("a node that is cut off confirms no publish as unroutable") {
  on_three_nodes([](Scenario& s) {
    declare(s, kAbsent, "own");
    Amqp091Client client(at(s, kAbsent));
    Amqp091Client transacted(at(s, kAbsent));
    transacted.call<amqp::TxSelectOk>(amqp::TxSelect{});
    CHECK(client.publish("late", "unroutable"));
    set_isolated(s, true);
    s.fibers.pass(kLongAbsence);
    declare(s, kPresent, "late");
    CHECK_FALSE(client.publish("late", "bound by the majority"));
    CHECK(client.publish("own", "for its own queue"));
    transacted.send_message("amq.topic", "late", "in a transaction");
    CHECK_FALSE(Scenario::attempt([&] { transacted.call<amqp::TxCommitOk>(amqp::TxCommit{}); }));
  });
}

TEST_CASE("a node that wakes confirms only what is stored, or is still unroutable") {
  on_three_nodes([](Scenario& s) {
    declare(s, kPresent, "replaced");
    Amqp091Client to_late(at(s, kAbsent));
    Amqp091Client to_replaced(at(s, kAbsent));
    Amqp091Client to_nothing(at(s, kAbsent));
    for (Amqp091Client* client : {&to_late, &to_replaced, &to_nothing}) {
      client->call<amqp::ConfirmSelectOk>(amqp::ConfirmSelect{});
    }
    s.cluster.freeze(kAbsent);
    s.fibers.pass(kLongAbsence);
    Amqp091Client other(at(s, kPresent));
    other.call<amqp::QueueDeleteOk>(amqp::QueueDelete{"replaced"});
    declare(s, kPresent, "replaced");
    declare(s, kPresent, "late");
    to_late.send_message("amq.topic", "late", "m");
    to_replaced.send_message("amq.topic", "replaced", "m");
    to_nothing.send_message("amq.topic", "nothing", "m");
    s.fibers.pass(100);
    s.cluster.revive(kAbsent);
    if (is_confirmed(to_late)) CHECK(other.get("late").has_value());
    if (is_confirmed(to_replaced)) CHECK(other.get("replaced").has_value());
    CHECK(is_confirmed(to_nothing));
  });
}

TEST_CASE("a queue that gains mirrors while its node is away keeps no dead consumer") {
  on_three_nodes([](Scenario& s) {
    declare(s, kAbsent, "q");
    Amqp091Client first(at(s, kAbsent));
    first.subscribe("q", 1);
    CHECK(Amqp091Client(at(s, kAbsent)).publish("q", "m"));
    CHECK(first.receive(1000) == "m");
    s.cluster.freeze(kAbsent);
    s.fibers.pass(kLongAbsence);
    set_policy(s);
    s.cluster.revive(kAbsent);
    CHECK(s.await_whole_cluster(60'000));
    // The consumer is moved to the new master, or is cancelled.
    std::optional<std::string> again;
    Scenario::attempt([&] { again = first.receive(1000); });
    if (!again) again = Amqp091Client(at(s, kPresent)).get("q");
    CHECK(again == "m");
  });
}

TEST_CASE("a request for a mirrored queue is answered after its node was declared down") {
  on_three_nodes([](Scenario& s) {
    set_policy(s);
    declare(s, kPresent, "q");
    s.fibers.pass(1000);
    const auto answered = std::make_shared<bool>(false);
    set_isolated(s, true);
    BrokerNode& node = *s.cluster.node(kAbsent);
    node.run_on_shard(0, [&] {
      node.shard(0).queue_calls().ask(*node.shard(0).view().queue("/", "q"),
                                      {.what = broker::QueueQuestion::What::kInspect},
                                      [answered](const broker::QueueAnswer&) { *answered = true; });
    });
    s.fibers.pass(s.between(2050, 2400));
    set_isolated(s, false);
    CHECK(s.fibers.wait([&] { return *answered; }, 20'000));
  });
}

TEST_CASE("a purge is not repeated after its node was declared down") {
  std::uint32_t master = kPresent;
  SUBCASE("the master stays") {}
  SUBCASE("the master was on that node") { master = kAbsent; }
  on_three_nodes([master](Scenario& s) {
    set_policy(s);
    declare(s, master, "q");
    s.fibers.pass(1000);
    set_isolated(s, true);
    BrokerNode& node = *s.cluster.node(kAbsent);
    node.run_on_shard(0, [&] {
      node.shard(0).queue_calls().ask(*node.shard(0).view().queue("/", "q"),
                                      {.what = broker::QueueQuestion::What::kPurge},
                                      [](const broker::QueueAnswer&) {});
    });
    s.cluster.freeze(kAbsent);
    s.fibers.pass(kLongAbsence);
    CHECK(Amqp091Client(at(s, kPresent)).publish("q", "later"));
    set_isolated(s, false);
    s.cluster.revive(kAbsent);
    CHECK(s.await_whole_cluster(60'000));
    s.fibers.pass(1000);
    CHECK(Amqp091Client(at(s, kPresent)).get("q") == "later");
  });
}

// The busy shard delays the end of the old link session, so the new incarnation is known before it.
TEST_CASE("a move goes on after its node was declared down") {
  on_three_nodes([](Scenario& s) {
    s.stop_gracefully(kAbsent);
    s.cluster.set_shards(kAbsent, 2);
    s.cluster.start(kAbsent);
    CHECK(s.await_whole_cluster(60'000));
    declare(s, kPresent, "source");
    declare(s, kPresent, "target");
    Amqp091Client client(at(s, kPresent));
    CHECK(client.publish("source", "m"));
    s.fibers.pass(1000);
    set_isolated(s, true);
    s.fibers.pass(kLongAbsence);
    const broker::Json body = {{"destination", "target"}};
    CHECK(s.management.request(kAbsent, "POST", "/queues/%2F/source/move", body).status == 202);
    BrokerNode& node = *s.cluster.node(kAbsent);
    node.pause_shard(1);
    set_isolated(s, false);
    s.fibers.pass(2000);
    node.resume();
    const auto has_finished = [&node] {
      return node.shard(0).moves().of_queue("/", "source").at(0).state ==
             broker::MoveState::kFinished;
    };
    CHECK(s.fibers.wait(has_finished, 20'000));
    CHECK(client.get("target") == "m");
    CHECK_FALSE(client.get("source").has_value());
  });
}

TEST_CASE("the idle queue of wills survives the loss of the last node to stop") {
  on_three_nodes([](Scenario& s) {
    connect_mqtt_with_will(at(s, kAbsent), "device", "state", "offline");
    s.fibers.pass(5000);
    for (const std::uint32_t node : s.all_nodes()) {
      s.stop_gracefully(node);
      s.fibers.pass(500);
    }
    s.cluster.erase_disk(3);
    s.cluster.start_all();
    CHECK(s.await_whole_cluster(60'000));
    s.fibers.pass(5000);
    const std::vector<QueueRecordPtr> queues = s.list_queues();
    CHECK(queues.size() == 1);
    for (const QueueRecordPtr& queue : queues) CHECK(queue->view->led());
  });
}

TEST_CASE("a replica that a start has restored does not let a queue in use expire") {
  on_three_nodes([](Scenario& s) {
    set_policy(s);
    declare(s, kAbsent, "q", amqp::FieldTable().set("x-expires", 1000));
    Amqp091Client consumer(at(s, kPresent));
    consumer.subscribe("q", 1);
    CHECK(consumer.publish("q", "before"));
    s.stop_gracefully(kAbsent);
    s.fibers.pass(1000);
    // Its start outlasts the queue's expiry.
    s.cluster.host(kAbsent).drive().options().sync_max_ns = 1500 * runtime::kMillisecondNs;
    s.cluster.start(kAbsent);
    s.fibers.pass(20'000);
    CHECK(s.cluster.knows_queue(kPresent, "q"));
  });
}

}  // namespace ringtail::sim::product::absent_node_test
