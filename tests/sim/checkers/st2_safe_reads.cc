// ST2: a stream confirms and delivers only what no failure can undo.
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test {
namespace {

TEST_CASE("ST2: a message is confirmed and delivered when two of three disks have it") {
  StreamStage stream;
  StreamSession reader(stream.world);
  reader.consume_all();
  stream.publish(1);
  stream.drive(2).set_hanging(true);
  stream.drive(3).set_hanging(true);
  stream.publish(1);
  stream.settle_for(600);
  CHECK(joined(stream.publisher.confirmed) == "0");
  CHECK(joined(reader.bodies) == "0");
  CHECK(stream.world.process("s").stats().messages_ready == 1);
  stream.drive(3).set_hanging(false);
  stream.settle_for(600);
  CHECK(stream.world.process("s").stats().messages_ready == 2);
  CHECK(joined(stream.publisher.confirmed) == "0 1");
  CHECK(joined(reader.bodies) == "0 1");
}

TEST_CASE("ST2: nothing is confirmed or delivered while fewer are in sync than the policy wants") {
  StreamStage stream;
  metadata::PolicyRecord policy{.vhost = "/", .name = "all", .pattern = ""};
  policy.definition["ha-min-in-sync"] = std::int64_t{3};
  stream.world.log.emplace_back(metadata::PutPolicy{std::move(policy)});
  StreamSession reader(stream.world);
  reader.consume_all();
  stream.publish(1);
  stream.lose(3);
  stream.settle_for(900);
  stream.publish(1);
  stream.settle_for(3000);
  CHECK(joined(stream.publisher.confirmed) == "0");
  CHECK(joined(reader.bodies) == "0");
  stream.restart(3);
  stream.settle_for(3000);
  CHECK(joined(stream.publisher.confirmed) == "0 1");
  CHECK(joined(reader.bodies) == "0 1");
}

TEST_CASE("ST2: the master delivers what its own disk does not have yet") {
  StreamStage stream;
  StreamSession reader(stream.world);
  reader.consume_all();
  stream.publish(1);
  stream.drive(1).set_hanging(true);
  stream.publish(2);
  CHECK(joined(reader.bodies) == "0 1 2");
}

TEST_CASE("ST2: what is committed but on no disk is not seen, and its offset is used again") {
  StreamStage stream;
  StreamSession reader(stream.world);
  StreamSession unlucky(stream.world);
  reader.consume_all();
  stream.publish(1);
  for (const std::uint32_t node : {1U, 2U, 3U}) stream.drive(node).set_hanging(true);
  unlucky.publish("lost");
  stream.world.settle();
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    stream.lose(node, true);
    stream.drive(node).set_hanging(false);
  }
  for (const std::uint32_t node : {1U, 2U, 3U}) stream.restart(node);
  stream.settle_for(3000);
  reader.look();
  stream.publish(1);
  CHECK(unlucky.confirmed.empty());
  CHECK(joined(reader.bodies) == "0 1");
  CHECK(reader.offsets == std::vector<std::uint64_t>{0, 1});
}

TEST_CASE("ST2: a deposed master confirms, delivers and answers nothing new") {
  StreamStage stream;
  StreamSession reader(stream.world);
  reader.consume_all();
  stream.publish(2);
  // Its clients still reach it, and have not heard of its successor.
  stream.world.node(1).holds_lease = false;
  stream.world.declare_down(1, 1);
  const auto run = [&stream] {
    for (int round = 0; round < 50; ++round) {
      for (const std::uint32_t node : {2U, 3U}) stream.world.apply(node);
      stream.world.deliver_each();
      stream.world.pass(20);
    }
  };
  run();
  StreamSession late(stream.world);
  late.consume({.start = {StreamStart::Kind::kOffset, 9}});
  run();
  CHECK(late.events.empty());
  reader.send({StreamQuestion::What::kSequence, "p"});
  run();
  stream.publisher.publish("late");
  run();
  CHECK(joined(stream.publisher.confirmed) == "0 1");
  CHECK(joined(reader.bodies) == "0 1");
  CHECK_FALSE(reader.answer.has_value());
}

TEST_CASE("ST2: a consumer of what comes next keeps its place across a failover") {
  StreamStage stream;
  stream.publish(3);
  StreamSession reader(stream.world);
  reader.consume({});
  stream.world.settle();
  stream.lose(1);
  stream.settle_for(600);
  stream.publish(2);
  reader.look();
  stream.world.settle_for(300);
  CHECK(joined(reader.bodies) == "3 4");
}

}  // namespace
}  // namespace ringtail::queue::test
