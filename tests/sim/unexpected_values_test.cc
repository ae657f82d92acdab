// Values from the log, from files and from other nodes that this release would not have written.
#include "broker/message/delivery_count.h"
#include "cluster/metadata/service.h"
#include "tests/sim/disk_world.h"

namespace ringtail::sim::unexpected_values_test {

namespace metadata = cluster::metadata;

TEST_CASE("an exchange of an unknown type refuses publishes and can be deleted") {
  DiskWorld world(1);
  world.declare("q");
  const std::string delays_itself =
      amqp::FieldTable().set("x-delayed-type", "x-delayed-message").encode();
  for (const char* type : {"x-future", "x-delayed-message"}) {
    CAPTURE(type);
    const std::vector<metadata::Command> commands = {
        metadata::DeclareExchange{
            {.vhost = "/", .name = "e", .type = type, .durable = true, .arguments = delays_itself}},
        metadata::Bind{{"/", "e", metadata::DestinationKind::kQueue, "q", "", ""}},
        metadata::Bind{{"/", "amq.fanout", metadata::DestinationKind::kExchange, "e", "", ""}}};
    for (const auto& command : commands)
      REQUIRE(world.propose(command) == metadata::Outcome::kDone);
    world.kill_all();
    world.converge();
    const auto client = world.connect(1);
    client->publish(1, "e", "", "body");
    ServerFrame frame;
    REQUIRE(world.await([&] {
      client->poll();
      return client->take<amqp::ChannelClose>(1, frame);
    }));
    CHECK(frame.as<amqp::ChannelClose>().reply_code == 404);
    CHECK(world.propose(metadata::DeleteExchange{"/", "e", false}) == metadata::Outcome::kDone);
  }
}

TEST_CASE("a message from another node that its receiver does not handle is dropped") {
  DiskWorld world(1);
  world.declare("q", 1, amqp::FieldTable().set("x-max-length", 1000));
  REQUIRE(world.publish("q", 1) == 1);
  const runtime::Address queue = world.record("q")->address();
  BrokerNode& node = *world.brokers.node(1);
  const runtime::Address from{world.id(2), runtime::ShardId{0}, queue.actor};
  const runtime::Address replica{world.id(1), runtime::ShardId{0}, metadata::kServiceActor};
  for (const runtime::Address& to : {queue, replica}) {
    node.run_on_shard(0, [&] {
      node.shard(0).shard().post(from, to, std::make_unique<runtime::Letter>(UINT16_MAX));
    });
  }
  CHECK(world.lost("q") == 0);
}

TEST_CASE("files with more priority levels than their queue has are damage") {
  DiskWorld world(1);
  world.declare("q", 3, amqp::FieldTable().set("x-max-priority", 1));
  REQUIRE(world.publish("q", 4) == 4);
  world.stop(3);
  metadata::QueueRecord record = *world.record("q");
  record.options.max_priority = 0;
  const std::string expected = std::exchange(record.arguments, "");
  REQUIRE(world.propose(metadata::SetQueueArguments{record, expected}) ==
          metadata::Outcome::kReplaced);
  world.converge();
  CHECK(world.publish("q", 1) == 0);
}

TEST_CASE("stored properties that are malformed get no delivery count") {
  const std::string truncated = {0x20, 0, 0};
  CHECK(broker::with_delivery_count(runtime::as_bytes(truncated), 1) == truncated);
}

}  // namespace ringtail::sim::unexpected_values_test
