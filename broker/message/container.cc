#include "broker/message/container.h"

#include <algorithm>
#include <utility>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/annotations.h"
#include "broker/message/fitted_properties.h"
#include "broker/message/mqtt_message.h"

namespace ringtail::broker {

using queue::Format;
using queue::Message;
using queue::MessageRef;

namespace {

// AMQP 0-9-1 properties must fit into one frame, together with the annotations.
constexpr std::size_t kConvertedHeadersMax = 100 * 1024;

// Without the annotations.
amqp::BasicProperties original_properties(const Message& message) {
  amqp::BasicProperties properties =
      message.format() == Format::kMqtt ? basic_of_mqtt(message) : basic_of_amqp10(message);
  if (properties.headers && properties.headers->encode().size() > kConvertedHeadersMax) {
    mark_headers_too_large(properties);
  }
  return properties;
}

// Returns false if the annotations cannot express the change.
bool record_changes(amqp::BasicProperties before, amqp::BasicProperties after,
                    Annotations& annotations) {
  const amqp::FieldTable old_headers =
      std::exchange(before.headers, {}).value_or(amqp::FieldTable());
  const amqp::FieldTable new_headers =
      std::exchange(after.headers, {}).value_or(amqp::FieldTable());
  annotations.expiry_removed = before.expiration && !after.expiration;
  if (annotations.expiry_removed) before.expiration.reset();
  if (annotations.timestamp_s != 0) before.timestamp = annotations.timestamp_s;
  annotations.headers = {};
  annotations.removed_headers.clear();
  for (const auto& [name, value] : new_headers.entries()) {
    const amqp::FieldValue* const old = old_headers.find(name);
    if (old == nullptr || *old != value) annotations.headers.set(name, value);
  }
  for (const auto& [name, value] : old_headers.entries()) {
    if (new_headers.find(name) == nullptr) annotations.removed_headers.push_back(name);
  }
  return before == after;
}

}  // namespace

const char* format_name(Format format) {
  return format == Format::kMqtt ? "mqtt" : format == Format::kAmqp10 ? "amqp10" : "amqp091";
}

void BasicView::convert() const {
  amqp::BasicProperties properties = original_properties(message_);
  if (!message_.blind_keys().empty()) {
    const Annotations annotations = Annotations::of(message_);
    if (annotations.expiry_removed) properties.expiration.reset();
    if (annotations.timestamp_s != 0) properties.timestamp = annotations.timestamp_s;
    if (!properties.headers) properties.headers.emplace();
    for (const std::string& name : annotations.removed_headers) properties.headers->erase(name);
    for (const auto& [name, value] : annotations.headers.entries())
      properties.headers->set(name, value);
    if (properties.headers->empty()) properties.headers.reset();
  }
  converted_ = properties.encode();
}

MessageRef to_basic(const Message& message) {
  const BasicView view(message);
  Message::Traits traits = message.traits();
  traits.format = Format::kAmqp091;
  const MessageRef joined =
      message.format() == Format::kAmqp10 ? joined_data(message) : MessageRef();
  return MessageRef(Message::create_around(joined ? *joined : message, message.route(),
                                           view.properties(), traits));
}

MessageRef with_basic_properties(const Message& message, std::span<const std::uint8_t> route,
                                 std::span<const std::uint8_t> properties, Message::Traits traits,
                                 std::span<const std::uint8_t> blind_keys) {
  traits.format = Format::kAmqp091;
  if (message.format() == Format::kAmqp091) {
    return MessageRef(Message::create_around(message, route, properties, traits, blind_keys));
  }
  Annotations annotations = Annotations::of(message);
  auto edited = amqp::BasicProperties::decode(properties).value_or(amqp::BasicProperties());
  if (!record_changes(original_properties(message), std::move(edited), annotations)) {
    return MessageRef(Message::create_around(*to_basic(message), route, properties, traits));
  }
  traits.format = message.format();
  return MessageRef(Message::create_around(message, route, message.properties(), traits,
                                           runtime::as_bytes(annotations.encode())));
}

ExtraKeys extra_keys_of(const Message& message) {
  ExtraKeys keys;
  if (message.format() == Format::kAmqp10) keys.further = carbon_copies(message);
  if (message.format() != Format::kMqtt) return keys;
  const std::string_view topic = read_mqtt(message).topic;
  const bool dotted = topic.find('.') != std::string_view::npos;
  const bool cut = topic.size() > runtime::kShortStringMax;
  if ((!dotted && !cut) || !mqtt::is_routing_key_of(message.routing_key(), topic)) return keys;
  if (cut) keys.full_key = mqtt::routing_key_of(topic);
  if (dotted) keys.further.push_back(mqtt::level_key_of(topic));
  return keys;
}

std::string encode_route(std::string_view exchange, std::string_view routing_key) {
  std::string route;
  for (std::string_view name : {exchange, routing_key}) {
    name = amqp::utf8_prefix(name, runtime::kShortStringMax);
    route += static_cast<char>(name.size());
    route += name;
  }
  return route;
}

void append_body(runtime::OutChain& out, const Message& message, std::uint64_t offset,
                 std::uint64_t size) {
  size = std::min(size, message.body_size() - offset);
  if (message.body_is_inline()) return out.append_copy(message.inline_body().data() + offset, size);
  for (const runtime::Bytes& piece : message.large_body().pieces()) {
    const std::uint64_t skipped = std::min<std::uint64_t>(offset, piece.size());
    const std::uint64_t taken = std::min(size, piece.size() - skipped);
    if (taken != 0) out.append(piece.slice(skipped, taken));
    offset -= skipped;
    size -= taken;
  }
}

MessageRef imported_message(std::string_view format, std::span<const std::uint8_t> route,
                            std::string_view head, std::string_view annotations,
                            std::string_view body) {
  if (!amqp::validate_table(runtime::as_bytes(annotations))) return {};
  const MessageRef plain = format == format_name(Format::kMqtt) ? checked_mqtt(route, head, body)
                           : format == format_name(Format::kAmqp10)
                               ? checked_amqp10(route, head, body)
                               : MessageRef();
  if (!plain) return {};
  Message::Traits traits = plain->traits();
  if (amqp::find_in_table(runtime::as_bytes(annotations), "no-expiry"))
    traits.expiration_ms = queue::kNoExpiration;
  return MessageRef(Message::create_around(*plain, route, plain->properties(), traits,
                                           runtime::as_bytes(annotations)));
}

}  // namespace ringtail::broker
