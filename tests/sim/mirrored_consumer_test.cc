// A consumer that its client has asked for begins once, whatever happens to masters meanwhile.
#include <doctest/doctest.h>

#include <utility>

#include "tests/sim/puppet_masters.h"

namespace mirrored_consumer_test {

using namespace ringtail;
using namespace ringtail::sim;

TEST_CASE("a consumer begins at the next master, whatever the former one says while that is away") {
  PuppetMasters sim;
  sim.declare();
  AmqpClient client(sim.host);
  sim.open(client);
  client.send(1, amqp::BasicConsume{.queue = "q", .consumer_tag = "c", .arguments = {}});
  sim.settle();
  const auto first = sim.take<queue::Consume>(kOne, queue::kConsume);
  sim.end_links(kTwo);
  sim.transfer(kTwo);
  sim.say_consume_ok(kOne, *first);
  sim.begin_links(kTwo);
  sim.say_consume_ok(kTwo, *sim.take<queue::Consume>(kTwo, queue::kConsume));
  CHECK(client.await<amqp::BasicConsumeOk>(1));
}

TEST_CASE("a consumer begins at a master that is there again together with that of another queue") {
  PuppetMasters sim;
  sim.declare();
  cluster::metadata::DeclareQueue other;
  other.record.vhost = "/";
  other.record.name = "other";
  other.record.home = kTwo;
  cluster::metadata::Mirrors mirrors = PuppetMasters::mirrors();
  std::swap(mirrors.nodes[0], mirrors.nodes[1]);
  other.record.options.mirrors = mirrors;
  sim.apply(other);
  sim.settle();
  AmqpClient client(sim.host);
  sim.open(client);
  client.publish(1, "", "other", "m");
  client.send(1, amqp::BasicConsume{.queue = "q", .consumer_tag = "c", .arguments = {}});
  sim.settle();
  sim.take<queue::Publish>(kTwo, queue::kPublish);
  sim.take<queue::Consume>(kOne, queue::kConsume);
  sim.end_links(kOne);
  const auto qid = sim.shard().view().queue("/", "other")->qid;
  sim.apply(cluster::metadata::TransferQueue{"/", "other", qid, kOne});
  sim.settle();
  sim.begin_links(kOne);
  sim.take<queue::Publish>(kOne, queue::kPublish);
  sim.say_consume_ok(kOne, *sim.take<queue::Consume>(kOne, queue::kConsume));
  CHECK(client.await<amqp::BasicConsumeOk>(1));
}

TEST_CASE("a deletion is reported although the master that clients know was replaced") {
  for (const bool by_snapshot : {false, true}) {
    CAPTURE(by_snapshot);
    PuppetMasters sim;
    sim.apply(cluster::metadata::EnableFeatureLevel{runtime::kLossProtectionLevel});
    REQUIRE(sim.shard().view().feature_level() >= runtime::kLossProtectionLevel);
    sim.declare();
    sim.lead(kOne);
    AmqpClient client(sim.host);
    sim.open(client);
    sim.consume(client, "c");
    client.send(1, amqp::ConfirmSelect{});
    sim.publish(client, {"a"});
    CHECK(sim.take_publish(kOne, 1) == "1:a");

    const runtime::Qid qid = sim.record()->qid;
    const auto replace_and_delete = [qid](cluster::metadata::Store& store) {
      store.apply(cluster::metadata::TransferQueue{"/", "q", qid, kTwo});
      REQUIRE(store.queue("/", "q")->home == kTwo);
      store.apply(
          cluster::metadata::DeleteQueue{"/", "q", qid, cluster::metadata::DeletionCause::kClient});
    };
    sim.node.run_on_shard(0, [&] {
      cluster::metadata::Store& own = sim.shard().metadata().store();
      if (!by_snapshot) return replace_and_delete(own);
      cluster::metadata::Store majority;
      majority.restore(own.save());
      replace_and_delete(majority);
      own.restore(majority.save());
    });
    sim.settle();
    CHECK(client.await<amqp::BasicNack>(1));
    CHECK(client.await<amqp::BasicCancel>(1));
  }
}

}  // namespace mirrored_consumer_test
