// MR3: an unmirrored queue moves while publishes that nobody can repeat are on their way.
#include <doctest/doctest.h>

#include <cstdint>
#include <functional>
#include <string>

#include "broker/runtime/log/log.h"
#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product::unmirrored_move_test {

namespace {

constexpr int kMessages = 1000;
constexpr std::uint64_t kLagNs = 300 * runtime::kMillisecondNs;

// Node 1 has the queue, and is decommissioned after `hinder`.
void move_under_load(Scenario& s, std::uint32_t publisher, const std::function<void()>& hinder) {
  Amqp091Client(Endpoint{s.fibers, s.cluster.client_host(1), 1})
      .call<amqp::QueueDeclareOk>(
          amqp::QueueDeclare{.queue = "q", .durable = true, .arguments = {}});
  Amqp091Client client(Endpoint{s.fibers, s.cluster.client_host(1), publisher});
  hinder();
  for (int number = 0; number < kMessages; ++number) {
    client.send_message("", "q", std::to_string(number));
    s.fibers.pass(5);
    if (number != 20) continue;
    s.fibers.spawn([&s] {
      s.management.request(1, "PUT", "/nodes/" + BrokerCluster::name_of(1) + "/decommission",
                           broker::Json::object());
    });
  }
  CHECK(s.number_of(s.find_queue("q")->home) != 1);
  client.subscribe("q", 0);
  int in_order = 0;
  while (client.receive(2000) == std::to_string(in_order)) ++in_order;
  CHECK(in_order == kMessages);
}

void with_five_nodes(const std::function<void(Scenario&, std::uint32_t publisher)>& play) {
  runtime::set_log_level(runtime::LogLevel::kNone);
  for (const std::uint32_t publisher : {2U, 4U, 5U}) {
    CAPTURE(publisher);
    Scenario s(3);
    s.fibers.run([&] {
      s.cluster.start_all();
      CHECK(s.await_whole_cluster(60'000));
      CHECK(Scenario::attempt([&] { play(s, publisher); }));
    });
  }
}

void delay_path(Scenario& s, std::uint32_t from, std::uint32_t to) {
  s.cluster.world.network().paths().set_delay(s.cluster.host(from), s.cluster.host(to), kLagNs,
                                              kLagNs);
}

}  // namespace

TEST_CASE("an unmirrored queue that moves keeps the publishes of a node that learns of it late") {
  with_five_nodes([](Scenario& s, std::uint32_t publisher) {
    move_under_load(s, publisher, [&] {
      for (const std::uint32_t from : s.all_nodes()) {
        if (from != publisher) delay_path(s, from, publisher);
      }
    });
  });
}

TEST_CASE("an unmirrored queue that moves keeps the publishes of a node whose link is slow") {
  bool is_outbound = false;
  SUBCASE("from the queue") {}
  SUBCASE("to the queue") { is_outbound = true; }
  with_five_nodes([&](Scenario& s, std::uint32_t publisher) {
    move_under_load(s, publisher, [&] {
      is_outbound ? delay_path(s, publisher, 1) : delay_path(s, 1, publisher);
    });
  });
}

TEST_CASE("an unmirrored queue that moves keeps the publishes that wait for its slow disk") {
  with_five_nodes([](Scenario& s, std::uint32_t publisher) {
    move_under_load(s, publisher,
                    [&s] { s.cluster.host(1).drive().options().sync_max_ns = kLagNs; });
  });
}

}  // namespace ringtail::sim::product::unmirrored_move_test
