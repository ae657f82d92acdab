// ST5: a torn write is cut off, and anything else that a stream's replica lacks is reported.
#include "cluster/metadata/views/queue_view.h"
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test {
namespace {

// A stream with one replica, whose node is down.
struct SoleStream : StreamStage {
  SoleStream() : StreamStage(one_replica()) {
    publish(25);
    while (drive(1).content(segments(1).back()).value().size() < 600) publish(1);
    settle_for(900);
    lose(1);
    last = segments(1).back();
  }
  bool restarts() {
    restart(1);
    settle_for(3000);
    return !world.record("s")->view->needs_promotion();
  }
  void promote() {
    world.log.push_back(metadata::PromoteReplica{"/", "s", world.record("s")->qid});
    settle_for(1500);
  }

  std::string last;
};

TEST_CASE("ST5: what follows the last synced write is cut off") {
  SoleStream stream;
  std::vector<std::uint8_t> content = stream.drive(1).content(stream.last).value();
  content.resize(content.size() + 100, 7);
  stream.drive(1).damage(stream.last, content);
  REQUIRE(stream.restarts());
  stream.publish(2);
  CHECK(stream.read() == StreamStage::numbers(0, stream.published));
  CHECK(stream.log_of(1).size() == stream.publisher.ask({}).status.bytes);
}

TEST_CASE("ST5: a replica that lacks synced data does not lead until it is promoted") {
  SoleStream stream;
  const std::size_t size = stream.drive(1).content(stream.last).value().size();
  SUBCASE("its last record is damaged") { stream.flip(1, stream.last, size - 1); }
  SUBCASE("its last segment is missing") { stream.drive(1).damage(stream.last, std::nullopt); }
  SUBCASE("an earlier write is damaged, and there is no mark") {
    stream.flip(1, stream.last, 70);
    stream.drive(1).damage(stream.files(1, "/mark").front(), std::nullopt);
  }
  REQUIRE_FALSE(stream.restarts());
  stream.promote();
  CHECK(stream.world.record("s")->view->has_unacknowledged_loss());
  const std::vector<std::string> left = stream.read();
  CHECK(left.size() >= 10);
  CHECK(left == StreamStage::numbers(0, left.size()));
  stream.publish(1);
  CHECK(stream.read().size() == left.size() + 1);
}

TEST_CASE("ST5: what a promotion cuts off is set aside once, however often that fails") {
  SoleStream stream;
  stream.flip(1, stream.last, stream.drive(1).content(stream.last).value().size() - 1);
  REQUIRE_FALSE(stream.restarts());
  stream.drive(1).fail_call(runtime::SimDiskCall::kWrite, 2, runtime::Code::kNoSpace, 3);
  stream.promote();
  stream.settle_for(6000);
  CHECK(stream.read().size() == stream.published - 1);
  CHECK(stream.files(1, "/set_aside/").size() == 3);  // a segment, `queue` and `stream`
}

TEST_CASE("ST5: a missing directory is not taken for an empty stream") {
  SoleStream stream;
  for (const std::string& path : stream.files(1, "/queues/"))
    stream.drive(1).damage(path, std::nullopt);
  CHECK_FALSE(stream.restarts());
  stream.lose(1);
  CHECK_FALSE(stream.restarts());
}

TEST_CASE("ST5: a stream opens with either of its two small files damaged") {
  for (const char* const name : {"/queue", "/stream", "/mark"}) {
    CAPTURE(name);
    SoleStream stream;
    stream.flip(1, stream.last.substr(0, stream.last.rfind('/')) + name, 14);
    REQUIRE(stream.restarts());
    CHECK(stream.read() == StreamStage::numbers(0, stream.published));
  }
}

TEST_CASE("ST5: a power cut during the declaration leaves a usable stream") {
  for (int steps = 0; steps < 25; ++steps) {
    CAPTURE(steps);
    StreamStage stream;
    const metadata::QueueRecord record = *stream.world.record("s");
    metadata::DeclareQueue again;
    again.record = record;
    again.record.view = nullptr;
    stream.world.log.push_back(metadata::DeleteQueue{"/", "s", record.qid});
    stream.world.log.push_back(again);
    for (int step = 0; step < steps; ++step) {
      for (std::uint32_t node = 1; node <= MirrorWorld::kNodes; ++node) stream.world.apply(node);
      stream.world.deliver_each();
      stream.world.sim.run_for(300 * runtime::kMicrosecondNs);
    }
    for (const std::uint32_t node : {1U, 2U, 3U}) stream.lose(node, true);
    for (const std::uint32_t node : {1U, 2U, 3U}) stream.restart(node);
    stream.world.settle_for(3000);
    stream.publish(2);
    CHECK(joined(stream.read()) == "0 1");
  }
}

TEST_CASE("ST5: a replica whose write fails is replaced and repaired") {
  for (const auto call : {runtime::SimDiskCall::kWrite, runtime::SimDiskCall::kSync}) {
    for (const std::uint32_t node : {1U, 2U}) {
      CAPTURE(node);
      StreamStage stream;
      stream.publish(5);
      stream.drive(node).fail_call(call, 1, runtime::Code::kIo, 2);
      stream.publish(1);
      stream.settle_for(4000);
      stream.publish(4);
      stream.lose(node, true);
      stream.restart(node);
      CHECK(stream.read_from(node) == StreamStage::numbers(0, 10));
      CHECK(stream.publisher.confirmed.size() == 10);
    }
  }
}

TEST_CASE("ST5: the only replica waits for a full disk, and refuses after a failed sync") {
  StreamStage stream(StreamStage::one_replica());
  stream.publish(1);
  stream.drive(1).fail_call(runtime::SimDiskCall::kWrite, 1, runtime::Code::kNoSpace);
  stream.publish(1);
  CHECK(joined(stream.publisher.confirmed) == "0");
  stream.settle_for(1500);
  CHECK(joined(stream.publisher.confirmed) == "0 1");
  stream.drive(1).fail_call(runtime::SimDiskCall::kSync, 1, runtime::Code::kIo);
  stream.publish(2);
  CHECK(joined(stream.publisher.rejected) == "2 3");
  CHECK(joined(stream.read()) == "0 1");
}

}  // namespace
}  // namespace ringtail::queue::test
