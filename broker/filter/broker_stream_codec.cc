#include "broker/filter/broker_stream_codec.h"

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/filter/filter_expressions.h"
#include "broker/message/amqp10_delivery.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/container.h"
#include "broker/message/mqtt_message.h"
#include "broker/message/stream_entry.h"
#include "broker/message/stream_offset.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kFilterValueHeader = "x-stream-filter-value";

std::optional<std::string> filter_value_header(std::span<const std::uint8_t> properties) {
  const auto headers = amqp::PropertiesView(properties).headers();
  const auto value = headers ? amqp::find_in_table(*headers, kFilterValueHeader) : std::nullopt;
  return std::optional<std::string>(value ? value->as_text() : std::nullopt);
}

}  // namespace

queue::MessageRef BrokerStreamCodec::decode(std::span<const std::uint8_t> bytes,
                                            std::string_view stream) const {
  return decode_stream_message(bytes, stream);
}

void BrokerStreamCodec::encode(const queue::MessageRef& message, std::string& out) const {
  append_amqp10_head(out, {.message = message}, mqtt_exchange_);
  if (message->body_is_inline()) {
    out += runtime::as_text(message->inline_body());
    return;
  }
  // A chunk is checksummed and sent as one piece.
  for (const runtime::Bytes& piece : message->large_body().pieces()) {
    out += runtime::as_text(piece.span());
  }
}

queue::MessageRef BrokerStreamCodec::with_offset(const queue::Message& message,
                                                 std::uint64_t offset) const {
  return with_stream_offset(message, offset);
}

std::optional<std::string> BrokerStreamCodec::filter_value(const queue::Message& message) const {
  if (message.format() == queue::Format::kAmqp091) return filter_value_header(message.properties());
  // A shovel may have added or removed the header.
  if (runtime::as_text(message.blind_keys()).find(kFilterValueHeader) != std::string_view::npos) {
    return filter_value_header(BasicView(message).properties());
  }
  if (message.format() == queue::Format::kAmqp10) {
    const amqp10::Value value =
        amqp10::find_in_map(read_amqp10(message).message_annotations, kFilterValueHeader);
    return value.is_text() ? std::optional(std::string(value.data)) : std::nullopt;
  }
  mqtt::PropertyWalk walk(read_mqtt(message).properties);
  for (mqtt::Property property; walk.next(property);) {
    if (property.id == mqtt::PropertyId::kUserProperty && property.name == kFilterValueHeader) {
      return std::string(property.text);
    }
  }
  return std::nullopt;
}

bool BrokerStreamCodec::decompress(std::uint8_t compression, std::span<const std::uint8_t> in,
                                   std::span<std::uint8_t> out) const {
  return decompress_stream_batch(compression, in, out);
}

std::unique_ptr<queue::MessageFilter> BrokerStreamCodec::compile(std::string_view filter) const {
  auto compiled = compile_filters(filter, mqtt_exchange_);
  return compiled.ok() ? std::move(compiled).value() : nullptr;
}

}  // namespace ringtail::broker
