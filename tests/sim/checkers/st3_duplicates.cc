// ST3: the log that survives recognises exactly the duplicates of its messages.
#include "queue/stream/sealer.h"
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test {
namespace {

TEST_CASE("ST3: a named publisher's repeats are confirmed and dropped") {
  StreamStage stream;
  stream.publisher.publish_named("p", 0, 3);
  stream.publisher.publish_named("p", 1, 4);
  stream.publisher.publish_named("p", 9);
  stream.publisher.publish_named("p", 7);
  stream.publisher.publish_named("other", 2);
  stream.publisher.publish_named("", 2);
  stream.publisher.publish_named("", 2);
  stream.world.settle();
  CHECK(stream.publisher.confirmed.size() == 7);
  CHECK(joined(stream.read()) == "0 1 2 3 4 9 2 2 2");
  CHECK(stream.publisher.ask({StreamQuestion::What::kSequence, "p"}).value == 9);
  CHECK_FALSE(stream.publisher.ask({StreamQuestion::What::kSequence, "unknown"}).value);
}

TEST_CASE("ST3: sequence numbers outlast their segments and a power cut") {
  metadata::QueueOptions options;
  options.max_length_bytes = 1000;
  StreamStage stream(options);
  stream.publisher.publish_named("p", 5);
  stream.publish(60);
  for (const std::uint32_t node : {1U, 2U, 3U}) stream.lose(node, true);
  for (const std::uint32_t node : {1U, 2U, 3U}) stream.restart(node);
  stream.settle_for(3000);
  const StreamAnswer answer = stream.publisher.ask({StreamQuestion::What::kSequence, "p"});
  CHECK(answer.status.first_offset > 0);
  CHECK(answer.value == 5);
}

TEST_CASE("ST3: a session's publishes are stored once, wherever the master fails") {
  for (int steps = 0; steps < 8; ++steps) {
    CAPTURE(steps);
    StreamStage stream;
    stream.publisher.publish("once");
    for (int step = 0; step < steps; ++step) {
      stream.world.deliver_each(3);
      stream.world.pass(3);
    }
    stream.lose(1);
    stream.settle_for(900);
    CHECK(joined(stream.publisher.confirmed) == "once");
    CHECK(joined(stream.read()) == "once");
  }
}

TEST_CASE("ST3: each chunk of a large batch has the id of its own last entry") {
  stream::Sealer sealer({}, 1, 1);
  sealer.set_sizes({.segment_bytes = 1U << 30, .checkpoint_bytes = 1U << 30});
  store::ByteBuffer batch;
  for (std::uint64_t id = 1; id <= 3000; ++id) put_published(batch, id, std::string(300, 'x'));
  sealer.add_entries("p", false, batch.span());
  const runtime::Bytes records = sealer.take();
  stream::LogState state;
  int chunks = 0;
  while (state.end < records.size()) {
    const stream::Record record = stream::record_at(records.span().subspan(state.end));
    REQUIRE(state.apply(record));
    CHECK(state.publishers.find("p").value_or(0) == state.next_offset);
    chunks += record.is_chunk() ? 1 : 0;
  }
  CHECK(chunks == 4);
  CHECK(state == sealer.sealed());
}

}  // namespace
}  // namespace ringtail::queue::test
