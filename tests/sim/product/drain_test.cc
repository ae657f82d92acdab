// Maintenance mode on three nodes: what the clients of the drained node see, and when.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <string>

#include "broker/runtime/log/log.h"
#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product::drain_test {

namespace {

using broker::Json;

constexpr std::uint32_t kDrained = 1;
constexpr std::uint32_t kOther = 2;

Endpoint at(Scenario& s, std::uint32_t node) { return {s.fibers, s.cluster.client_host(1), node}; }

void declare(Amqp091Client& client, const std::string& name) {
  const std::string arguments = amqp::FieldTable().set("x-queue-type", "quorum").encode();
  client.call<amqp::QueueDeclareOk>(amqp::QueueDeclare{
      .queue = name, .durable = true, .arguments = runtime::as_bytes(arguments)});
}

// The quorum queue "work" has its master on the node that will be drained, and holds "1" and "2".
void with_work_queue(const std::function<void(Scenario&)>& play) {
  runtime::set_log_level(runtime::LogLevel::kNone);
  for (const std::uint64_t seed : {2, 4, 5}) {
    CAPTURE(seed);
    Scenario s(seed);
    s.cluster.set_shards(kDrained, 2);
    s.fibers.run([&] {
      s.cluster.start_all();
      CHECK(s.await_whole_cluster(60'000));
      CHECK(Scenario::attempt([&] {
        Amqp091Client client(at(s, kDrained));
        declare(client, "work");
        for (const char* body : {"1", "2"}) CHECK(client.publish("", "work", body, {}));
        play(s);
      }));
    });
  }
}

Json ask(Scenario& s, const char* method, const char* target, const Json& body = {}) {
  const auto response = s.management.request(kDrained, method, target, body);
  CHECK(response.status == 200);
  return Json::parse(response.body);
}

Json drain(Scenario& s, const Json& body = {}) { return ask(s, "POST", "/app/drain", body); }

bool finishes_within(Scenario& s, Ms limit) {
  for (const Ms end = s.now() + limit; s.now() < end; s.fibers.pass(10)) {
    if (ask(s, "GET", "/app/drain")["finished"] == true) return true;
  }
  return false;
}

bool is_closed(Amqp091Client& client, Ms limit = 200) {
  return !Scenario::attempt([&] {
    const auto delivery = client.receive(limit);
    CHECK_FALSE(delivery);
  });
}

std::size_t masters_left(Scenario& s) {
  return static_cast<std::size_t>(std::ranges::count_if(
      s.list_queues(), [&](const auto& queue) { return s.number_of(queue->home) == kDrained; }));
}

void declare_many(Scenario& s) {
  Amqp091Client client(at(s, kDrained));
  for (int i = 0; i < 60; ++i) declare(client, "q" + std::to_string(i));
  s.fibers.pass(1000);
}

}  // namespace

TEST_CASE("drain: a worker finishes its delivery, gets no other, and its acknowledgement lasts") {
  with_work_queue([](Scenario& s) {
    Amqp091Client worker(at(s, kDrained));
    worker.subscribe("work", 1);
    CHECK(worker.receive(1000) == "1");
    CHECK(drain(s)["finished"] == false);
    CHECK_FALSE(worker.get("work"));
    worker.send(amqp::BasicAck{worker.delivery_tag()});
    CHECK(finishes_within(s, 2000));
    CHECK(is_closed(worker));
    s.cluster.kill(kDrained);
    Amqp091Client next(at(s, kOther));
    next.subscribe("work", 10);
    CHECK(next.receive(20'000) == "2");
    CHECK(next.redelivered == false);
  });
}

TEST_CASE("drain: idle consumers leave first, and publishers stay for the workers of all shards") {
  with_work_queue([](Scenario& s) {
    Amqp091Client worker(at(s, kDrained));
    CHECK(worker.get("work") == "1");
    std::list<Amqp091Client> publishers;
    for (int i = 0; i < 4; ++i) publishers.emplace_back(at(s, kDrained));
    Amqp091Client idle(at(s, kDrained));
    declare(idle, "results");
    idle.subscribe("results", 1);
    drain(s);
    CHECK(is_closed(idle));
    for (Amqp091Client& one : publishers) CHECK(one.publish("", "results", "r", {}));
    worker.send(amqp::BasicAck{worker.delivery_tag()});
    CHECK(finishes_within(s, 2000));
    for (Amqp091Client& one : publishers) CHECK(is_closed(one));
  });
}

TEST_CASE("drain: a delivery that is never acknowledged is requeued when the time is up") {
  Json body;
  SUBCASE("the grace period") { body = {{"grace_period", 6}}; }
  SUBCASE("the timeout") { body = {{"grace_period", 600}, {"timeout", 12}}; }
  with_work_queue([&](Scenario& s) {
    Amqp091Client worker(at(s, kDrained));
    CHECK(worker.get("work") == "1");
    const Ms began = s.now();
    drain(s, body);
    CHECK(finishes_within(s, 4000));
    CHECK(s.now() >= began + 5900);
    CHECK(Amqp091Client(at(s, kOther)).get("work") == "1");
  });
}

TEST_CASE("drain: a publisher that never pauses gets a confirm for all that was enqueued") {
  with_work_queue([](Scenario& s) {
    Amqp091Client publisher(at(s, kDrained));
    publisher.call<amqp::ConfirmSelectOk>(amqp::ConfirmSelect{});
    for (int i = 0; i < 20; ++i) publisher.send_message("", "work", "m");
    s.fibers.spawn([&s] { CHECK(drain(s, {{"grace_period", 0}})["finished"] == true); });
    std::uint64_t confirmed = 0;
    CHECK_FALSE(Scenario::attempt([&] {
      while (confirmed < 100'000) {
        const ServerFrame frame = publisher.await<amqp::BasicAck, amqp::BasicNack>();
        if (frame.is<amqp::BasicNack>()) return;
        for (; confirmed < frame.as<amqp::BasicAck>().delivery_tag; ++confirmed) {
          publisher.send_message("", "work", "m");
        }
      }
    }));
    s.fibers.pass(2000);
    CHECK(s.cluster.ready_in(*s.find_queue("work")) == 2 + confirmed);
  });
}

TEST_CASE("drain: it does not finish before the master has the last acknowledgement") {
  bool master_dies = false;
  SUBCASE("the master continues") {}
  SUBCASE("the master dies") { master_dies = true; }
  with_work_queue([&](Scenario& s) {
    Amqp091Client worker(at(s, kDrained));
    CHECK(worker.get("work") == "1");
    drain(s);
    const std::uint32_t master = s.number_of(s.find_queue("work")->home);
    s.cluster.freeze(master);
    worker.send(amqp::BasicAck{worker.delivery_tag()});
    CHECK_FALSE(is_closed(worker, 300));
    if (master_dies) s.cluster.kill(master);
    s.cluster.revive(master);
    CHECK(finishes_within(s, 20'000));
    CHECK(s.await_whole_cluster(60'000));
    Amqp091Client next(at(s, kOther));
    next.subscribe("work", 10);
    CHECK(next.receive(20'000) == "2");
  });
}

TEST_CASE("drain: a publisher without confirms is read until it is closed") {
  with_work_queue([](Scenario& s) {
    Amqp091Client worker(at(s, kDrained));
    CHECK(worker.get("work") == "1");
    drain(s);
    const std::uint32_t master = s.number_of(s.find_queue("work")->home);
    s.cluster.freeze(master);
    worker.send(amqp::BasicAck{worker.delivery_tag()});
    for (int i = 0; i < 10; ++i) {
      worker.send_message("", "work", "m");
      CHECK_FALSE(is_closed(worker, 30));
    }
    s.cluster.revive(master);
    CHECK(finishes_within(s, 2000));
    CHECK(s.cluster.ready_in(*s.find_queue("work")) == 11);
  });
}

TEST_CASE("drain: revive resumes deliveries and cancels the deadline") {
  with_work_queue([](Scenario& s) {
    Amqp091Client worker(at(s, kDrained));
    CHECK(worker.get("work") == "1");
    drain(s, {{"grace_period", 7}});
    worker.subscribe("work", 10);
    CHECK_FALSE(worker.receive(500));
    CHECK(ask(s, "POST", "/app/revive")["drained"] == false);
    CHECK(worker.receive(1000) == "2");
    CHECK_FALSE(is_closed(worker, 5000));
    CHECK(drain(s)["finished"] == false);
    CHECK(drain(s, {{"grace_period", 0}})["finished"] == true);
  });
}

TEST_CASE("drain: connections are closed gradually") {
  with_work_queue([](Scenario& s) {
    std::list<Amqp091Client> clients;
    for (int i = 0; i < 40; ++i) clients.emplace_back(at(s, kDrained));
    s.fibers.spawn([&s] { drain(s); });
    CHECK(is_closed(clients.front(), 2000));
    CHECK_FALSE(is_closed(clients.back(), 100));
    CHECK(is_closed(clients.back(), 1000));
  });
}

TEST_CASE("drain: masters move in batches, and revive stops them") {
  with_work_queue([](Scenario& s) {
    declare_many(s);
    const std::size_t before = masters_left(s);
    s.fibers.spawn([&s] { CHECK(drain(s)["drained"] == false); });
    for (int i = 0; i < 2000 && masters_left(s) == before; ++i) s.fibers.pass(1);
    ask(s, "POST", "/app/revive");
    s.fibers.pass(2000);
    CHECK(masters_left(s) == before - 16);
    CHECK(drain(s)["queues_led"] == 0);
  });
}

}  // namespace ringtail::sim::product::drain_test
