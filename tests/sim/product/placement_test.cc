// Grace periods and disk space, with the reports of whole brokers.
#include <doctest/doctest.h>

#include <cstdint>
#include <functional>
#include <string>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product::placement_test {

namespace {

constexpr std::uint64_t kLimit = 50'000'000;

// Five nodes with a grace period of 20 s. "q" holds 2 MB on nodes 1, 2 and 3.
void with_backlog(const std::function<void(Scenario&)>& play) {
  runtime::set_log_level(runtime::LogLevel::kNone);
  for (const std::uint64_t seed : {3, 10}) {
    const char* const type = seed == 3 ? "quorum" : "stream";
    CAPTURE(seed);
    Scenario s(seed);
    REQUIRE(s.data_nodes == 5);
    s.cluster.configure = [](std::uint32_t, runtime::Config& config) {
      config.cluster.replica_grace_period_s = 20;
      config.disk_free_limit = kLimit;
    };
    s.fibers.run([&] {
      s.cluster.start_all();
      CHECK(s.await_whole_cluster(60'000));
      CHECK(Scenario::attempt([&] {
        Amqp091Client client(Endpoint{s.fibers, s.cluster.client_host(1), 1});
        const std::string arguments = amqp::FieldTable().set("x-queue-type", type).encode();
        client.call<amqp::QueueDeclareOk>(amqp::QueueDeclare{
            .queue = "q", .durable = true, .arguments = runtime::as_bytes(arguments)});
        for (int i = 0; i < 40; ++i) CHECK(client.publish("", "q", std::string(50'000, 'x'), {}));
      }));
      s.fibers.pass(3000);
      play(s);
    });
  }
}

// "1 2 4?" means that nodes 1 and 2 are in sync and node 4 is joining.
std::string members_after(Scenario& s, Ms wait) {
  s.fibers.pass(wait);
  const QueueRecordPtr queue = s.find_queue("q");
  if (queue == nullptr) return "unknown";
  std::string text;
  for (const auto& member : queue->view->members) {
    text += " " + std::to_string(s.number_of(member.node)) + (member.in_sync ? "" : "?");
  }
  return text.substr(1);
}

void set_free(Scenario& s, std::uint32_t node, std::uint64_t bytes) {
  auto& drive = s.cluster.host(node).drive();
  drive.options().capacity_bytes = drive.used_bytes() + bytes;
}

void keep_down(Scenario& s, std::uint32_t node) {
  s.claimed.insert(node);
  s.cluster.kill(node);
}

}  // namespace

TEST_CASE("placement: a crashed master resumes from its files within the grace period") {
  with_backlog([](Scenario& s) {
    keep_down(s, 1);
    CHECK(members_after(s, 12'000) == "2 3");
    s.cluster.start(1);
    CHECK(members_after(s, 20'000) == "2 3 1");
    CHECK(s.find_queue("q")->view->members.back().joined == 1);
  });
}

TEST_CASE("placement: after the grace period the spare with room takes over") {
  with_backlog([](Scenario& s) {
    set_free(s, 4, kLimit + 1'000'000);
    keep_down(s, 3);
    CHECK(members_after(s, 18'000) == "1 2");
    CHECK(members_after(s, 15'000) == "1 2 5");
  });
}

TEST_CASE("placement: a replica that fits nowhere is explained, and placed when there is room") {
  with_backlog([](Scenario& s) {
    set_free(s, 4, kLimit + 1'000'000);
    set_free(s, 5, kLimit / 2);
    keep_down(s, 3);
    CHECK(members_after(s, 30'000) == "1 2");
    const auto answer = s.management.request(2, "GET", "/queues/%2F/q/explanation", {});
    CHECK(answer.body.find("has room for 0.0 MB") != std::string::npos);
    set_free(s, 4, 4 * kLimit);
    CHECK(members_after(s, 10'000) == "1 2 4");
  });
}

TEST_CASE("placement: nothing is added to the metadata log while a disk is full") {
  with_backlog([](Scenario& s) {
    const auto index = [&s] { return s.cluster.node(1)->shard(0).view().log_index(); };
    const std::uint64_t before = index();
    set_free(s, 5, 0);
    s.fibers.pass(3000);
    set_free(s, 4, 4 * kLimit);
    s.fibers.pass(5000);
    CHECK(index() == before);
    CHECK(s.cluster.serves(5));
  });
}

}  // namespace ringtail::sim::product::placement_test
