// Stream catch-ups, backups and moves of whole nodes finish on slow links and disks.
#include <doctest/doctest.h>

#include <string>

#include "cluster/control_plane.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/store/backup_page.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/sim_management.h"

namespace ringtail::sim::slow_transfer_test {

using runtime::kSecondNs;

struct Nodes {
  Nodes() {
    cluster.start_all();
    REQUIRE(within(60, [this] { return cluster.is_one(); }));
  }
  bool within(std::uint64_t seconds, const std::function<bool()>& condition) {
    for (std::uint64_t step = 0; step < 4 * seconds && !condition(); ++step) {
      cluster.world.run_for(kSecondNs / 4);
    }
    return condition();
  }
  Management api(std::uint32_t node) {
    return {cluster.world, *cluster.node(node), BrokerCluster::name_of(node)};
  }
  void declare(std::uint32_t node, const std::string& name, const std::string& type) {
    const std::string body = R"({"durable": true, "arguments": {"x-queue-type": ")" + type + "\"}}";
    REQUIRE(api(node).ask("PUT", "/queues/%2F/" + name, body).status == 201);
  }
  auto record(const std::string& name) { return cluster.node(1)->shard(0).view().queue("/", name); }
  void fill(const std::string& name, std::size_t count, std::size_t bytes) {
    const std::string empty(2, '\0');
    queue::MessageRef message(
        queue::Message::create(runtime::as_bytes(empty), runtime::as_bytes(empty), bytes, {}));
    message->append_body(runtime::as_bytes(std::string(bytes, 'x')));
    broker::QueueQuestion publish{.what = broker::QueueQuestion::What::kPublish};
    publish.messages.assign(count, message);
    bool confirmed = false;
    cluster.node(1)->run_on_shard(0, [&] {
      cluster.node(1)->shard(0).queue_calls().ask(*record(name), publish, [&](const auto& answer) {
        confirmed = answer.answer == queue::Answer::kOk;
      });
    });
    REQUIRE(cluster.world.run_until([&] { return confirmed; }, 30 * kSecondNs));
  }
  void limit(std::uint64_t bytes_per_second) {
    cluster.world.network().paths().set_bandwidth_among(
        {&cluster.host(1), &cluster.host(2), &cluster.host(3)}, bytes_per_second);
  }
  std::uint64_t sent_to_third() {
    runtime::SimPaths& paths = cluster.world.network().paths();
    return paths.bytes_carried(cluster.host(1), cluster.host(3)) +
           paths.bytes_carried(cluster.host(2), cluster.host(3));
  }

  BrokerCluster cluster{1, 3, 0, false};
};

struct Missed {
  std::size_t streams = 1;
  std::size_t messages = 1;  // of each
  std::size_t bytes = 0;
};

void catch_up(const Missed& missed, std::uint64_t link_rate, std::uint64_t disk_rate = 0) {
  CAPTURE(link_rate);
  Nodes nodes;
  const auto in_sync = [&](std::size_t replicas) {
    for (std::size_t at = 0; at < missed.streams; ++at) {
      if (nodes.record(std::to_string(at))->view->in_sync_count() != replicas) return false;
    }
    return true;
  };
  for (std::size_t at = 0; at < missed.streams; ++at)
    nodes.declare(1, std::to_string(at), "stream");
  nodes.cluster.world.run_for(kSecondNs);
  nodes.cluster.kill(3);
  REQUIRE(nodes.within(20, [&] { return in_sync(2); }));
  for (std::size_t at = 0; at < missed.streams; ++at)
    nodes.fill(std::to_string(at), missed.messages, missed.bytes);
  nodes.limit(link_rate);
  nodes.cluster.host(1).drive().options().bytes_per_second = disk_rate;
  nodes.cluster.host(3).drive().options().bytes_per_second = disk_rate;
  const std::uint64_t before = nodes.sent_to_third();
  const std::uint64_t allowed = missed.streams * missed.messages * missed.bytes * 13 / 10;
  nodes.cluster.start(3);
  REQUIRE(nodes.within(60, [&] { return nodes.cluster.serves(3); }));
  const std::uint64_t seconds =
      5 + allowed / link_rate + (disk_rate == 0 ? 0 : 2 * allowed / disk_rate);
  CHECK(nodes.within(seconds, [&] {
    CHECK(nodes.cluster.node(3)->control().holds_lease());
    return in_sync(3);
  }));
  nodes.cluster.world.run_for(5 * kSecondNs);
  CHECK(nodes.sent_to_third() - before <= allowed);
}

TEST_CASE("slow links: a stream's replica is sent a large message once") {
  for (const std::uint64_t rate : {1'250'000U, 12'500'000U, 125'000'000U})
    catch_up({.bytes = 12'000'000}, rate);
}

TEST_CASE("slow links: the replicas of many streams are sent their messages once") {
  catch_up({.streams = 40, .messages = 30, .bytes = 10'000}, 1'250'000);
}

TEST_CASE("slow disks: a stream's replica catches up") {
  catch_up({.messages = 2, .bytes = 4'000'000}, 125'000'000, 500'000);
}

TEST_CASE("slow links: a backup, a restore and a move outlast their timeouts") {
  Nodes nodes;
  nodes.declare(1, "source", "classic");
  nodes.declare(2, "target", "classic");
  nodes.fill("source", 1, 4'000'000);
  nodes.limit(60'000);
  Management api = nodes.api(3);
  const auto page = api.ask("GET", "/backup/queues/%2F/source/messages");
  REQUIRE(page.status == 200);
  const std::string messages = page.body.substr(queue::store::BackupCursor().encode().size());
  CHECK(api.ask("POST", "/backup/queues/%2F/target/messages?source=1&first=1", messages).status ==
        200);
  Management home = nodes.api(1);
  REQUIRE(home.ask("POST", "/queues/%2F/source/move", R"({"destination": "target"})").status < 300);
  nodes.cluster.world.run_for(80 * kSecondNs);
  CHECK(nodes.cluster.ready_in(*nodes.record("source")) == 0);
  CHECK(nodes.cluster.ready_in(*nodes.record("target")) == 2);
}

TEST_CASE("slow links: a request for messages still times out when nothing moves") {
  Nodes nodes;
  nodes.declare(1, "source", "classic");
  nodes.cluster.node(1)->pause_shard(nodes.record("source")->address().shard.value);
  const std::uint64_t began_ns = nodes.cluster.world.now_ns();
  CHECK(nodes.api(3).ask("GET", "/backup/queues/%2F/source/messages").status == 503);
  CHECK(nodes.cluster.world.now_ns() - began_ns < 2 * kGatewayTimeoutNs);
}

}  // namespace ringtail::sim::slow_transfer_test
