// The disk space and the processor time that a stream gives back or saves.
#include "cluster/metadata/views/queue_view.h"
#include "queue/store/format_parts.h"
#include "tests/sim/stream_world.h"

namespace ringtail::queue::test {
namespace {

TEST_CASE("files that were kept only because a stream had no master go when it has one") {
  metadata::QueueOptions two_replicas;
  two_replicas.group_size = 2;
  StreamStage stream(two_replicas);
  MirrorWorld& world = stream.world;
  stream.publish(40);
  const Qid qid = world.record("s")->qid;
  world.log.push_back(metadata::ResizeQuorum{"/", "s", qid, NodeId{3}, true});
  for (int step = 0; step < 5000 && stream.segments(3).empty(); ++step) {
    for (std::uint32_t node = 1; node <= MirrorWorld::kNodes; ++node) world.apply(node);
    world.deliver_each();
    world.pass(1);
  }
  REQUIRE(world.members("s") == "a b c?");
  for (const std::uint32_t node : {3U, 1U, 2U}) stream.lose(node);
  stream.restart(3);
  stream.settle_for(3000);
  const auto view = world.record("s")->view;
  REQUIRE((view->vacant() && !view->member_on(NodeId{3}) && !view->former_on(NodeId{3})));
  CHECK_FALSE(stream.segments(3).empty());

  SUBCASE("") {
    world.log.push_back(metadata::ResizeQuorum{.vhost = "/", .name = "s", .qid = qid, .size = 2});
    for (const std::uint32_t node : {1U, 2U}) stream.restart(node);
    stream.settle_for(6000);
    CHECK(stream.files(3, "/queues/").empty());
    CHECK(stream.read() == StreamStage::numbers(0, 40));
  }
  SUBCASE("or is deleted") {
    world.log.push_back(metadata::DeleteQueue{"/", "s", qid});
    world.settle_for(3000);
    CHECK(stream.files(3, "/queues/").empty());
  }
  SUBCASE("unless the node gets a replica again") {
    for (const std::uint32_t node : {1U, 2U}) stream.restart(node);
    CHECK(stream.read_from(3) == StreamStage::numbers(0, 40));
    CHECK(stream.log_of(3) == stream.log_of(1));
  }
}

// Expands any batch to numbered messages of 1 KiB, and counts how often.
class ExpandingCodec final : public StreamCodec {
 public:
  static constexpr std::uint32_t kEntryBytes = 1024;

  bool decompress(std::uint8_t, std::span<const std::uint8_t>,
                  std::span<std::uint8_t> out) const override {
    ++expansions;
    std::ranges::fill(out, ' ');
    for (std::size_t at = 0; at < out.size(); at += kEntryBytes) {
      std::uint8_t* const body = store::write_number(&out[at], std::uint32_t{kEntryBytes - 4});
      std::ranges::copy(std::to_string(at / kEntryBytes), body);
    }
    return true;
  }
  MessageRef decode(std::span<const std::uint8_t> bytes, std::string_view) const override {
    const std::string_view text = runtime::as_text(bytes);
    return make_message(std::string(text.substr(0, text.find(' '))));
  }
  void encode(const MessageRef& message, std::string& out) const override {
    plain_.encode(message, out);
  }
  MessageRef with_offset(const Message& message, std::uint64_t offset) const override {
    return plain_.with_offset(message, offset);
  }
  std::optional<std::string> filter_value(const Message&) const override { return std::nullopt; }
  std::unique_ptr<MessageFilter> compile(std::string_view) const override { return nullptr; }

  mutable int expansions = 0;

 private:
  PlainStreamCodec plain_;
};

TEST_CASE("a batch that is larger than the cache is not decompressed for each acknowledgement") {
  constexpr std::uint16_t kMessages = 16 * 1024;
  const ExpandingCodec codec;
  StreamStage stream;
  stream.world.node(1).registry->set_stream_codec(codec);
  store::ByteBuffer batch;
  batch.put(std::uint64_t{0});
  batch.put(std::uint8_t{0x90});
  batch.put(kMessages);
  batch.put(kMessages * ExpandingCodec::kEntryBytes);
  batch.put(std::uint32_t{1});
  batch.put(std::uint8_t{0});
  stream.publisher.publish("batch", make_stream_batch("", false, batch.span()));
  stream.publisher.publish(std::to_string(kMessages));
  stream.world.settle();

  StreamSession first(stream.world);
  first.consume_all();
  stream.world.settle_for(600);
  CHECK(first.bodies == StreamStage::numbers(0, kMessages + 1));
  CHECK(first.offsets.back() == kMessages);

  codec.expansions = 0;
  StreamSession second(stream.world);
  second.consume({.start = {StreamStart::Kind::kOffset, 250}}, 1);
  for (std::uint64_t next = 251; next < 270; ++next) {
    stream.world.settle();
    REQUIRE(second.bodies == StreamStage::numbers(250, next));
    second.ack(0);
  }
  CHECK(codec.expansions <= 1);
}

}  // namespace
}  // namespace ringtail::queue::test
