// While a replicated queue has no master in reach, its consumers stay, and publishes without
// confirms are held. If they cannot be, their channel is closed.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>

#include "broker/queue_client/departures.h"
#include "broker/queue_client/queue_calls.h"
#include "tests/sim/puppet_masters.h"

namespace stalled_link_test {

using namespace ringtail;
using namespace ringtail::sim;

namespace {

struct Stage {
  Stage() {
    sim.declare();
    sim.open(client);
  }
  void lose_all_replicas() {
    sim.kill(kOne);
    sim.kill(kTwo);
    sim.sent.clear();
  }
  void set_policy(cluster::metadata::PolicyDefinition definition) {
    cluster::metadata::PolicyRecord policy{.vhost = "/", .name = "p", .pattern = ""};
    policy.definition = std::move(definition);
    sim.apply(cluster::metadata::PutPolicy{std::move(policy)});
  }
  template <typename Method>
  bool has() {
    sim.settle();
    client.poll();
    return std::ranges::any_of(client.inbox,
                               [](const ServerFrame& one) { return one.is<Method>(); });
  }
  bool is_closed_with(std::string_view text) {
    ServerFrame frame;
    return client.await<amqp::ChannelClose>(1, frame) &&
           frame.as<amqp::ChannelClose>().reply_text.find(text) != std::string_view::npos;
  }
  void close_channel() {
    client.send(1, amqp::ChannelClose{.reply_code = 200, .reply_text = ""});
    REQUIRE(client.await<amqp::ChannelCloseOk>(1));
  }
  void publish_mebibytes(std::size_t count) {
    sim.publish(client, std::vector(16 * count, std::string(64 * 1024, 'x')));
  }

  PuppetMasters sim;
  AmqpClient client{sim.host};
};

}  // namespace

TEST_CASE_FIXTURE(Stage, "publishes and acknowledgements outlast a cut link") {
  const auto consume = sim.consume(client, "c");
  sim.say_delivery(kOne, consume->consumer, 11, "job");
  REQUIRE(client.await<amqp::BasicDeliver>(1));
  sim.publish(client, {"a"});
  sim.reach(kOne, false);
  sim.publish(client, {"b"});
  client.send(1, amqp::BasicAck{.delivery_tag = 1});
  sim.settle();
  CHECK(sim.take_publish(kOne, 1) == "1:a b");
  CHECK(sim.take<queue::Ack>(kOne, queue::kAck)->tokens.at(0) == 11);
  SUBCASE("the link returns") {
    sim.reach(kOne, true);
    sim.say_delivery(kOne, consume->consumer, 12, "next");
    CHECK(has<amqp::BasicDeliver>());
  }
  SUBCASE("the next master is out of reach too, at first") {
    sim.reach(kTwo, false);
    sim.kill(kOne);
    sim.publish(client, {"c"});
    CHECK(sim.silent());
    sim.reach(kTwo, true);
    CHECK(sim.take_publish(kTwo, 2) == "1:a b c");
    sim.take<queue::Consume>(kTwo, queue::kConsume);
  }
  SUBCASE("the client cancels its consumer") {
    client.send(1, amqp::BasicCancel{.consumer_tag = "c"});
    CHECK(has<amqp::BasicCancelOk>());
    sim.take<queue::Cancel>(kOne, queue::kCancel);
  }
  CHECK(sim.silent());
  CHECK(!has<amqp::BasicCancel>());
  CHECK(!has<amqp::ChannelClose>());
}

TEST_CASE_FIXTURE(Stage, "publishes wait for a queue without a master") {
  lose_all_replicas();
  sim.publish(client, {"a", "b"});
  SUBCASE("on an open channel") {}
  SUBCASE("after their channel has closed") { close_channel(); }
  CHECK(sim.silent());
  sim.begin_life(kTwo);
  CHECK(sim.take_publish(kTwo, 3) == "1:a b");
}

TEST_CASE_FIXTURE(Stage, "a closed channel's publishes wait for a master that is out of reach") {
  sim.reach(kOne, false);
  sim.publish(client, {"a"});
  close_channel();
  sim.sent.clear();
  sim.reach(kTwo, false);
  sim.kill(kOne);
  sim.reach(kTwo, true);
  CHECK(sim.take_publish(kTwo, 2) == "1:a");
  sim.say_forgotten(kTwo, *sim.take<queue::ChannelGone>(kTwo, queue::kChannelGone));
  CHECK(sim.shard().departures().lines() == 0);
}

TEST_CASE_FIXTURE(Stage,
                  "a held publisher is not read beyond its window, until the queue is deleted") {
  SUBCASE("a cut link") { sim.reach(kOne, false); }
  SUBCASE("no master") { lose_all_replicas(); }
  publish_mebibytes(6);
  client.send(1, amqp::BasicQos{.prefetch_count = 1});
  CHECK(!has<amqp::BasicQosOk>());
  sim.apply(cluster::metadata::DeleteQueue{"/", "q", sim.record()->qid});
  CHECK(has<amqp::BasicQosOk>());
  CHECK(!has<amqp::ChannelClose>());
}

TEST_CASE_FIXTURE(Stage, "a held publisher's deliveries do not time out") {
  const auto consume =
      sim.consume(client, "c", amqp::FieldTable().set("x-consumer-timeout", 600'000).encode());
  sim.say_delivery(kOne, consume->consumer, 11, "job");
  sim.reach(kOne, false);
  publish_mebibytes(6);
  sim.world.run_for(700 * runtime::kSecondNs);
  CHECK(!has<amqp::BasicCancel>());
  CHECK(!has<amqp::ChannelClose>());
}

TEST_CASE_FIXTURE(Stage, "closed channels leave a limited amount of publishes behind") {
  lose_all_replicas();
  for (int channel = 0; channel < 22 && !sim.shard().departures().is_full(); ++channel) {
    publish_mebibytes(3);
    close_channel();
    REQUIRE(client.open_channel(1));
  }
  sim.publish(client, {"a"});
  CHECK(is_closed_with("can hold no more"));
  sim.apply(cluster::metadata::DeleteQueue{"/", "q", sim.record()->qid});
  CHECK(!sim.shard().departures().is_full());
}

TEST_CASE_FIXTURE(Stage,
                  "a channel is closed if its publish may have been lost with all replicas") {
  sim.publish(client, {"a"});
  lose_all_replicas();
  CHECK(is_closed_with("its master was lost"));
}

TEST_CASE_FIXTURE(Stage,
                  "a rejection closes a channel without confirms only for lack of replicas") {
  sim.publish(client, {"a", "b"});
  sim.take_publish(kOne, 1);
  set_policy({{"ha-min-in-sync", std::int64_t{2}}, {"overflow", std::string("reject-publish")}});
  sim.say_settled(kOne, 1, {1});
  CHECK(!has<amqp::ChannelClose>());
  SUBCASE("the node knows of the loss") { sim.kill(kTwo); }
  SUBCASE("there is no other cause") { set_policy({{"ha-min-in-sync", std::int64_t{2}}}); }
  sim.say_settled(kOne, 2, {2});
  CHECK(is_closed_with("ha-min-in-sync"));
}

TEST_CASE_FIXTURE(Stage,
                  "a client that publishes below ha-min-in-sync and leaves at once is told") {
  set_policy({{"ha-min-in-sync", std::int64_t{3}}});
  client.publish(1, "", "q", "a");
  client.send(1, amqp::ChannelClose{.reply_code = 200, .reply_text = ""});
  CHECK(is_closed_with("ha-min-in-sync"));
}

TEST_CASE_FIXTURE(Stage, "commits and requests do not wait for a master that is out of reach") {
  client.send(1, amqp::TxSelect{});
  AmqpClient getter(sim.host);
  sim.open(getter);
  SUBCASE("they began before the cut") {}
  SUBCASE("they begin during the cut") { sim.reach(kOne, false); }
  getter.send(1, amqp::BasicGet{.queue = "q"});
  sim.publish(client, {"a"});
  client.send(1, amqp::TxCommit{});
  sim.settle();
  sim.reach(kOne, false);
  CHECK(is_closed_with("partial tx completion"));
  CHECK(getter.await<amqp::ChannelClose>(1));
}

TEST_CASE_FIXTURE(Stage,
                  "an operator's purge that has timed out is not repeated at the next master") {
  bool failed = false;
  sim.node.run_on_shard(0, [&] {
    sim.shard().queue_calls().ask(
        *sim.record(), {.what = broker::QueueQuestion::What::kPurge},
        [&](const broker::QueueAnswer& answer) { failed = answer.node_down; });
  });
  sim.world.run_for(10 * runtime::kSecondNs);
  sim.take<queue::Purge>(kOne, queue::kPurge);
  sim.kill(kOne);
  CHECK(failed);
  CHECK(sim.silent());
}

}  // namespace stalled_link_test
