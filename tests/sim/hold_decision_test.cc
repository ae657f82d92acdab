// Nodes measure their replicas, hold the queues that take too much, and tell each other.
#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/session/alarms.h"
#include "broker/shard/holds/hold_monitor.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/mirror_life.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::hold_decision_test {

namespace {

using runtime::kMillisecondNs;
using runtime::kSecondNs;
using Names = std::set<std::string>;
constexpr std::uint64_t kKiB = 1024;

class Site {
 public:
  explicit Site(std::uint64_t seed, std::uint32_t nodes,
                const std::function<void(BrokerCluster&)>& prepare = {})
      : cluster(seed, nodes, 1, false) {
    // Small files, so that a few messages reach the segments.
    cluster.sizes.journal.file_size = cluster.sizes.journal.file_size_max = 64 * kKiB;
    for (std::uint32_t node = 1; node <= nodes; ++node) cluster.set_shards(node, 2);
    if (prepare) prepare(cluster);
    cluster.start_all();
    await([this] { return cluster.is_one(); });
  }

  void await(const std::function<bool()>& condition, std::uint64_t seconds = 60) {
    REQUIRE(cluster.world.run_until(condition, seconds * kSecondNs));
  }
  AmqpClient& connect(std::uint32_t node = 1) {
    AmqpClient& client =
        *clients_.emplace_back(std::make_unique<AmqpClient>(cluster.client_host(1)));
    client.connect("/", BrokerCluster::address_of(node));
    REQUIRE((client.await_open() && client.open_channel(1)));
    client.send(1, amqp::ConfirmSelect{});
    REQUIRE(client.await<amqp::ConfirmSelectOk>(1));
    return client;
  }
  void declare(const std::string& name, const amqp::FieldTable& arguments = {},
               std::uint32_t node = 1) {
    AmqpClient& client = connect(node);
    const std::string table = arguments.encode();
    client.send(1, amqp::QueueDeclare{
                       .queue = name, .durable = true, .arguments = runtime::as_bytes(table)});
    REQUIRE(client.await<amqp::QueueDeclareOk>(1));
    await([this] { return MirrorLife::why_not_whole(cluster).empty(); });
  }
  // Returns how many were confirmed before the connection was blocked.
  int publish(const std::string& queue, int count, std::size_t size,
              const std::function<amqp::FieldTable(int)>& headers = {}, std::uint32_t node = 1) {
    AmqpClient& client = connect(node);
    for (int sent = 0; sent < count; ++sent) {
      amqp::BasicProperties properties;
      properties.delivery_mode = 2;
      if (headers) properties.headers = headers(sent);
      client.publish(1, "", queue, std::string(size, 'x'), false, properties.encode());
      ServerFrame ack;
      await([&] { return client.take<amqp::BasicAck>(1, ack) || client.blocked(); });
      if (ack.key != 0) continue;
      client.abort();
      return sent;
    }
    return count;
  }
  void purge(const std::string& queue) {
    AmqpClient& client = connect();
    client.send(1, amqp::QueuePurge{.queue = queue});
    REQUIRE(client.await<amqp::QueuePurgeOk>(1));
  }
  void set_limit(std::uint64_t bytes) {
    bool agreed = false;
    cluster.node(1)->run_on_shard(0, [&] {
      cluster.node(1)->shard(0).propose(
          cluster::metadata::SetVhostLimits{"/", {.max_disk_bytes = bytes}},
          [&agreed](const auto&) { agreed = true; });
    });
    await([&] { return agreed; });
  }
  // Until every shard of every running node holds exactly these.
  void await_held(const Names& wanted, std::uint64_t seconds = 3) {
    await(
        [&] {
          for (std::uint32_t node = 1; node <= cluster.size(); ++node) {
            for (std::size_t shard = 0; cluster.node(node) != nullptr && shard < 2; ++shard) {
              if (held(node, shard) != wanted) return false;
            }
          }
          return true;
        },
        seconds);
  }
  queue::ReplicaUsage usage(std::uint32_t node = 1) {
    const auto& vhosts = cluster.node(node)->shard(0).usage()->vhosts;
    return vhosts.empty() ? queue::ReplicaUsage() : vhosts.at("/");
  }

  BrokerCluster cluster;

 private:
  Names held(std::uint32_t node, std::size_t at) {
    broker::BrokerShard& shard = cluster.node(node)->shard(at);
    Names names;
    if (shard.alarms().holds().empty()) return names;
    shard.view().for_each_queue([&](const auto& queue) {
      if (shard.alarms().holds().find(*queue) != nullptr) names.insert(queue->name);
    });
    return names;
  }

  std::vector<std::unique_ptr<AmqpClient>> clients_;
};

std::uint64_t queue_file_bytes(const runtime::SimDrive& drive, std::string& listing) {
  std::uint64_t bytes = 0;
  for (const std::string& path : drive.paths()) {
    if (!path.starts_with("/data/queues/")) continue;
    const std::size_t size = drive.content(path).value().size();
    bytes += size;
    listing += path + " " + std::to_string(size) + "\n";
  }
  return bytes;
}

amqp::FieldTable table_of(std::string_view name, amqp::FieldValue value) {
  amqp::FieldTable table;
  table.set(name, std::move(value));
  return table;
}

}  // namespace

TEST_CASE("holds: every shard of the cluster follows a limit, a purge and a deletion within 3 s") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(2); ++seed) {
    CAPTURE(seed);
    Site site(seed, 3);
    site.declare("large", table_of("x-ha-policy", "all"));
    site.declare("small");
    amqp::FieldTable to_large = table_of("x-dead-letter-exchange", "");
    site.declare("feeder", to_large.set("x-dead-letter-routing-key", "large"), 2);
    site.publish("large", 90, 10'000);
    site.publish("small", 3, 10'000);
    site.set_limit(1'000'000);
    site.await_held({"large", "feeder"});
    site.set_limit(2'000'000);
    site.await_held({});
    site.set_limit(100'000);
    site.await_held({"large", "small", "feeder"});
    site.purge("large");
    site.await_held({});
    site.set_limit(10'000);
    site.await_held({"large", "small", "feeder"});
    AmqpClient& client = site.connect();
    client.send(1, amqp::QueueDelete{.queue = "small"});
    site.await_held({});
  }
}

TEST_CASE("holds: a node's holds lapse with it, and return when it has read its files") {
  Site site(1, 3);
  site.declare("q", {}, 2);
  site.publish("q", 50, 10'000);
  site.set_limit(100'000);
  site.await_held({"q"});
  site.cluster.kill(3);
  site.cluster.world.run_for(5 * kSecondNs);
  site.cluster.revive(3);
  site.await([&] { return site.cluster.is_one(); });
  site.await_held({"q"});
  site.cluster.crash(2);
  site.await_held({}, 10);
  site.cluster.revive(2);
  site.await([&] { return site.cluster.is_one(); });
  site.await_held({"q"});
}

TEST_CASE("holds: usage matches the files after 100 kills, changes of master and purges") {
  // What the journals of a node's shards can hold that is in no queue's files yet.
  constexpr std::uint64_t kOnlyInJournals = 512 * kKiB;
  const std::vector<std::string> queues{"plain", "mirrored", "quorum"};
  Site site(first_seed(), 3);
  BrokerCluster& cluster = site.cluster;
  site.declare("plain");
  site.declare("mirrored", table_of("x-ha-policy", "all"), 2);
  site.declare("quorum", table_of("x-queue-type", "quorum").set("x-ha-policy", "all"), 3);
  for (int step = 0; step < 100; ++step) {
    CAPTURE(step);
    const std::string& name = queues[cluster.world.rng().between(0, 2)];
    const auto node = static_cast<std::uint32_t>(cluster.world.rng().between(1, 3));
    site.publish(name, 4, 60'000);
    if (step % 10 == 9) {
      site.purge(name);
    } else if (step % 3 == 0) {
      cluster.kill(node);
      cluster.world.run_for(cluster.world.rng().between(0, 3) * kSecondNs);
      cluster.revive(node);
    } else {
      broker::BrokerShard& shard = cluster.node(node)->shard(0);
      const cluster::metadata::TransferQueue transfer{"/", name, shard.view().queue("/", name)->qid,
                                                      cluster.node(node)->id()};
      cluster.node(node)->run_on_shard(0, [&] { shard.propose(transfer, [](const auto&) {}); });
    }
    cluster.world.run_for(500 * kMillisecondNs);
    site.await([&] { return cluster.is_one() && MirrorLife::why_not_whole(cluster).empty(); });
    cluster.world.run_for(500 * kMillisecondNs);
    std::string listing;
    const std::uint64_t files = queue_file_bytes(cluster.host(node).drive(), listing);
    CAPTURE(listing);
    CHECK(site.usage(node).disk_bytes + 16 * kKiB >= files * 95 / 100);
    CHECK(site.usage(node).disk_bytes <= files * 105 / 100 + kOnlyInJournals);
  }
  for (const std::string& name : queues) site.purge(name);
  cluster.world.run_for(3 * kSecondNs);
  for (std::uint32_t node = 1; node <= 3; ++node) {
    for (const auto& [qid, replica] : cluster.node(node)->shard(0).usage()->replicas) {
      FAIL_CHECK(replica.name << " still takes " << replica.usage.disk_bytes
                              << " bytes of disk and " << replica.usage.pinned_bytes
                              << " of memory on node " << node);
    }
  }
}

TEST_CASE("holds: headers count before they reach a segment") {
  Site site(1, 1, [](BrokerCluster& cluster) { cluster.sizes = {}; });
  site.declare("q");
  site.publish("q", 100, 0, [](int) { return table_of("h", std::string(5000, 'x')); });
  site.cluster.world.run_for(kSecondNs);
  CHECK(site.usage().disk_bytes >= 500'000);
  CHECK(site.usage().disk_bytes <= 525'000);
}

TEST_CASE("holds: one unacknowledged message does not keep a drained queue held") {
  Site site(1, 1);
  site.declare("q");
  site.publish("q", 100, 10'000);
  site.set_limit(500'000);
  site.await_held({"q"});
  AmqpClient& worker = site.connect();
  worker.send(1, amqp::BasicConsume{.queue = "q", .consumer_tag = "c", .arguments = {}});
  for (std::uint64_t tag = 1; tag <= 100; ++tag) {
    REQUIRE(worker.await<amqp::BasicDeliver>(1));
    if (tag != 7) worker.send(1, amqp::BasicAck{.delivery_tag = tag});
  }
  site.await_held({});
  site.cluster.crash(1);
  site.cluster.revive(1);
  site.await([&] { return site.cluster.is_one(); });
  CHECK(site.cluster.ready_in(*site.cluster.node(1)->shard(0).view().queue("/", "q")) == 1);
}

TEST_CASE("holds: without configuration, a backlog is held before the disk alarm") {
  for (const bool has_reserve : {true, false}) {
    CAPTURE(has_reserve);
    Site site(1, 1, [has_reserve](BrokerCluster& cluster) {
      cluster.host(1).drive().options().capacity_bytes = 40'000'000;
      cluster.configure = [has_reserve](std::uint32_t, runtime::Config& config) {
        config.disk_free_limit = 20'000'000;
        if (!has_reserve) config.disk_free_reserve = 0;
      };
    });
    site.declare("forgotten");
    site.declare("q");
    for (int round = 0; round < 40 && site.publish("forgotten", 10, 100'000) == 10; ++round) {
      site.cluster.world.run_for(200 * kMillisecondNs);
    }
    site.await_held(has_reserve ? Names{"forgotten"} : Names{});
    CHECK(site.cluster.node(1)->shard(0).alarms().disk() == !has_reserve);
    CHECK(site.publish("q", 1, 100) == (has_reserve ? 1 : 0));
  }
}

TEST_CASE("holds: a queue's deduplication keys hold it until they expire") {
  // The simulated nodes share one memory gauge, so the watermark must stay well above the keys.
  Site site(1, 1);
  amqp::FieldTable window = table_of("x-message-deduplication", true);
  site.declare("keys", window.set("x-cache-ttl", 600'000));
  site.declare("q");
  site.cluster.node(1)->run_on_shard(
      0, [&] { site.cluster.node(1)->shard(0).hold_monitor()->set_memory_budget(50'000); });
  const auto keyed = [](int key) {
    return table_of("x-deduplication-header", std::to_string(key));
  };
  site.publish("keys", 400, 1, keyed);
  site.await_held({"keys"});
  CHECK(site.publish("q", 1, 1) == 1);
  site.purge("keys");
  site.cluster.world.run_for(300 * kSecondNs);
  site.await_held({"keys"});
  site.await_held({}, 310);
}

}  // namespace ringtail::sim::hold_decision_test
