#include "broker/topology/consumer_arguments.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/bytes.h"

namespace consumer_arguments_test {

using namespace ringtail;
using namespace ringtail::broker;
using amqp::FieldArray;
using amqp::FieldTable;
using amqp::FieldValue;
using cluster::metadata::QueueType;
using Kind = queue::StreamStart::Kind;

struct Decoded : ConsumerArguments {
  Decoded(std::string_view name, const FieldValue& value, QueueType type = QueueType::kStream) {
    const std::string table = FieldTable().set(name, value).encode();
    const bool ok = decode_consumer_arguments(runtime::as_bytes(table), "/", "q", type, *this,
                                              error, 10'000'000);
    CHECK(ok == error.text.empty());
  }
  amqp::AmqpError error;
};

// The texts were recorded from RabbitMQ 3.10.8.
TEST_CASE("consumer arguments: those of a classic queue") {
  const auto classic = [](std::string_view name, const FieldValue& value) {
    return Decoded(name, value, QueueType::kClassic);
  };
  CHECK(classic("x-priority", std::int16_t{-5}).priority == -5);
  CHECK(classic("x-priority", std::int64_t{1} << 40).priority == INT32_MAX);
  CHECK(classic("x-priority", "a").error.text ==
        "invalid arg 'x-priority' for queue 'q' in vhost '/': \"expected integer, got longstr\"");
  CHECK(classic("x-cancel-on-ha-failover", true).error.text == "");
  CHECK(classic("x-cancel-on-ha-failover", std::int32_t{1}).error.text ==
        "invalid arg 'x-cancel-on-ha-failover' for queue 'q' in vhost '/': "
        "{unacceptable_type,signedint}");
  CHECK(classic("x-stream-offset", "first").error.text ==
        "invalid arg 'x-stream-offset' for queue 'q' in vhost '/' of queue type "
        "rabbit_classic_queue");
  CHECK(classic("x-stream-filter", true).error.text == "");
}

TEST_CASE("consumer arguments: a timeout is a positive integer") {
  for (const QueueType type : {QueueType::kClassic, QueueType::kStream}) {
    CHECK(Decoded("x-consumer-timeout", std::int16_t{250}, type).timeout_ms == 250);
    CHECK(Decoded("x-consumer-timeout", std::int32_t{0}, type)
              .error.text.ends_with("at least 1 ms, not 0"));
    CHECK(Decoded("x-consumer-timeout", "250", type)
              .error.text.ends_with("{unacceptable_type,longstr}"));
  }
}

TEST_CASE("consumer arguments: where a stream's consumer starts") {
  const std::vector<std::pair<FieldValue, queue::StreamStart>> cases = {
      {"first", {Kind::kFirst}},
      {"last", {Kind::kLast}},
      {"next", {Kind::kNext}},
      {std::uint8_t{200}, {Kind::kOffset, 200}},
      {std::int64_t{1} << 40, {Kind::kOffset, std::uint64_t{1} << 40}},
      {std::int32_t{-1}, {Kind::kOffset, 0}},
      {amqp::Timestamp{12}, {Kind::kTime, 12'000}},
      {amqp::Timestamp{UINT64_MAX}, {Kind::kTime, INT64_MAX / 1000 * 1000}},
      {"1h", {Kind::kTime, 6'400'000}},
      {"1Y", {Kind::kTime, 0}}};
  for (const auto& [value, start] : cases) {
    const Decoded decoded("x-stream-offset", value);
    CHECK(decoded.error.text == "");
    CHECK(decoded.stream.start == start);
  }
}

TEST_CASE("consumer arguments: filters and the name of a stored offset") {
  using Values = std::vector<std::string>;
  CHECK(Decoded("x-stream-filter", "a,b").stream.filter_values == Values{"a,b"});
  CHECK(Decoded("x-stream-filter", FieldArray().add("a").add("")).stream.filter_values ==
        Values{"a", ""});
  CHECK(Decoded("x-stream-match-unfiltered", true).stream.match_unfiltered);
  CHECK(Decoded("x-stream-offset-name", "billing").stream.offset_name == "billing");
  const std::vector<FieldValue> most(1024, std::string(255, 'v'));
  CHECK(Decoded("x-stream-filter", FieldArray(most)).error.text == "");
}

TEST_CASE("consumer arguments: what a stream refuses") {
  const auto refused = [](std::string_view name, const FieldValue& value, std::string_view why) {
    const std::string text = Decoded(name, value).error.text;
    CHECK_MESSAGE(text.starts_with("invalid arg '" + std::string(name) + "' for queue 'q'"), text);
    CHECK_MESSAGE(text.find(why) != std::string::npos, text);
  };
  refused("x-stream-offset", "12", "'12' is not first, last, next or an age");
  refused("x-stream-offset", 1.5, "{unacceptable_type,double}");
  refused("x-stream-filter", FieldArray(), "1 to 1024 values");
  refused("x-stream-filter", FieldArray(std::vector<FieldValue>(1025, "v")), "1 to 1024 values");
  refused("x-stream-filter", std::string(256, 'v'), "at most 255 bytes, not 256");
  refused("x-stream-filter", FieldArray().add(true), "{unacceptable_type,bool}");
  refused("x-stream-match-unfiltered", "true", "{unacceptable_type,longstr}");
  refused("x-stream-offset-name", "", "1 to 255 bytes, not 0");
  refused("x-stream-offset-name", std::string(256, 'n'), "1 to 255 bytes, not 256");
  refused("x-stream-offset-name", "\xFF", "not UTF-8");
  refused("x-priority", std::int32_t{1}, "of queue type rabbit_stream_queue");
  CHECK(Decoded("x-stream-offset-name", "n", QueueType::kQuorum)
            .error.text.ends_with("of queue type rabbit_quorum_queue"));
}

}  // namespace consumer_arguments_test
