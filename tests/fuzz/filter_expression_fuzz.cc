// Encoded filters, or the text of an SQL filter. An error is valid UTF-8, and a filter gives the
// same answer for an AMQP 0-9-1 message as for what an AMQP 1.0 consumer receives of it.
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/amqp10/encoder.h"
#include "broker/filter/broker_stream_codec.h"
#include "broker/filter/filter_expressions.h"
#include "broker/runtime/check.h"
#include "tests/unit/broker/filter_slices.h"

namespace {

ringtail::queue::MessageRef message_to_filter() {
  using namespace ringtail;
  amqp::BasicProperties properties;
  properties.message_id = "order-1";
  properties.timestamp = 9;
  properties.headers.emplace()
      .set("n", std::int64_t{INT64_MIN})
      .set("f", 2.5F)
      .set("s", "aü€")
      .set("r", "\xFF")
      .set("b", true)
      .set("t", amqp::Timestamp{3})
      .set("x-a", "hidden");
  return queue::MessageRef(
      queue::Message::create({}, runtime::as_bytes(properties.encode()), 0, {}));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringtail;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const bool is_sql = !input.starts_with('\0');
  std::string filters(is_sql ? "" : input);
  if (is_sql) amqp10::Encoder(filters).descriptor(0x120).put(input);
  const auto compiled = broker::compile_filters(filters, "x");
  if (!compiled.ok()) {
    RT_CHECK(!is_sql || amqp::valid_utf8(compiled.status().text()), "the error is not UTF-8");
    return 0;
  }
  const broker::BrokerStreamCodec codec("x");
  const queue::MessageRef basic = message_to_filter();
  std::string bytes;
  codec.encode(basic, bytes);
  const queue::MessageRef converted = codec.decode(runtime::as_bytes(bytes), "s");
  RT_CHECK(filter_slices::run(*compiled.value(), *basic, 1, INT64_MAX).matches ==
               filter_slices::run(*compiled.value(), *converted, 1, 0).matches,
           "the answer depends on the format or the slices");
  return 0;
}
