#include "broker/message/amqp10_delivery.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/amqp10_values.h"
#include "broker/message/annotations.h"
#include "broker/message/container.h"
#include "broker/message/interceptors.h"
#include "broker/message/mqtt_message.h"
#include "broker/runtime/text/parse_number.h"

namespace ringtail::broker {

using amqp10::Encoder;
using amqp10::MapEncoder;
using amqp10::Symbol;

namespace {

void append_header_section(std::string& out, const queue::Delivery& delivery, bool durable,
                           std::uint32_t earlier_count) {
  const queue::Message::Traits& traits = delivery.message->traits();
  amqp10::Header header{.durable = durable, .first_acquirer = !delivery.redelivered};
  if (traits.has_priority) header.priority = traits.priority;
  if (traits.expiration_ms != queue::kNoExpiration) {
    header.ttl =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(traits.expiration_ms, UINT32_MAX));
  }
  const std::uint32_t failures = earlier_count + delivery.delivery_count - delivery.released_count;
  if (failures != 0) header.delivery_count = failures;
  amqp10::encode(header, out);
}

// One table of x-death as an entry of x-opt-deaths.
std::string encoded_death(const amqp::FieldTable& death) {
  std::string out;
  MapEncoder map(out);
  for (const auto& [name, value] : death.entries()) {
    const std::string_view text = value.as_text().value_or("");
    if (std::uint32_t ttl = 0; name == "original-expiration" && runtime::parse_number(text, ttl)) {
      map.key(Symbol{"ttl"}).put(ttl);
    } else if (name == "reason") {
      map.key(Symbol{name}).put(Symbol{text});
    } else if (name == "count") {
      map.key(Symbol{name}).put(static_cast<std::uint64_t>(value.as_int().value_or(1)));
    } else if (name == "time") {
      put_field(map.key(Symbol{"first-time"}), value);
      put_field(map.key(Symbol{"last-time"}), value);
    } else if (name == "routing-keys" && value.as_array() != nullptr) {
      std::vector<std::string_view> keys;
      for (const amqp::FieldValue& key : value.as_array()->items()) {
        const std::string_view given = key.as_text().value_or("");
        keys.push_back(amqp::valid_utf8(given) ? given : "");
      }
      map.key(Symbol{name}).texts(amqp10::Type::kString, keys);
    } else {
      put_field(map.key(Symbol{name}), value);
    }
  }
  map.end();
  return out;
}

bool is_route_annotation(std::string_view name) {
  return name == "x-exchange" || name == "x-routing-key";
}

void put_header_annotations(MapEncoder& map, const amqp::FieldTable& headers) {
  for (const auto& [name, value] : headers.entries()) {
    if (name == "x-death" && value.as_array() != nullptr) {
      std::vector<std::string> deaths;
      for (const amqp::FieldValue& death : value.as_array()->items()) {
        if (death.as_table() != nullptr) deaths.push_back(encoded_death(*death.as_table()));
      }
      map.key(Symbol{"x-opt-deaths"}).maps(deaths);
    } else if (name == kTimestampHeader && value.as_int()) {
      map.key(Symbol{kReceivedTimeAnnotation}).put(amqp10::Timestamp{*value.as_int()});
    } else if (name == kReceivedTimeAnnotation && headers.find(kTimestampHeader) != nullptr) {
      continue;
    } else if (name == "CC" ||
               (name.starts_with("x-") && is_ascii(name) && !is_route_annotation(name))) {
      put_field(map.key(Symbol{name == "CC" ? "x-cc" : std::string_view(name)}), value);
    }
  }
}

// `given` are the publisher's, which `headers` override. Sets the delivery count in `headers`.
void append_message_annotations(std::string& out, const queue::Delivery& delivery,
                                const amqp10::Value& given, amqp::FieldTable& headers) {
  const queue::Message& message = *delivery.message;
  if (delivery.delivery_count != 0)
    headers.set("x-delivery-count", std::int64_t{delivery.delivery_count});
  Encoder(out).descriptor(amqp10::kMessageAnnotations);
  MapEncoder map(out);
  amqp10::Items items(given);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    const std::string_view header =
        key.data == "x-opt-deaths" ? "x-death"
        : key.data == kReceivedTimeAnnotation && headers.find(kTimestampHeader) != nullptr
            ? kTimestampHeader
            : key.data;
    if (!is_route_annotation(key.data) && headers.find(header) == nullptr) map.key(key).put(value);
  }
  put_header_annotations(map, headers);
  map.key(Symbol{"x-exchange"}).put(message.exchange());
  map.key(Symbol{"x-routing-key"}).put(message.routing_key());
  map.end();
}

std::string encoded_id(const std::optional<std::string>& id, bool binary) {
  std::string out;
  if (!id) return out;
  if (const std::optional<std::string> uuid = uuid_of_urn(*id)) {
    Encoder(out).uuid(*uuid);
  } else if (binary || !amqp::valid_utf8(*id)) {
    Encoder(out).put(amqp10::Binary{*id});
  } else {
    Encoder(out).put(std::string_view(*id));
  }
  return out;
}

void append_properties_section(std::string& out, const amqp::BasicProperties& basic,
                               bool binary_id) {
  const std::string message_id = encoded_id(basic.message_id, false);
  const std::string correlation_id = encoded_id(basic.correlation_id, binary_id);
  std::string reply_to;
  if (basic.reply_to) Encoder(reply_to).put(std::string_view(*basic.reply_to));
  amqp10::Properties properties{.message_id = amqp10::value_of(message_id),
                                .reply_to = amqp10::value_of(reply_to),
                                .correlation_id = amqp10::value_of(correlation_id)};
  if (basic.user_id) properties.user_id = amqp10::Binary{*basic.user_id};
  if (basic.content_type) properties.content_type = Symbol{*basic.content_type};
  if (basic.content_encoding) properties.content_encoding = Symbol{*basic.content_encoding};
  if (basic.timestamp)
    properties.creation_time =
        amqp10::Timestamp{static_cast<std::int64_t>(*basic.timestamp * 1000)};
  if (basic.app_id && amqp::valid_utf8(*basic.app_id)) properties.group_id = *basic.app_id;
  const std::size_t before = out.size();
  amqp10::encode(properties, out);
  if (amqp10::Items(amqp10::value_of(std::string_view(out).substr(before))).left() == 0)
    out.resize(before);
}

void append_application_properties(std::string& out, const amqp::FieldTable& headers) {
  const std::size_t before = out.size();
  Encoder(out).descriptor(amqp10::kApplicationProperties);
  MapEncoder map(out);
  for (const auto& [name, value] : headers.entries()) {
    const bool simple = value.as_array() == nullptr && value.as_table() == nullptr;
    if (simple && !name.starts_with("x-") && amqp::valid_utf8(name))
      put_field(map.key(std::string_view(name)), value);
  }
  map.empty() ? out.resize(before) : map.end();
}

// Two MQTT properties are headers in AMQP 0-9-1, but properties here.
void restore_mqtt_properties(const queue::Message& message, std::string_view exchange,
                             amqp::BasicProperties& basic) {
  const std::string_view given = read_mqtt(message).properties;
  if (const auto topic = mqtt::find_property(given, mqtt::PropertyId::kResponseTopic)) {
    basic.reply_to =
        address_text({false, std::string(exchange), mqtt::routing_key_of(topic->text)});
    basic.headers->erase("x-reply-to-topic");
  }
  if (const auto data = mqtt::find_property(given, mqtt::PropertyId::kCorrelationData)) {
    basic.correlation_id = data->text;
    basic.headers->erase("x-correlation-id");
  }
}

// Any publisher can set the type, so the body is checked.
bool has_encoded_body(const queue::Message& message, const amqp::BasicProperties& basic) {
  if (basic.type != kEncodedBodyType) return false;
  const std::string body = message.copy_body();
  amqp10::Sections sections;
  return amqp10::read_message(body, sections) == nullptr &&
         amqp10::value_of(body).descriptor >= amqp10::kData;
}

// They always have a table of headers.
amqp::BasicProperties properties_to_convert(const queue::Message& message,
                                            std::string_view mqtt_exchange) {
  auto basic = amqp::BasicProperties::decode(BasicView(message).properties())
                   .value_or(amqp::BasicProperties());
  if (!basic.headers) basic.headers.emplace();
  if (basic.type) basic.headers->set("x-basic-type", *basic.type);
  if (basic.reply_to) basic.reply_to = address_text({true, *basic.reply_to});
  if (message.format() == queue::Format::kMqtt)
    restore_mqtt_properties(message, mqtt_exchange, basic);
  return basic;
}

void append_converted_head(std::string& out, const queue::Delivery& delivery,
                           std::string_view mqtt_exchange) {
  const queue::Message& message = *delivery.message;
  amqp::BasicProperties basic = properties_to_convert(message, mqtt_exchange);
  append_header_section(out, delivery, basic.delivery_mode == 2, 0);
  append_message_annotations(out, delivery, {}, *basic.headers);
  append_properties_section(out, basic, message.format() == queue::Format::kMqtt);
  append_application_properties(out, *basic.headers);
  if (!has_encoded_body(message, basic))
    Encoder(out).descriptor(amqp10::kData).binary_prefix(message.body_size());
}

}  // namespace

void append_converted_properties(std::string& out, const queue::Message& message,
                                 std::string_view mqtt_exchange) {
  const amqp::BasicProperties basic = properties_to_convert(message, mqtt_exchange);
  append_properties_section(out, basic, message.format() == queue::Format::kMqtt);
  append_application_properties(out, *basic.headers);
}

void append_amqp10_head(std::string& out, const queue::Delivery& delivery,
                        std::string_view mqtt_exchange) {
  const queue::Message& message = *delivery.message;
  if (message.format() != queue::Format::kAmqp10)
    return append_converted_head(out, delivery, mqtt_exchange);
  const amqp10::Sections sections = read_amqp10(message);
  amqp10::Header given;
  amqp10::decode(sections.header, given);
  append_header_section(out, delivery, given.durable.value_or(false),
                        given.delivery_count.value_or(0));
  Annotations annotations = Annotations::of(message);
  append_message_annotations(out, delivery, sections.message_annotations, annotations.headers);
  out += sections.from_properties;
}

}  // namespace ringtail::broker
