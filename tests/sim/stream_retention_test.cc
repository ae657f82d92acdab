// Nothing that a reader does makes retention remove a message.
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test::stream_retention_test {

// Room for about 40 of the stage's messages.
metadata::QueueOptions size_limit() {
  metadata::QueueOptions options;
  options.max_length_bytes = 3000;
  return options;
}

// Several times the size limit, in several segments.
void store_offsets(StreamStage& stream) {
  for (std::uint64_t offset = 0; offset < 60; ++offset) {
    stream.publisher.publish("offset", make_offset_store(std::string(100, 'r'), offset));
    stream.world.settle();
  }
}

void restart_all(StreamStage& stream) {
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    stream.lose(node);
    stream.settle_for(900);
    stream.restart(node);
    stream.settle_for(3000);
  }
}

TEST_CASE("stored offsets displace no message, across failovers and restarts") {
  StreamStage stream(size_limit());
  for (int round = 0; round < 3; ++round) {
    stream.publish(10);
    store_offsets(stream);
    restart_all(stream);
    CHECK(stream.read() == StreamStage::numbers(0, stream.published));
  }
  stream.publish(80);
  CHECK(stream.log_of(1).size() < 8000);
}

TEST_CASE("offsets that share a record with a message displace none") {
  StreamStage stream(size_limit());
  for (int number = 0; number < 30; ++number) {
    auto letter = std::make_unique<Publish>(stream.world.record("s")->qid);
    letter->epoch = stream.world.record("s")->epoch();
    letter->first_number = 1 + 2 * static_cast<std::uint64_t>(number);
    letter->messages = {make_message(std::to_string(number)),
                        make_offset_store(std::string(250, 'r'), 0)};
    stream.world.node(4).shard.post({NodeId{4}, {}, {}}, stream.world.record("s")->address(),
                                    std::move(letter));
    stream.world.settle();
  }
  CHECK(stream.read() == StreamStage::numbers(0, 30));
}

TEST_CASE("named consumers displace no message") {
  StreamStage stream(size_limit());
  stream.publish(30);
  for (char name = 'a'; name < 'k'; ++name) {
    StreamSession reader(stream.world);
    reader.consume({.start = {StreamStart::Kind::kFirst}, .offset_name = std::string(250, name)});
    stream.settle_for(300);
    for (int count = 0; count < 5; ++count) {
      reader.ack(0);
      stream.settle_for(300);
    }
    reader.end();
  }
  CHECK(stream.read() == StreamStage::numbers(0, 30));
}

TEST_CASE("stored offsets displace no message of a stream from before level 10") {
  StreamStage stream(size_limit(), 1, StreamStage::small_segments(),
                     runtime::kDeliverySafetyLevel - 1);
  stream.publish(15);
  store_offsets(stream);
  restart_all(stream);
  CHECK(stream.read() == StreamStage::numbers(0, 15));
  stream::LogState state;
  const auto last = stream.drive(1).content(stream.segments(1).back()).value();
  REQUIRE(state.apply(stream::record_at(last)));
  CHECK_FALSE(state.message_bytes.has_value());
  stream.world.enable_all_features();
  store_offsets(stream);
  stream.publish(5);
  CHECK(stream.read() == StreamStage::numbers(0, 20));
  stream.publish(200);
  CHECK(stream.log_of(1).size() < 8000);
}

TEST_CASE("stored offsets age no message, and take one segment once the messages are gone") {
  metadata::QueueOptions options;
  options.stream = metadata::StreamOptions{.max_age_ms = 60'000};
  StreamStage stream(options);
  stream.publish(3);
  store_offsets(stream);
  CHECK(stream.read().size() == 3);
  stream.settle_for(60'000);
  store_offsets(stream);
  CHECK(stream.segments(1).size() == 1);
}

TEST_CASE("stored offsets take one segment of a stream without messages or limits") {
  StreamStage stream;
  store_offsets(stream);
  restart_all(stream);
  CHECK(stream.segments(1).size() == 1);
  CHECK(stream.publisher.ask({StreamQuestion::What::kOffset, std::string(100, 'r')}).value == 59);
}

}  // namespace ringtail::queue::test::stream_retention_test
