// Any bytes as a message of the stream protocol, and as AMQP 0-9-1 properties. With its offset, the
// message is valid for consumers of both versions of AMQP.
#include <cstdint>
#include <span>
#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp10/encoder.h"
#include "broker/codec/amqp10/sections.h"
#include "broker/filter/broker_stream_codec.h"
#include "broker/message/container.h"
#include "broker/runtime/check.h"
#include "tests/unit/broker/filter_slices.h"

namespace {

void check_stream_delivery(const ringtail::broker::BrokerStreamCodec& codec,
                           const ringtail::queue::Message& message) {
  using namespace ringtail;
  constexpr std::int64_t kOffset = 1'234'567;
  std::string sql;
  amqp10::Encoder(sql).descriptor(0x120).put("n + 1 > 2 OR p.subject LIKE '%a_' OR p.to = s");
  const auto filter = codec.compile(sql);
  const queue::MessageRef numbered = codec.with_offset(message, kOffset);
  RT_CHECK(filter_slices::run(*filter, message, 0, INT64_MAX).matches ==
               filter_slices::run(*filter, *numbered, 0, INT64_MAX).matches,
           "the fields have changed");
  const auto basic = amqp::BasicProperties::decode(broker::to_basic(*numbered)->properties());
  RT_CHECK(basic && basic->headers, "invalid properties");
  const amqp::FieldValue* const header = basic->headers->find("x-stream-offset");
  RT_CHECK(header != nullptr && header->as_int() == kOffset, "the header is wrong");
  RT_CHECK(codec.filter_value(message) == codec.filter_value(*numbered), "another filter value");
  std::string bytes;
  codec.encode(numbered, bytes);
  amqp10::Sections sections;
  RT_CHECK(amqp10::read_message(bytes, sections) == nullptr, "an invalid delivery");
  RT_CHECK(
      amqp10::find_in_map(sections.message_annotations, "x-stream-offset").as_signed() == kOffset,
      "the annotation is wrong");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringtail;
  const std::span<const std::uint8_t> input(data, size);
  const broker::BrokerStreamCodec codec("x");
  check_stream_delivery(codec, *codec.decode(input, "stream"));
  if (amqp::PropertiesView(input).valid()) {
    check_stream_delivery(codec, *queue::MessageRef(queue::Message::create({}, input, 0, {})));
  }
  return 0;
}
