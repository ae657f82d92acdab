// Clients of surviving nodes keep their deliveries and roles through a change of master.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/shard/broker_shard.h"
#include "cluster/control_plane.h"
#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/product/failover_stage.h"

namespace ringtail::sim::product::reclaim_test {

namespace {

using Stage = FailoverStage;
using Change = FailoverStage::Change;

// Longer than a new master waits for a silent node.
constexpr Ms kLongSilence = 5500;

amqp::BasicProperties in_group(const char* key) {
  amqp::BasicProperties properties;
  properties.headers = amqp::FieldTable().set("group", key);
  return properties;
}

Holder holding(Stage& t, std::uint32_t node, const std::string& bodies) {
  Holder holder = t.consume(node, static_cast<std::uint16_t>(bodies.size()));
  t.publish(bodies);
  CHECK(holder.take() == bodies);
  return holder;
}

void cancel(Holder& holder) {
  holder.amqp091().call<amqp::BasicCancelOk>(amqp::BasicCancel{.consumer_tag = "c"});
}

void settle_in_three_ways(Holder& holder) {
  holder.settle("a");
  holder.settle("b", Settlement::kRequeue);
  holder.settle("c", Settlement::kReject);
}

bool is_refused(Stage& t, bool exclusive) {
  try {
    Amqp091Client(t.at(t.near)).subscribe(Stage::kQueue, 1, {}, exclusive);
    return false;
  } catch (const ClientError& error) {
    return error.code == 403;
  }
}

}  // namespace

TEST_CASE("reclaim: consumers on every shard keep their deliveries and their prefetch") {
  Stage::run([](Stage& t) {
    t.declare();
    std::vector<Holder> holders;
    const std::string bodies = "abcdef";
    for (const std::uint32_t node : {t.near, t.near, t.near, t.far, t.successor(), t.successor()})
      holders.push_back(holding(t, node, bodies.substr(holders.size(), 1)));
    t.publish("xyz");
    t.change_master();
    for (Holder& holder : holders) CHECK(holder.take(20) == "");
    holders[0].settle("a");
    CHECK(holders[0].take() == "x");
    CHECK(t.drain() == "yz");
    holders[4].settle("e");
    t.s.fibers.pass(100);
    holders.clear();
    CHECK(t.drain() == "bcdfx");
  });
}

TEST_CASE("reclaim: the prefetch count of a channel holds") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder holder = t.consume(t.near, 0);
    holder.amqp091().call<amqp::BasicQosOk>(amqp::BasicQos{.prefetch_count = 2, .global = true});
    t.publish("abcd");
    CHECK(holder.take() == "ab");
    t.change_master();
    CHECK(holder.take() == "");
    holder.settle("b");
    CHECK(holder.take() == "c");
  });
}

TEST_CASE("reclaim: STOMP and AMQP 1.0 consumers keep their deliveries") {
  for (const auto connect : {connect_stomp, connect_amqp10}) {
    Stage::run([connect](Stage& t) {
      t.declare();
      std::unique_ptr<Client> client = connect(t.at(t.far));
      client->subscribe(Stage::kQueue, 2);
      Holder holder(std::move(client));
      t.publish("abcd");
      CHECK(holder.take() == "ab");
      t.change_master();
      CHECK(holder.take() == "");
      holder.settle("b");
      CHECK(holder.take() == "c");
      holder.disconnect();
      CHECK(t.drain() == "acd");
    });
  }
}

TEST_CASE("reclaim: an MQTT subscriber keeps its deliveries") {
  Stage::run([](Stage& t) {
    bool present = false;
    connect_mqtt(t.at(1), "device", 1, present)->subscribe({}, 0);
    t.follow("mqtt-subscription-deviceqos1");
    Holder holder(connect_mqtt(t.at(t.near), "device", 1, present));
    for (const char* body : {"a", "b"}) CHECK(Amqp091Client(t.at(t.far)).publish("device", body));
    CHECK(holder.take() == "ab");
    t.change_master();
    holder.settle("a");
    CHECK(holder.take() == "");
    holder.disconnect();
    CHECK(Holder(connect_mqtt(t.at(t.far), "device", 1, present)).take(1000) == "b");
  });
}

TEST_CASE("reclaim: basic.get and cancelled consumers and transactions keep their deliveries") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder cancelled = holding(t, t.near, "ab");
    cancel(cancelled);
    Holder transacted = holding(t, t.far, "cd");
    transacted.amqp091().call<amqp::TxSelectOk>(amqp::TxSelect{});
    transacted.settle("c");
    t.publish("ef");
    Holder getter = t.connect(t.far);
    CHECK(getter.get() == "e");
    CHECK(getter.get() == "f");
    t.change_master();
    CHECK(t.drain() == "");
    CHECK(transacted.take() == "");
    cancelled.settle("a");
    getter.settle("e");
    transacted.amqp091().call<amqp::TxCommitOk>(amqp::TxCommit{});
    for (Holder* holder : {&cancelled, &transacted, &getter}) holder->disconnect();
    CHECK(t.drain() == "bdf");
  });
}

TEST_CASE("reclaim: only the deliveries of the lost node are requeued") {
  Stage::run([](Stage& t) {
    t.declare();
    const Holder survivor = holding(t, t.near, "ab");
    const Holder lost = holding(t, t.master(), "cd");
    Holder idle = t.consume(t.far, 9);
    t.change_master();
    const std::string requeued = t.change == Change::kKill ? "cd" : "";
    CHECK(idle.take() == requeued);
    CHECK(idle.flagged == requeued);
  });
}

TEST_CASE("reclaim: settlements that are in flight count once") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder holder = holding(t, t.near, "abcd");
    t.change_master([&] { settle_in_three_ways(holder); });
    CHECK(holder.take() == "b");
    CHECK(holder.flagged == "b");
    if (t.quorum) CHECK(holder.amqp091().delivery_count() == 1);
    holder.disconnect();
    CHECK(t.drain() == "bd");
    CHECK(t.drain("dead") == "c");
  });
}

TEST_CASE("reclaim: settlements count although their channel closes during the change") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder closed = holding(t, t.near, "abcd");
    Holder dropped = holding(t, t.far, "ef");
    t.change_master([&] {
      settle_in_three_ways(closed);
      closed.amqp091().send(amqp::ChannelClose{});
      dropped.settle("e");
      t.s.fibers.pass(5);
      dropped.disconnect();
    });
    closed.amqp091().await<amqp::ChannelCloseOk>();
    CHECK(t.drain() == "bdf");
    CHECK(t.drain("dead") == "c");
  });
}

TEST_CASE("reclaim: a waiting master takes publishes and settlements but delivers nothing") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder holder = holding(t, t.near, "abc");
    Holder closed = holding(t, t.near, "de");
    Holder silent = holding(t, t.far, "f");
    t.silence_far();
    t.change_master();
    t.publish("g");
    settle_in_three_ways(holder);
    closed.settle("d");
    closed.amqp091().send(amqp::ChannelClose{});
    CHECK(holder.take() == "");
    t.resume_far();
    CHECK(holder.take(500) == "beg");
    silent.settle("f");
    CHECK(silent.take() == "");
    silent.disconnect();
    CHECK(t.drain() == "");
    CHECK(t.drain("dead") == "c");
  });
}

TEST_CASE("reclaim: basic.get waits for the claims") {
  Stage::run([](Stage& t) {
    t.declare();
    const Holder silent = holding(t, t.far, "a");
    t.publish("b");
    t.silence_far();
    t.change_master();
    t.s.fibers.spawn([&t] {
      t.s.fibers.pass(200);
      t.resume_far();
    });
    CHECK(t.connect(t.near).get() == "b");
  });
}

TEST_CASE("reclaim: claims survive a second failover during the wait") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        Holder holder = holding(t, t.near, "abcd");
        Holder silent = holding(t, t.far, "ef");
        t.silence_far();
        t.change_master();
        settle_in_three_ways(holder);
        t.s.pause(0, 10);
        t.kill_master();
        t.resume_far();
        CHECK(holder.take(500) == "b");
        silent.settle("e");
        CHECK(silent.take() == "");
        holder.disconnect();
        silent.disconnect();
        CHECK(t.drain() == "bdf");
        CHECK(t.drain("dead") == "c");
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: the wait for a silent node ends and its late claim is fenced") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder silent = holding(t, t.far, "ab");
    cancel(silent);
    Holder other = t.consume(t.near, 1);
    t.silence_far();
    t.change_master();
    t.s.fibers.pass(kLongSilence);
    CHECK(other.take() == "a");
    CHECK(other.flagged == "a");
    t.resume_far();
    t.s.fibers.pass(1000);
    silent.settle("a");
    CHECK(silent.take() == "");
    other.disconnect();
    if (t.change == Change::kHandover) t.change_master();
    silent.settle("b");
    CHECK(t.drain() == "ab");
  });
}

TEST_CASE("reclaim: the wait ends when the silent node is declared down") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        const Holder silent = holding(t, t.far, "a");
        Holder other = t.consume(t.near, 1);
        t.silence_far();
        t.change_master();
        t.s.cluster.kill(t.far);
        CHECK(other.amqp091().receive(3500) == "a");
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: the active consumer stays and the others keep their order") {
  Stage::run([](Stage& t) {
    t.declare(amqp::FieldTable().set("x-single-active-consumer", true));
    Holder active = t.consume(t.far, 2);
    Holder second = t.consume(t.far, 9);
    Holder third = t.consume(t.near, 9);
    t.silence_far();
    t.change_master();
    t.publish("abc");
    t.resume_far();
    CHECK(active.take(500) == "ab");
    active.disconnect();
    CHECK(second.take() == "abc");
    CHECK(third.take() == "");
  });
}

TEST_CASE("reclaim: an active consumer that claims late does not get its role back") {
  Stage::run(
      [](Stage& t) {
        t.declare(amqp::FieldTable().set("x-single-active-consumer", true));
        Holder former = t.consume(t.far, 9);
        Holder standby = t.consume(t.near, 9);
        t.silence_far();
        t.change_master();
        t.s.fibers.pass(kLongSilence);
        t.resume_far();
        t.s.fibers.pass(1000);
        t.publish("a");
        t.kill_master();
        t.publish("b");
        CHECK(standby.take() == "ab");
        CHECK(former.take() == "");
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: a rival cannot take the place of an exclusive consumer") {
  for (const bool rival_is_exclusive : {false, true}) {
    Stage::run([rival_is_exclusive](Stage& t) {
      t.declare();
      Holder owner = t.connect(t.far);
      owner.amqp091().subscribe(Stage::kQueue, 1, {}, true);
      t.silence_far();
      t.change_master();
      t.s.fibers.spawn([&t] {
        t.s.fibers.pass(200);
        t.resume_far();
      });
      CHECK(is_refused(t, rival_is_exclusive));
      t.publish("a");
      CHECK(owner.take(500) == "a");
    });
  }
}

TEST_CASE("reclaim: a node that has missed one wait takes nothing back in the next") {
  for (const bool exclusive : {false, true}) {
    CAPTURE(exclusive);
    Stage::run(
        [exclusive](Stage& t) {
          t.declare();
          Holder former = t.connect(t.far);
          former.amqp091().subscribe(Stage::kQueue, 1, {}, exclusive);
          const std::string held = exclusive ? "" : "a";
          t.publish(held);
          CHECK(former.take() == held);
          if (!exclusive) cancel(former);
          t.silence_far();
          t.change_master();
          t.s.fibers.pass(kLongSilence);
          Holder owner = t.connect(t.near);
          owner.amqp091().subscribe(Stage::kQueue, 1, {}, exclusive);
          CHECK(owner.take() == held);
          t.change_master();
          t.resume_far();
          t.publish("b");
          if (!exclusive) CHECK(owner.take(500) == "");
          owner.settle(held);
          CHECK(owner.take(500) == "b");
          if (exclusive) former.amqp091().await<amqp::BasicCancel>();
          CHECK(former.take() == "");
        },
        {Change::kHandover});
  }
}

TEST_CASE("reclaim: deliveries that are on their way during a handover are not flagged") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        Holder holder = t.consume(t.far, 9);
        constexpr std::uint64_t kDelayNs = 300 * runtime::kMillisecondNs;
        // The news of a handover overtakes the delivery, unless the old master is the Raft leader.
        for (const char* body : {"a", "b"}) {
          runtime::SimHost& from = t.s.cluster.host(t.master());
          runtime::SimPaths& paths = t.s.cluster.world.network().paths();
          paths.set_delay(from, t.s.cluster.host(t.far), kDelayNs, kDelayNs);
          t.publish(body);
          t.change_master();
          CHECK(holder.take(1000) == body);
          paths.set_delay(from, t.s.cluster.host(t.far), 0, 0);
        }
        CHECK(holder.flagged == "");
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: a group stays with its holder") {
  Stage::run([](Stage& t) {
    t.declare(amqp::FieldTable().set("x-message-group-header", "group"));
    Holder holder = t.consume(t.far, 2);
    t.publish("ab", in_group("one"));
    t.publish("cd", in_group("two"));
    CHECK(holder.take() == "ac");
    cancel(holder);
    Holder other = t.consume(t.near, 9);
    t.change_master();
    t.publish("e", in_group("three"));
    CHECK(other.take() == "e");
    holder.settle("c");
    CHECK(other.take() == "d");
    holder.settle("a", Settlement::kRequeue);
    CHECK(other.take() == "a");
  });
}

TEST_CASE("reclaim: a held message does not expire") {
  Stage::run([](Stage& t) {
    t.declare(amqp::FieldTable().set("x-message-ttl", 300));
    Holder holder = holding(t, t.far, "ab");
    t.publish("c");
    t.silence_far();
    t.change_master();
    t.s.fibers.pass(400);
    t.resume_far();
    CHECK(t.drain("dead") == "c");
    holder.settle("a");
    holder.settle("b", Settlement::kRequeue);
    CHECK(t.drain("dead") == "b");
  });
}

TEST_CASE("reclaim: held messages do not count towards a length limit") {
  for (const bool drops : {true, false}) {
    Stage::run([drops](Stage& t) {
      t.declare(amqp::FieldTable()
                    .set("x-max-length", 2)
                    .set("x-overflow", drops ? "drop-head" : "reject-publish"));
      const Holder holder = holding(t, t.far, "abc");
      t.silence_far();
      t.change_master();
      t.s.fibers.spawn([&t] {
        t.s.fibers.pass(200);
        t.resume_far();
      });
      t.publish(drops ? "xyz" : "yz");
      CHECK(t.drain() == "yz");
      CHECK(t.drain("dead") == (drops ? "x" : ""));
    });
  }
}

TEST_CASE("reclaim: a purge during the wait spares held messages") {
  Stage::run([](Stage& t) {
    t.declare();
    Holder holder = holding(t, t.far, "ab");
    t.publish("cde");
    t.silence_far();
    t.change_master();
    Amqp091Client client(t.at(t.near));
    client.send(amqp::QueuePurge{Stage::kQueue});
    Amqp091Client publisher(t.at(t.near));
    t.s.fibers.pass(50);
    publisher.send_message("", Stage::kQueue, "f");
    t.s.fibers.pass(200);
    t.resume_far();
    CHECK(client.await<amqp::QueuePurgeOk>().as<amqp::QueuePurgeOk>().message_count == 3);
    holder.disconnect();
    CHECK(t.drain() == "abf");
  });
}

TEST_CASE("reclaim: deliveries of several priorities are kept") {
  Stage::run([](Stage& t) {
    amqp::FieldTable arguments;
    if (!t.quorum) arguments.set("x-max-priority", 9);
    t.declare(arguments);
    amqp::BasicProperties urgent;
    urgent.priority = 9;
    Holder holder = t.consume(t.near, 4);
    t.publish("ab");
    t.publish("ABC", urgent);
    t.publish("c");
    CHECK(holder.take() == "abAB");
    t.change_master();
    CHECK(t.drain() == "Cc");
    holder.settle("aB");
    CHECK(holder.take() == "");
    holder.disconnect();
    CHECK(t.drain() == "Ab");
  });
}

TEST_CASE("reclaim: a change of master neither uses up nor resets a delivery limit") {
  Stage::run([](Stage& t) {
    t.declare(amqp::FieldTable().set("x-delivery-limit", 2));
    Holder holder = holding(t, t.near, "a");
    holder.settle("a", Settlement::kRequeue);
    CHECK(holder.take() == "a");
    t.change_master();
    CHECK(holder.take() == "");
    holder.settle("a", Settlement::kRequeue);
    CHECK(holder.take() == "a");
    holder.settle("a", Settlement::kRequeue);
    CHECK(holder.take() == "");
    CHECK(t.drain("dead") == "a");
  });
}

TEST_CASE("reclaim: a delivery from the middle of a paged backlog is kept") {
  Stage::run([](Stage& t) {
    constexpr std::uint16_t kDepth = 1500;
    const std::string filler(kDepth, '.');
    t.declare();
    Amqp091Client publisher(t.at(t.near));
    for (const char body : filler + "ab" + filler)
      publisher.send_message("", Stage::kQueue, std::string(100, body));
    CHECK(publisher.publish("", Stage::kQueue, "z", {}));
    Holder front = t.consume(t.far, kDepth);
    CHECK(front.take() == filler);
    Holder holder = t.consume(t.near, 2);
    CHECK(holder.take() == "ab");
    front.disconnect();
    t.change_master();
    CHECK(t.drain() == filler + filler + "z");
    holder.settle("a");
    holder.settle("b", Settlement::kRequeue);
    CHECK(holder.take() == "b");
  });
}

TEST_CASE("reclaim: handovers and a graceful stop flag only what was requeued") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        Holder holder = holding(t, t.near, "abc");
        cancel(holder);
        holder.settle("b", Settlement::kRequeue);
        t.publish("de");
        t.change_master();
        t.publish("f");
        t.s.stop_gracefully(t.master());
        t.publish("g");
        holder.settle("c", Settlement::kRequeue);
        t.s.fibers.pass(200);
        Holder other = t.consume(t.far, 9);
        CHECK(other.take() == "bcdefg");
        CHECK(other.flagged == "bc");
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: nothing is flagged if a new master hands over before it has served") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        Holder holder = holding(t, t.near, "a");
        cancel(holder);
        t.publish("b");
        const QueueRecordPtr before = t.s.find_queue(Stage::kQueue);
        BrokerNode& node = *t.s.cluster.node(t.near);
        node.run_on_shard(0, [&] {
          for (const runtime::NodeId to : {t.s.cluster.node(t.successor())->id(), before->home}) {
            node.shard(0).propose(
                cluster::metadata::TransferQueue{"/", Stage::kQueue, before->qid, to},
                [](const auto&) {});
          }
        });
        t.s.fibers.pass(1000);
        CHECK(t.s.find_queue(Stage::kQueue)->epoch() == before->epoch() + 2);
        Holder other = t.consume(t.far, 9);
        CHECK(other.take() == "b");
        CHECK(other.flagged.empty());
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: a former master stores the flags of what its successor delivers") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        const std::uint32_t former = t.master();
        Holder holder = holding(t, t.near, "a");
        holder.settle("a");
        t.change_master();
        t.publish("b");
        CHECK(holder.take() == "b");
        for (const std::uint32_t node : t.s.all_nodes()) t.s.cluster.kill(node);
        for (const std::uint32_t node : {former, t.near, t.far}) t.s.cluster.start(node);
        t.s.fibers.pass(3000);
        t.s.cluster.start_all();
        CHECK(t.s.await_whole_cluster(60'000));
        t.s.fibers.pass(1000);
        Holder next = t.consume(t.near, 1);
        CHECK(next.take() == "b");
        CHECK(next.flagged == "b");
      },
      {Change::kHandover});
}

TEST_CASE("reclaim: a consumer that a failover cancels loses its deliveries") {
  for (const bool by_queue : {false, true}) {
    Stage::run([by_queue](Stage& t) {
      if (by_queue && t.quorum) return;
      amqp::FieldTable of_queue;
      amqp::FieldTable of_consumer;
      by_queue ? of_queue.set("x-ha-policy", "all")
               : of_consumer.set("x-cancel-on-ha-failover", true);
      t.declare(of_queue);
      Holder holder = t.consume(t.far, 2, of_consumer);
      t.publish("ab");
      CHECK(holder.take() == "ab");
      t.change_master();
      holder.amqp091().await<amqp::BasicCancel>();
      holder.settle("a");
      t.s.fibers.pass(100);
      Holder other = t.consume(t.near, 9);
      CHECK(other.take() == "ab");
      CHECK(other.flagged == "ab");
    });
  }
}

TEST_CASE("reclaim: no master is moved to a node that cannot reach another one") {
  Stage::run(
      [](Stage& t) {
        t.declare();
        // A node that cannot reach the Raft leader is declared down, so the cut spares the leader.
        const std::uint32_t leader =
            t.s.number_of(t.s.cluster.node(t.near)->control().raft().leader());
        std::uint32_t target = 0;
        for (const auto& member : t.s.find_queue(Stage::kQueue)->view->members) {
          const std::uint32_t node = t.s.number_of(member.node);
          if (node != leader && node != t.master()) target = node;
        }
        const std::uint32_t client = t.far == leader ? t.near : t.far;
        Holder holder = holding(t, client, "ab");
        runtime::SimPaths& paths = t.s.cluster.world.network().paths();
        paths.cut_both(t.s.cluster.host(target), t.s.cluster.host(client));
        t.s.fibers.pass(10'000);

        const std::string actions = std::string("/queues/%2F/") + Stage::kQueue + "/actions";
        const broker::Json transfer = {{"action", "transfer"},
                                       {"node", BrokerCluster::name_of(target)}};
        for (const std::uint32_t asked : {t.master(), target, client}) {
          const auto refused = t.s.management.request(asked, "POST", actions, transfer);
          CHECK(refused.status == 503);
          CHECK(refused.body.find(BrokerCluster::name_of(client)) != std::string::npos);
          CHECK(t.s.management.request(asked, "POST", "/rebalance/queues", broker::Json::object())
                    .status == 503);
        }
        CHECK(t.drain() == "");

        paths.heal_both(t.s.cluster.host(target), t.s.cluster.host(client));
        t.s.fibers.pass(10'000);
        CHECK(t.s.management.request(client, "POST", actions, transfer).status == 204);
        CHECK(t.drain() == "");
      },
      {Change::kHandover});
}

}  // namespace ringtail::sim::product::reclaim_test
