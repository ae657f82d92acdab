// Failover as the users of the session layer see it, with no wire protocol: a client inside node 1
// uses a queue whose master is on node 2.
#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/session/local_client.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/mirror_life.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::session_failover_test {

namespace {

using broker::DeliveryId;
using broker::PublishId;
using broker::Session;
using broker::Settlement;
using runtime::kSecondNs;
using Numbers = std::vector<int>;

Numbers numbers(int first, int last) {
  Numbers all(static_cast<std::size_t>(last - first + 1));
  std::iota(all.begin(), all.end(), first);
  return all;
}

// What a client has been told. It outlives the client.
struct Seen {
  bool open = false;
  bool finished = false;
  broker::Refusal error;
  Numbers delivered;
  Numbers redelivered;
  DeliveryId last_delivery = 0;
  PublishId accepted_up_to = 0;
  Numbers rejected;
  std::vector<std::string> cancelled;
};

class Client final : public broker::LocalClient {
 public:
  Client(const broker::SessionServices& services, Seen& seen)
      : LocalClient(services, {"guest", "/", "127.0.0.1"}), seen_(seen) {}

  using LocalClient::finish;
  using LocalClient::session;
  void publish_numbers(int first, int last) {
    amqp::BasicProperties properties;
    properties.delivery_mode = 2;
    for (const int number : numbers(first, last)) {
      publish("", "q", properties.encode(), std::to_string(number), true);
    }
  }

 private:
  void on_open() override { seen_.open = true; }
  void on_finished(const broker::Refusal& error) override {
    seen_.finished = true;
    seen_.error = error;
  }
  void on_delivery(std::string_view /*tag*/, const queue::Delivery& delivery,
                   DeliveryId id) override {
    const int number = std::stoi(delivery.message->copy_body());
    (delivery.redelivered ? seen_.redelivered : seen_.delivered).push_back(number);
    CHECK(id == ++seen_.last_delivery);
  }
  void on_confirm(PublishId id, bool /*multiple*/, bool accepted) override {
    if (!accepted) return seen_.rejected.push_back(static_cast<int>(id));
    CHECK(id > seen_.accepted_up_to);
    seen_.accepted_up_to = id;
  }
  void on_consumer_cancelled(std::string_view tag) override { seen_.cancelled.emplace_back(tag); }

  Seen& seen_;
};

enum class Mirrors : std::uint8_t { kNone, kByPolicy, kByArgument };

class Failover {
 public:
  Failover(std::uint64_t seed, Mirrors mirrors) : cluster_(seed, 3, 1, false) {
    for (std::uint32_t node = 1; node <= 3; ++node) cluster_.set_shards(node, 3);
    cluster_.start_all();
    await([this] { return cluster_.is_one(); });
    if (mirrors == Mirrors::kByPolicy) put_policy();
    amqp::FieldTable arguments;
    if (mirrors == Mirrors::kByArgument) arguments.set("x-ha-policy", "all");
    Client& declarer = connect(2, declarer_seen_);
    bool declared = false;
    cluster_.node(2)->run_on_shard(kShard, [&] {
      declarer.session().topology().declare_queue(
          {.name = "q", .durable = true, .arguments = arguments.encode()},
          [&declared](const broker::QueueStatus&) { declared = true; });
    });
    await([&] { return declared && MirrorLife::why_not_whole(cluster_).empty(); });
    REQUIRE(record()->home == cluster_.node(2)->id());
    client_ = &connect(1, seen);
  }

  void with_client(const std::function<void(Client&)>& action) {
    REQUIRE_FALSE(seen.finished);
    cluster_.node(1)->run_on_shard(kShard, [&] { action(*client_); });
  }
  void with_session(const std::function<void(Session&)>& action) {
    with_client([&](Client& client) { action(client.session()); });
  }
  void publish(int first, int last) {
    with_client([&](Client& client) { client.publish_numbers(first, last); });
  }
  void publish_confirmed(int first, int last) {
    with_session([](Session& session) { session.enable_confirms(); });
    publish(first, last);
    await([&] { return seen.accepted_up_to == static_cast<PublishId>(last); });
  }
  void subscribe(const broker::SubscribeOptions& options) {
    bool started = false;
    with_session(
        [&](Session& session) { session.subscribe("q", options, [&] { started = true; }); });
    await([&] { return started; });
  }
  // The master's node stops responding, so that what follows is in flight when it is killed.
  void freeze_master() { cluster_.freeze(2); }
  // After a random delay, so that the seeds hit different steps of what is in flight.
  void kill_master() {
    cluster_.world.run_for(cluster_.world.rng().between(0, 3000) * runtime::kMicrosecondNs);
    cluster_.kill(2);
  }
  void await(const std::function<bool()>& condition) {
    REQUIRE(cluster_.world.run_until(condition, 60 * kSecondNs));
  }
  void settle_down() { cluster_.world.run_for(10 * kSecondNs); }
  std::uint64_t ready() { return cluster_.ready_in(*record()); }

  Seen seen;

 private:
  static constexpr std::size_t kShard = 1;

  broker::QueueRecordPtr record() { return cluster_.node(1)->shard(0).view().queue("/", "q"); }
  void put_policy() {
    cluster::metadata::PolicyRecord policy{.vhost = "/", .name = "ha", .pattern = "^q"};
    policy.definition["ha-mode"] = "all";
    bool agreed = false;
    cluster_.node(1)->run_on_shard(0, [&] {
      cluster_.node(1)->shard(0).propose(cluster::metadata::PutPolicy{policy},
                                         [&agreed](const auto&) { agreed = true; });
    });
    await([&] { return agreed; });
  }
  Client& connect(std::uint32_t node, Seen& told) {
    broker::BrokerShard& shard = cluster_.node(node)->shard(kShard);
    Client* client = nullptr;
    cluster_.node(node)->run_on_shard(kShard, [&] {
      client = &shard.connections().add(std::make_unique<Client>(shard.services(), told));
      client->start(0);
    });
    await([&] { return told.open; });
    return *client;
  }

  Seen declarer_seen_;
  BrokerCluster cluster_;
  Client* client_ = nullptr;
};

void for_seeds(Mirrors mirrors, const std::function<void(Failover&)>& scenario) {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(5); ++seed) {
    CAPTURE(seed);
    Failover test(seed, mirrors);
    scenario(test);
  }
}

}  // namespace

TEST_CASE("session: publishes in flight reach the new master once and in order") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.publish_confirmed(1, 10);
    test.publish(11, 200);
    test.kill_master();
    test.publish(201, 300);
    test.await([&] { return test.seen.accepted_up_to == 300; });
    CHECK(test.seen.rejected.empty());
    test.subscribe({.tag = "c", .no_ack = true});
    test.settle_down();
    CHECK(test.seen.delivered == numbers(1, 300));
  });
}

TEST_CASE("session: a consumer is subscribed again, and keeps what it had not acknowledged") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.publish_confirmed(1, 6);
    test.with_session([](Session& session) { session.subscriptions().set_session_prefetch(4); });
    test.subscribe({.tag = "c"});
    test.await([&] { return test.seen.delivered.size() == 4; });
    test.with_session([](Session& session) { session.settle(1, false, Settlement::kAccept); });
    test.settle_down();
    REQUIRE(test.seen.delivered == numbers(1, 5));
    test.kill_master();
    test.settle_down();
    CHECK(test.seen.last_delivery == 5);
    CHECK(test.ready() == 1);
    test.with_session([](Session& session) { session.settle(5, true, Settlement::kAccept); });
    test.settle_down();
    CHECK(test.seen.last_delivery == 6);
    test.with_client([](Client& client) { client.finish(); });
    test.settle_down();
    CHECK(test.ready() == 1);
    CHECK(test.seen.cancelled.empty());
  });
}

TEST_CASE("session: the options of a consumer decide whether a failover cancels it") {
  for (const Mirrors mirrors : {Mirrors::kByPolicy, Mirrors::kByArgument}) {
    for_seeds(mirrors, [mirrors](Failover& test) {
      test.subscribe({.tag = "default"});
      test.subscribe({.tag = "asks", .cancel_on_failover = true});
      test.subscribe({.tag = "declines", .cancel_on_failover = false});
      test.subscribe({.tag = "deaf", .accepts_cancel = false, .cancel_on_failover = true});
      test.kill_master();
      test.settle_down();
      using Tags = std::vector<std::string>;
      const bool by_argument = mirrors == Mirrors::kByArgument;
      CHECK(test.seen.cancelled == (by_argument ? Tags{"default", "asks"} : Tags{"asks"}));
      std::uint64_t consumers = 0;
      test.with_session([&](Session& session) {
        session.topology().find_queue("q", [&](const auto& queue) { consumers = queue.consumers; });
      });
      test.settle_down();
      CHECK(consumers == (by_argument ? 2 : 3));
    });
  }
}

TEST_CASE("session: requests that the old master left unanswered complete in their order") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.publish_confirmed(1, 3);
    test.freeze_master();
    std::vector<std::string> replies;
    test.with_session([&](Session& session) {
      session.topology().find_queue("q", [&](const broker::QueueStatus& queue) {
        replies.push_back("found " + std::to_string(queue.messages));
      });
      session.get("q", true, [&](const queue::GetResult& result, DeliveryId) {
        replies.push_back(result.message ? "got " + result.message->copy_body() : "empty");
      });
      CHECK(session.busy());
    });
    test.kill_master();
    test.settle_down();
    CHECK(replies == std::vector<std::string>{"found 3", "got 1"});
  });
}

TEST_CASE("session: a commit completes on the new master") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.with_session([](Session& session) { session.enable_transactions(); });
    test.publish(1, 50);
    test.freeze_master();
    bool committed = false;
    test.with_session([&](Session& session) { session.commit([&] { committed = true; }); });
    test.kill_master();
    CHECK_FALSE(committed);
    test.await([&] { return committed; });
    CHECK(test.ready() == 50);
  });
}

TEST_CASE("session: a commit that waits through a failover settles its input on the new master") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.publish(1, 2);
    test.with_session([](Session& session) {
      session.subscriptions().set_session_prefetch(2);
      session.enable_transactions();
    });
    test.subscribe({.tag = "c"});
    test.await([&] { return test.seen.delivered.size() == 2; });
    test.settle_down();
    test.freeze_master();
    test.publish(3, 3);
    bool committed = false;
    test.with_session([&](Session& session) {
      session.settle(2, true, Settlement::kAccept);
      session.commit([&] { committed = true; });
    });
    test.kill_master();
    test.await([&] { return committed; });
    test.settle_down();
    CHECK(test.seen.last_delivery == 3);
    CHECK(test.ready() == 0);
  });
}

TEST_CASE("session: a consumer keeps its own timeout across a failover") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.publish_confirmed(1, 1);
    test.subscribe(
        {.tag = "c", .arguments = amqp::FieldTable().set("x-consumer-timeout", 15'000).encode()});
    test.await([&] { return test.seen.delivered.size() == 1; });
    test.settle_down();
    CHECK_FALSE(test.seen.finished);
    test.kill_master();
    test.settle_down();
    CHECK(test.seen.redelivered.empty());
    CHECK(test.seen.finished);  // the time counts from the former master's delivery
    REQUIRE(test.seen.error.has_value());
    CHECK(test.seen.error->text.find("15000 ms") != std::string::npos);
  });
}

TEST_CASE("session: closing during a failover loses no publish") {
  for_seeds(Mirrors::kByPolicy, [](Failover& test) {
    test.freeze_master();
    test.publish(1, 50);
    test.with_client([](Client& client) { client.finish(); });
    test.kill_master();
    test.await([&] { return test.seen.finished; });
    CHECK_FALSE(test.seen.error.has_value());
    CHECK(test.ready() == 50);
  });
}

TEST_CASE("session: the loss of an unmirrored queue rejects publishes and cancels consumers") {
  for_seeds(Mirrors::kNone, [](Failover& test) {
    test.publish_confirmed(1, 1);
    test.subscribe({.tag = "c"});
    test.freeze_master();
    test.publish(2, 3);
    test.kill_master();
    test.await([&] { return !test.seen.cancelled.empty(); });
    test.publish(4, 4);
    test.settle_down();
    CHECK(test.seen.rejected == numbers(2, 4));
    CHECK(test.seen.accepted_up_to == 1);
    CHECK_FALSE(test.seen.finished);
  });
}

TEST_CASE("session: fails if a lost queue's consumer cannot be told, or a commit is rejected") {
  for_seeds(Mirrors::kNone, [](Failover& test) {
    test.subscribe({.tag = "c", .accepts_cancel = false});
    test.kill_master();
    test.await([&] { return test.seen.finished; });
    REQUIRE(test.seen.error.has_value());
    CHECK(test.seen.error->code == amqp::ReplyCode::kNotFound);
    CHECK(test.seen.cancelled.empty());
  });
  for_seeds(Mirrors::kNone, [](Failover& test) {
    test.with_session([](Session& session) { session.enable_transactions(); });
    test.publish(1, 2);
    test.freeze_master();
    test.with_session([](Session& session) { session.commit([] { FAIL("it was committed"); }); });
    test.kill_master();
    test.await([&] { return test.seen.finished; });
    REQUIRE(test.seen.error.has_value());
    CHECK(test.seen.error->text == "partial tx completion");
  });
}

}  // namespace ringtail::sim::session_failover_test
