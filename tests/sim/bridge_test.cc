// Messages pass through a chain of shovels and federation links while nodes and networks fail. The
// remote ends connect to the cluster's own listeners, so they use the AMQP client.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <memory>
#include <numeric>
#include <set>
#include <string>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/definitions/definitions.h"
#include "broker/session/local_client.h"
#include "broker/shard/bridge_runner.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/mirror_life.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::bridge_test {

namespace {

using broker::Json;
using runtime::kMillisecondNs;
using runtime::kSecondNs;

constexpr int kMessages = 600;

struct Ledger {
  bool open = false;
  broker::PublishId confirmed = 0;
  std::set<int> seen;
  std::vector<int> first_arrivals;
};

// They outlive the cluster, whose clients refer to them.
struct Ledgers {
  Ledger sent;
  Ledger received;
};

class LedgerClient final : public broker::LocalClient {
 public:
  LedgerClient(const broker::SessionServices& services, const std::string& vhost, Ledger& ledger)
      : LocalClient(services, {"guest", vhost, "127.0.0.1"}), ledger_(ledger) {}

  using LocalClient::finish;
  using LocalClient::publish;
  using LocalClient::session;

 private:
  void on_open() override { ledger_.open = true; }
  void on_finished(const broker::Refusal& /*error*/) override {}
  void on_confirm(broker::PublishId id, bool /*multiple*/, bool accepted) override {
    CHECK(accepted);
    ledger_.confirmed = id;
  }
  void on_delivery(std::string_view /*tag*/, const queue::Delivery& delivery,
                   broker::DeliveryId /*id*/) override {
    const int number = std::stoi(delivery.message->copy_body());
    if (ledger_.seen.insert(number).second) ledger_.first_arrivals.push_back(number);
  }

  Ledger& ledger_;
};

// "/":a, shovel, "/":amq.fanout, federation, down:amq.fanout, down:b, shovel, "/":c, federation,
// down:c, shovel, down:end.
class Chain : private Ledgers {
 public:
  explicit Chain(std::uint64_t seed) : cluster(seed, 3, 0, false) {
    cluster.start_all();
    await([this] { return cluster.is_one(); });
    declare_topology();
    put("federation-upstream", "down", "up", {{"uri", remote_uris()}, {"prefetch-count", 3}});
    await([this] {
      return cluster.node(1)->shard(0).view().visit_bindings_from("/", "amq.fanout", 0, 1,
                                                                  [](const auto&) {}) == 1 &&
             MirrorLife::why_not_whole(cluster).empty();
    });
    fill();
    put_shovel("first", {{"src-uri", remote_uris()},
                         {"src-queue", "a"},
                         {"dest-uri", "amqp://"},
                         {"dest-exchange", "amq.fanout"}});
    put_shovel("second", {{"src-uri", "amqp:///down"},
                          {"src-queue", "b"},
                          {"dest-uri", remote_uris()},
                          {"dest-queue", "c"}});
    put_shovel("third", {{"src-uri", "amqp:///down"},
                         {"src-queue", "c"},
                         {"dest-uri", "amqp:///down"},
                         {"dest-queue", "end"},
                         {"dest-keep-route", true}});
  }

  void await(const std::function<bool()>& condition) {
    REQUIRE(cluster.world.run_until(condition, 300 * kSecondNs));
  }

  // Heals the cluster, and returns the numbers in the order of their first arrival.
  std::vector<int> collect() {
    cluster.heal();
    await([this] {
      cluster.come_back();
      return cluster.is_one() && MirrorLife::why_not_whole(cluster).empty();
    });
    cluster.world.run_for(5 * kSecondNs);
    LedgerClient& client = connect("down", received);
    cluster.node(1)->run_on_shard(
        0, [&] { client.session().subscribe("end", {.tag = "c", .no_ack = true}, [] {}); });
    cluster.world.run_until([this] { return received.seen.size() == kMessages; }, 300 * kSecondNs);
    cluster.check_alive();
    return received.first_arrivals;
  }

  int nodes_running(const std::string& shovel) {
    int count = 0;
    for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
      for (std::size_t shard = 0; shard < cluster.node(number)->shards(); ++shard) {
        const broker::BridgeRunner& runner = cluster.node(number)->shard(shard).bridges();
        count += runner.find(broker::BridgeRunner::shovel_key("/", shovel)) != nullptr ? 1 : 0;
      }
    }
    return count;
  }

  BrokerCluster cluster;

 private:
  static Json remote_uris() {
    Json uris = Json::array();
    for (std::uint32_t number = 1; number <= 3; ++number) {
      uris.push_back(fmt::format("amqp://{}/%2F?heartbeat=2", BrokerCluster::address_of(number)));
    }
    return uris;
  }

  void propose(const ringtail::cluster::metadata::Command& command) {
    bool agreed = false;
    cluster.node(1)->run_on_shard(0, [&] {
      cluster.node(1)->shard(0).propose(command, [&agreed](const auto&) { agreed = true; });
    });
    await([&] { return agreed; });
  }

  void declare_topology() {
    const auto imported = broker::import_definitions_text(R"({
      "vhosts": [{"name": "down"}],
      "permissions": [{"user": "guest", "vhost": "down", "configure": ".*",
                       "write": ".*", "read": ".*"}],
      "policies": [
        {"vhost": "/", "name": "ha", "pattern": "", "definition": {"ha-mode": "all"}},
        {"vhost": "down", "name": "ha", "pattern": "", "definition": {"ha-mode": "all"}},
        {"vhost": "down", "name": "federate", "pattern": "^(c|amq.fanout)$", "priority": 1,
         "definition": {"ha-mode": "all", "federation-upstream": "up"}}],
      "queues": [{"vhost": "/", "name": "a", "durable": true, "auto_delete": false},
                 {"vhost": "down", "name": "b", "durable": true, "auto_delete": false},
                 {"vhost": "down", "name": "c", "durable": true, "auto_delete": false}],
      "bindings": [{"vhost": "down", "source": "amq.fanout", "destination": "b",
                    "destination_type": "queue", "routing_key": ""}]})",
                                                          {});
    REQUIRE(imported.value().problems == std::vector<std::string>());
    for (const auto& command : imported.value().commands) propose(command);
  }

  void put(const char* component, const char* vhost, const std::string& name, Json value) {
    value["reconnect-delay"] = 0.2;
    propose(ringtail::cluster::metadata::PutParameter{
        {component, vhost, name, broker::json_text(value), 1}});
  }
  void put_shovel(const std::string& name, Json value) {
    value["src-prefetch-count"] = 2;
    put("shovel", "/", name, std::move(value));
  }

  LedgerClient& connect(const std::string& vhost, Ledger& ledger) {
    broker::BrokerShard& shard = cluster.node(1)->shard(0);
    LedgerClient* client = nullptr;
    cluster.node(1)->run_on_shard(0, [&] {
      client =
          &shard.connections().add(std::make_unique<LedgerClient>(shard.services(), vhost, ledger));
      client->start(0);
    });
    await([&] { return ledger.open; });
    return *client;
  }

  void fill() {
    LedgerClient& client = connect("/", sent);
    amqp::BasicProperties properties;
    properties.delivery_mode = 2;
    cluster.node(1)->run_on_shard(0, [&] {
      client.session().enable_confirms();
      for (int number = 0; number < kMessages; ++number) {
        std::string body = std::to_string(number);
        body.resize(number % 50 == 0 ? 150'000 : 20, ' ');
        client.publish("", "a", properties.encode(), body, true);
      }
    });
    await([this] { return sent.confirmed == kMessages; });
    cluster.node(1)->run_on_shard(0, [&] { client.finish(); });
  }
};

}  // namespace

TEST_CASE("bridges: a chain loses nothing under random faults, and each shovel runs once") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(6); ++seed) {
    CAPTURE(seed);
    Chain chain(seed);
    for (int step = 0; step < 25; ++step) {
      chain.cluster.world.run_for(chain.cluster.world.rng().between(20, 900) * kMillisecondNs);
      chain.cluster.harm();
    }
    CHECK(chain.collect().size() == kMessages);
    for (const char* shovel : {"first", "second", "third"}) CHECK(chain.nodes_running(shovel) == 1);
  }
}

TEST_CASE("bridges: a chain keeps the order when a node is killed") {
  std::vector<int> in_order(kMessages);
  std::iota(in_order.begin(), in_order.end(), 0);
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(6); ++seed) {
    CAPTURE(seed);
    Chain chain(seed);
    chain.cluster.world.run_for(chain.cluster.world.rng().between(60, 500) * kMillisecondNs);
    chain.cluster.kill(static_cast<std::uint32_t>(1 + seed % 3));
    chain.cluster.world.run_for(3 * kSecondNs);
    CHECK(chain.collect() == in_order);
  }
}

}  // namespace ringtail::sim::bridge_test
