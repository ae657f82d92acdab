#include "broker/filter/broker_stream_codec.h"

#include <doctest/doctest.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zstd.h>

#include <string>
#include <vector>

#include "broker/message/annotations.h"
#include "broker/message/fitted_properties.h"
#include "broker/runtime/text/gzip.h"
#include "tests/unit/broker/stream_messages.h"

namespace broker_stream_codec_test {

using namespace ringtail;
using namespace ringtail::broker;
using namespace stream_messages;
using amqp::BasicProperties;
using amqp::FieldTable;
using runtime::as_bytes;

const BrokerStreamCodec& codec() {
  static const BrokerStreamCodec one("amq.topic");
  return one;
}

std::string encoded(const queue::MessageRef& message) {
  std::string out = "before";
  codec().encode(message, out);
  REQUIRE(out.starts_with("before"));
  return out.substr(6);
}

BasicProperties basic_of(const queue::MessageRef& message) {
  return BasicProperties::decode(BasicView(*message).properties()).value_or(BasicProperties());
}

std::string annotations(const FieldTable& entries) {
  return described_map(amqp10::kMessageAnnotations, entries);
}

TEST_CASE("stream codec: the route of a decoded message") {
  const queue::MessageRef plain = codec().decode(as_bytes(data_section("body")), "log");
  CHECK(plain->exchange().empty());
  CHECK(plain->routing_key() == "log");
  CHECK(plain->copy_body() == "body");
  const queue::MessageRef again = codec().decode(as_bytes(encoded(with_headers({}))), "log");
  CHECK(again->exchange() == "x");
  CHECK(again->routing_key() == "k");
  const std::string odd =
      annotations(FieldTable().set("x-exchange", true).set("x-routing-key", std::string(300, 'k')));
  const queue::MessageRef cut = codec().decode(as_bytes(odd + data_section()), "log");
  CHECK(cut->exchange().empty());
  CHECK(cut->routing_key() == std::string(255, 'k'));
}

TEST_CASE("stream codec: what is not AMQP 1.0 becomes the body") {
  const std::string twice = annotations({}) + annotations({}) + data_section();
  for (const std::string& bytes : {std::string(), std::string("text"), data_section() + "!", twice,
                                   std::string(10'000, '\0')}) {
    const queue::MessageRef message = codec().decode(as_bytes(bytes), "log");
    CHECK(message->routing_key() == "log");
    CHECK(to_basic(*message)->copy_body() == bytes);
    CHECK(encoded(message).ends_with(data_section(bytes)));
  }
}

TEST_CASE("stream codec: annotations may follow the properties") {
  const std::string bare =
      described_map(amqp10::kApplicationProperties, FieldTable().set("a", "1"));
  const std::string bytes = bare + annotations(FieldTable().set("x-b", "2")) + data_section();
  const queue::MessageRef message = codec().decode(as_bytes(bytes), "log");
  CHECK(message->copy_body() == "b");
  CHECK(basic_of(message).headers == FieldTable().set("a", "1").set("x-b", "2"));
  CHECK(encoded(message).ends_with(bare + data_section()));
}

TEST_CASE("stream codec: the offset is added to any AMQP 0-9-1 properties") {
  const FieldTable own = FieldTable().set("x-stream-offset", "own").set("a", true);
  for (unsigned flags = 0; flags < 32; ++flags) {
    BasicProperties given;
    if ((flags & 1) != 0) given.content_type = "";
    if ((flags & 2) != 0) given.content_encoding = "gzip";
    if ((flags & 4) != 0) given.app_id = "shop";
    if ((flags & 8) != 0) given.headers = FieldTable();
    if ((flags & 16) != 0) given.headers = FieldTable(own).prepend("x-stream-offset", true);
    BasicProperties wanted = given;
    wanted.headers = (flags & 16) != 0 ? FieldTable().set("a", true) : FieldTable();
    wanted.headers->set("x-stream-offset", std::int64_t{1} << 40);
    std::string continued = given.encode();
    continued[1] = static_cast<char>(continued[1] | 1);
    continued.insert(2, 2, '\0');
    for (const std::string& properties : {given.encode(), continued}) {
      const auto message = codec().with_offset(*basic_message(properties), std::uint64_t{1} << 40);
      CHECK_MESSAGE(basic_of(message) == wanted, flags);
    }
  }
}

TEST_CASE("stream codec: every consumer sees exactly one offset") {
  const FieldTable own = FieldTable().set("x-stream-offset", "own");
  Annotations edits;
  edits.headers = FieldTable(own).set("x-kept", true);
  const queue::MessageRef edited =
      annotated(*mqtt_message("k", "v"), edits, {.format = queue::Format::kMqtt});
  CHECK(basic_of(codec().with_offset(*edited, 9)).headers.value_or(own).find("x-kept") != nullptr);
  for (const queue::MessageRef& message :
       {with_headers(own), amqp10_message(""), amqp10_message(annotations(own)),
        mqtt_message("x-stream-offset", "own"), edited}) {
    const queue::MessageRef numbered = codec().with_offset(*message, 9);
    CHECK(numbered->format() == message->format());
    const FieldTable headers = basic_of(numbered).headers.value_or(own);
    REQUIRE(headers.find("x-stream-offset") != nullptr);
    CHECK(headers.find("x-stream-offset")->as_int() == 9);
    const std::string bytes = encoded(numbered);
    amqp10::Sections sections;
    REQUIRE(amqp10::read_message(bytes, sections) == nullptr);
    CHECK(amqp10::find_in_map(sections.message_annotations, "x-stream-offset").as_signed() == 9);
    CHECK(bytes.find("own") == std::string::npos);
  }
}

TEST_CASE("stream codec: headers that are too large give way to the offset") {
  const auto message = codec().with_offset(*with_headers(FieldTable().set("a", "long")), 3);
  CHECK(basic_of(basic_message(without_large_headers(message->properties()))).headers ==
        FieldTable().set("x-headers-too-large", true).set("x-stream-offset", std::int64_t{3}));
}

TEST_CASE("stream codec: filter values") {
  const FieldTable red = FieldTable().set("x-stream-filter-value", "red");
  const FieldTable number = FieldTable().set("x-stream-filter-value", std::int32_t{1});
  Annotations edits;
  edits.headers = red;
  for (const auto& message :
       {with_headers(red), amqp10_message(annotations(red)),
        mqtt_message("x-stream-filter-value", "red"),
        annotated(*amqp10_message(""), edits, {.format = queue::Format::kAmqp10})}) {
    CHECK(codec().filter_value(*message) == "red");
  }
  for (const auto& message : {basic_message(BasicProperties().encode()), with_headers(number),
                              amqp10_message(annotations(number)), mqtt_message("k", "red")}) {
    CHECK_FALSE(codec().filter_value(*message).has_value());
  }
}

std::string snappy_block(std::string_view text) {
  std::size_t size = snappy_max_compressed_length(text.size());
  std::string out(size, '\0');
  REQUIRE(snappy_compress(text.data(), text.size(), out.data(), &size) == SNAPPY_OK);
  return out.substr(0, size);
}

std::string snappy_chunk(char type, const std::string& data) {
  const std::size_t size = data.size() + 4;
  return std::string{type, static_cast<char>(size), static_cast<char>(size >> 8), 0, 0, 0, 0, 0} +
         data;
}

std::string compressed(std::uint8_t compression, const std::string& text) {
  std::string out(text.size() + 100, '\0');
  switch (compression) {
    case 1:
      return gzip(text);
    case 2:
      return std::string("\xFF\x06\0\0sNaPpY", 10) + snappy_chunk(1, text.substr(0, 5)) +
             snappy_chunk('\xFE', "padding") + snappy_chunk(0, snappy_block(text.substr(5)));
    case 3:
      return out.substr(
          0, LZ4F_compressFrame(out.data(), out.size(), text.data(), text.size(), nullptr));
    case 4:
      return out.substr(0, ZSTD_compress(out.data(), out.size(), text.data(), text.size(), 1));
    default:
      return text;
  }
}

// None: it is refused.
std::optional<std::string> expanded(std::uint8_t compression, const std::string& in,
                                    std::size_t size) {
  std::vector<std::uint8_t> out(size);
  if (!codec().decompress(compression, as_bytes(in), out)) return std::nullopt;
  return std::string(out.begin(), out.end());
}

TEST_CASE("stream codec: a batch expands to exactly its stated size") {
  std::string text;
  for (int at = 0; at < 5000; ++at) text += std::to_string(at % 700);
  for (std::uint8_t compression = 0; compression <= 4; ++compression) {
    CAPTURE(compression);
    const std::string in = compressed(compression, text);
    CHECK(expanded(compression, in, text.size()) == text);
    CHECK(expanded(compression, in + in, 2 * text.size()) == text + text);
    for (const std::size_t size : {std::size_t{0}, text.size() - 1, text.size() + 1}) {
      CHECK_FALSE(expanded(compression, in, size).has_value());
    }
    CHECK_FALSE(expanded(compression, in.substr(0, in.size() - 1), text.size()).has_value());
    CHECK_FALSE(expanded(compression, in + "!", text.size()).has_value());
    CHECK_FALSE(expanded(compression, "", text.size()).has_value());
  }
  CHECK(expanded(2, snappy_block(text), text.size()) == text);
  CHECK_FALSE(expanded(2, compressed(2, text) + snappy_chunk(2, ""), text.size()).has_value());
  CHECK_FALSE(expanded(5, text, text.size()).has_value());
}

TEST_CASE("stream codec: a zstd frame that claims a window of 1 GiB gets none") {
  const std::string frame("\x28\xB5\x2F\xFD\x00\xA0\x11\x00\x00ok", 11);
  CHECK(expanded(4, frame, 2) == "ok");
}

}  // namespace broker_stream_codec_test
