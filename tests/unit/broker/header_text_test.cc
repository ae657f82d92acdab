#include "broker/message/header_text.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/message/consumer_annotations.h"
#include "tests/unit/broker/stream_messages.h"

namespace header_text_test {

using namespace ringtail;
using namespace stream_messages;
using amqp::FieldTable;
using amqp::FieldValue;

std::string text_of(const queue::MessageRef& message, std::string_view name) {
  std::string buffer = "of an earlier call";
  return std::string(broker::header_text(*message, name, buffer));
}

template <typename Value>
std::string encoded_map(std::string_view key, const Value& value) {
  std::string out;
  amqp10::MapEncoder map(out);
  map.key(amqp10::Symbol{key}).put(value);
  map.end();
  return out;
}

TEST_CASE("header text: a value has the same text in all formats") {
  const std::vector<std::pair<FieldValue, std::string>> cases = {
      {"order 7", "order 7"},
      {amqp::Binary{"bytes"}, "bytes"},
      {std::int8_t{-7}, "-7"},
      {std::uint8_t{200}, "200"},
      {std::uint32_t{4'000'000'000}, "4000000000"},
      {std::int64_t{INT64_MIN}, "-9223372036854775808"},
      {100000.0, "100000"},
      {0.5F, "0.5"},
      {amqp::Decimal{2, 125}, "1.25"},
      {true, "true"},
      {false, "false"},
      {amqp::Timestamp{12}, "12000"},
      {"", ""},
      {amqp::Void(), ""},
      {amqp::FieldArray().add("a"), ""},
      {FieldTable().set("a", "b"), ""}};
  for (const auto& one : cases) {
    const std::string& text = one.second;
    CAPTURE(text);
    const FieldTable headers = FieldTable().set("other", "no").set("x-key", one.first);
    CHECK(text_of(with_headers(headers), "x-key") == text);
    for (const std::uint64_t section :
         {amqp10::kApplicationProperties, amqp10::kMessageAnnotations}) {
      CHECK(text_of(amqp10_message(described_map(section, headers)), "x-key") == text);
    }
    CHECK(text_of(mqtt_message("x-key", text), "x-key") == text);
  }
}

TEST_CASE("header text: binary data is not cut or decoded") {
  const std::string bytes("\0\xff", 2);
  const FieldTable headers = FieldTable().set("key", amqp::Binary{bytes});
  CHECK(text_of(with_headers(headers), "key") == bytes);
  CHECK(text_of(amqp10_message(described_map(amqp10::kApplicationProperties, headers)), "key") ==
        bytes);
}

TEST_CASE("header text: an absent header is empty") {
  const FieldTable headers = FieldTable().set("key", "value");
  for (const queue::MessageRef& message :
       {basic_message(amqp::BasicProperties().encode()), with_headers(headers), amqp10_message(""),
        amqp10_message(described_map(amqp10::kApplicationProperties, headers)),
        mqtt_message("key", "value")}) {
    for (const char* name : {"Key", "x-key", "message-id", "group-id", ""}) {
      CHECK(text_of(message, name) == "");
    }
  }
  CHECK(text_of(amqp10_message(described_map(amqp10::kMessageAnnotations, headers)), "key") == "");
}

TEST_CASE("header text: properties stand in for the headers message-id and group-id") {
  amqp::BasicProperties basic;
  basic.message_id = "id";
  basic.app_id = "application";
  CHECK(text_of(basic_message(basic.encode()), "message-id") == "id");
  CHECK(text_of(basic_message(basic.encode()), "group-id") == "");
  basic.headers = FieldTable().set("message-id", "header");
  CHECK(text_of(basic_message(basic.encode()), "message-id") == "header");

  std::string id;
  amqp10::Encoder(id).uuid("0123456789:;<=>\xff");
  const std::string properties =
      amqp10::encoded(amqp10::Properties{.message_id = amqp10::value_of(id), .group_id = "group"});
  const queue::MessageRef message = amqp10_message(properties);
  CHECK(text_of(message, "group-id") == "group");
  CHECK(text_of(message, "message-id") == "urn:uuid:30313233-3435-3637-3839-3a3b3c3d3eff");
  CHECK(text_of(broker::to_basic(*message), "message-id") == text_of(message, "message-id"));
  const std::string header =
      described_map(amqp10::kApplicationProperties, FieldTable().set("group-id", "header"));
  CHECK(text_of(amqp10_message(properties + header), "group-id") == "header");
}

TEST_CASE("header text: the broker's edits come before the publisher's headers") {
  const queue::MessageRef message = mqtt_message("key", "given");
  broker::Annotations edits;
  edits.headers.set("added", std::int32_t{1});
  CHECK(text_of(broker::annotated(*message, edits, message->traits()), "added") == "1");
  CHECK(text_of(broker::annotated(*message, edits, message->traits()), "key") == "given");
  edits.removed_headers = {"key"};
  CHECK(text_of(broker::annotated(*message, edits, message->traits()), "key") == "");
  edits.headers.set("key", "edited");
  CHECK(text_of(broker::annotated(*message, edits, message->traits()), "key") == "edited");
}

TEST_CASE("the delivery time in a consumer's annotations is a timestamp or an integer") {
  constexpr std::string_view kName = "x-opt-delivery-time";
  using broker::delivery_time_in;
  CHECK(delivery_time_in(encoded_map(kName, amqp10::Timestamp{1'700'000'000'123})) ==
        1'700'000'000'123);
  CHECK(delivery_time_in(encoded_map(kName, std::uint64_t{5000})) == 5000);
  CHECK(delivery_time_in(encoded_map(kName, std::int32_t{70})) == 70);
  CHECK(delivery_time_in(encoded_map(kName, std::int64_t{-1})) == 1);
  CHECK(delivery_time_in(encoded_map("x-other", std::int32_t{70})) == 0);
  CHECK(delivery_time_in("") == 0);
  const std::string text = encoded_map(kName, std::string_view("soon"));
  CHECK(delivery_time_in(text) == 0);
  CHECK_FALSE(broker::read_consumer_annotations(amqp10::value_of(text)).ok());
}

}  // namespace header_text_test
