// ST4: a joining replica of a stream keeps its files, and copies only what it lacks.
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test {
namespace {

TEST_CASE("ST4: a returning replica copies exactly what was written meanwhile") {
  for (const std::uint32_t node : {1U, 3U}) {
    for (const bool restarts : {false, true}) {
      CAPTURE(node);
      CAPTURE(restarts);
      StreamStage stream;
      stream.publish(40);
      restarts ? stream.lose(node) : stream.world.cut_off(node, 1);
      stream.settle_for(600);
      stream.publish(25);
      const std::size_t lacking = stream.log_of(2).size() - stream.log_of(node).size();
      restarts ? stream.restart(node) : stream.world.go_on(node, 2);
      CHECK(stream.read_from(node) == StreamStage::numbers(0, 65));
      CHECK(stream.world.sent_bytes == lacking);
    }
  }
}

TEST_CASE("ST4: a tail that was never confirmed is cut off") {
  StreamStage stream;
  stream.publish(5);
  // Only b and a get these, and only a's disk.
  StreamSession unlucky(stream.world);
  stream.drive(2).set_hanging(true);
  for (int each = 0; each < 30; ++each) {
    unlucky.publish("lost");
    for (const auto& [from, to] : {std::pair(4U, 1U), {1U, 2U}, {2U, 1U}}) {
      while (stream.world.deliver(from, to)) {
      }
    }
    stream.world.pass(10);
  }
  REQUIRE(stream.segments(1).size() > stream.segments(3).size());
  for (const std::uint32_t node : {1U, 2U, 3U}) stream.lose(node, true);
  stream.drive(2).set_hanging(false);
  stream.restart(2);
  stream.restart(3);
  stream.settle_for(6000);
  stream.publish(3);
  stream.restart(1);
  CHECK(stream.read_from(1) == StreamStage::numbers(0, 8));
  CHECK(stream.log_of(1) == stream.log_of(2));
  // The election could not know that they were not confirmed.
  CHECK_FALSE(stream.files(1, "/set_aside/").empty());
}

TEST_CASE("ST4: a replica that retention has overtaken begins where the master does") {
  metadata::QueueOptions options;
  options.max_length_bytes = 2000;
  StreamStage stream(options);
  stream.publish(5);
  stream.lose(3);
  stream.publish(100);
  stream.restart(3);
  const std::vector<std::string> kept = stream.read_from(3);
  REQUIRE(kept.size() > 10);
  CHECK(kept == StreamStage::numbers(105 - kept.size(), 105));
  CHECK(stream.log_of(3) == stream.log_of(1));
  CHECK(stream.files(3, "/set_aside/").empty());
}

TEST_CASE("ST4: retention overtakes no replica that an election may need") {
  metadata::QueueOptions options;
  options.stream = metadata::StreamOptions{.max_age_ms = 4000};
  StreamStage stream(options);
  stream.publish(3);
  stream.lose(2);
  stream.lose(3);
  stream.publish(30);
  stream.settle_for(9000);
  CHECK(stream.world.process("s").flow_facts().stream->first_offset <= 3);
  stream.restart(2);
  stream.settle_for(9000);
  CHECK(stream.publisher.ask({}).status.first_offset == 33);
}

TEST_CASE("ST4: a replica with a full disk empties itself when retention has overtaken it") {
  metadata::QueueOptions options;
  options.max_length_bytes = 2000;
  StreamStage stream(options);
  stream.publish(5);
  const std::string oldest = stream.segments(3).front();
  stream.drive(3).fail_call(runtime::SimDiskCall::kWrite, 1, runtime::Code::kNoSpace, 100'000);
  stream.publish(1);
  stream.world.cut_off(3, 1);
  stream.settle_for(600);
  stream.publish(100);
  stream.world.go_on(3, 2);
  stream.settle_for(3000);
  CHECK(stream.files(3, oldest).empty());
  stream.drive(3).forget_failures();
  stream.settle_for(3000);
  CHECK(stream.read_from(3).back() == "105");
}

TEST_CASE("ST4: a replica catches up while publishes keep coming") {
  StreamStage stream;
  stream.lose(3);
  stream.publish(100);
  stream.restart(3);
  for (int step = 0; step < 400 && stream.world.members("s") != "a b c"; ++step) {
    stream.publisher.publish(std::to_string(stream.published++));
    for (std::uint32_t node = 1; node <= MirrorWorld::kNodes; ++node) stream.world.apply(node);
    for (int each = 0; each < 4; ++each) stream.world.deliver_each();
    stream.world.pass(2);
  }
  CHECK(stream.world.members("s") == "a b c");
  CHECK(stream.read_from(3) == StreamStage::numbers(0, stream.published));
}

TEST_CASE("ST4: the scrub finds damaged segments, and only those are copied") {
  store::StoreOptions sizes = StreamStage::small_segments();
  sizes.scrub_interval_ms = 1000;
  for (const std::uint32_t node : {1U, 2U}) {
    CAPTURE(node);
    StreamStage stream({}, 1, sizes);
    stream.publish(90);
    const std::vector<std::string> paths = stream.segments(node);
    REQUIRE(paths.size() > 6);
    std::size_t bad_bytes = 0;
    for (const std::size_t at : {1U, 3U, 4U})
      bad_bytes += stream.drive(node).content(paths[at]).value().size();
    stream.flip(node, paths[1], 700);
    stream.drive(node).damage(paths[4], std::nullopt);
    stream.settle_for(3000);
    CHECK(stream.read_from(node) == StreamStage::numbers(0, 90));
    CHECK(stream.log_of(node) == stream.log_of(3));
    // The segment before a missing one seems to end too early.
    CHECK(stream.world.sent_bytes <= bad_bytes + 1300);
  }
}

TEST_CASE("ST4: a consumer that meets damage continues on the next master") {
  StreamStage stream;
  stream.publish(40);
  stream.flip(1, stream.segments(1)[1], 500);
  StreamSession reader(stream.world);
  reader.consume_all();
  stream.settle_for(900);
  CHECK(stream.world.master("s") != 1);
  reader.look();
  stream.settle_for(900);
  CHECK(reader.bodies == StreamStage::numbers(0, 40));
}

}  // namespace
}  // namespace ringtail::queue::test
