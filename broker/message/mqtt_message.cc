#include "broker/message/mqtt_message.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/amqp10_values.h"
#include "broker/message/container.h"
#include "broker/runtime/text/parse_number.h"

namespace ringtail::broker {

using mqtt::PropertyId;

namespace {

constexpr std::string_view kReplyToTopic = "x-reply-to-topic";
constexpr std::string_view kLongCorrelationId = "x-correlation-id";
constexpr std::string_view kTopicHeader = "x-mqtt-topic";
constexpr std::uint8_t kRetainedFlag = 4;

queue::MessageRef with_payload(std::span<const std::uint8_t> route, std::string_view head,
                               const mqtt::ApplicationMessage& given,
                               std::string_view annotations) {
  queue::MessageRef message(queue::Message::create(route, runtime::as_bytes(head),
                                                   given.payload.size(), traits_of_mqtt(given),
                                                   runtime::as_bytes(annotations)));
  message->append_body(runtime::as_bytes(given.payload));
  return message;
}

mqtt::ApplicationMessage read_mqtt_head(mqtt::Reader& in) {
  mqtt::ApplicationMessage given;
  const std::uint8_t flags = in.u8();
  given.qos = flags & 3;
  given.retain = (flags & kRetainedFlag) != 0;
  given.topic = in.binary();
  given.properties = in.rest();
  return given;
}

// None for tables, arrays and binary data.
std::optional<std::string> user_property_of(const amqp::FieldValue& value) {
  if (const auto text = value.as_text()) {
    return mqtt::is_mqtt_text(*text) ? std::optional(std::string(*text)) : std::nullopt;
  }
  if (const auto number = value.as_int()) return std::to_string(*number);
  if (const auto real = value.as_double()) return fmt::format("{:.20e}", *real);
  if (const auto flag = value.as_bool()) return *flag ? "true" : "false";
  if (const auto* time = std::get_if<amqp::Timestamp>(&value.variant()))
    return std::to_string(time->seconds);
  return value.type() == amqp::FieldType::kVoid ? std::optional(std::string()) : std::nullopt;
}

void append_user_properties(std::string& out, const amqp::FieldTable& headers) {
  for (const auto& [name, value] : headers.entries()) {
    const std::optional<std::string> text = user_property_of(value);
    if (text && mqtt::is_mqtt_text(name)) mqtt::append_user_property(out, name, *text);
  }
}

std::optional<std::string> take_text_header(amqp::FieldTable& headers, std::string_view name) {
  const amqp::FieldValue* const value = headers.find(name);
  if (value == nullptr) return std::nullopt;
  const auto* const binary = std::get_if<amqp::Binary>(&value->variant());
  if (binary == nullptr && !value->as_text()) return std::nullopt;
  std::string text = binary != nullptr ? binary->bytes : std::string(*value->as_text());
  headers.erase(name);
  return text.size() <= mqtt::kStringMax ? std::optional(std::move(text)) : std::nullopt;
}

void append_converted(std::string& out, const queue::Message& message, std::string_view exchange) {
  auto basic = amqp::BasicProperties::decode(BasicView(message).properties())
                   .value_or(amqp::BasicProperties());
  amqp::FieldTable headers = basic.headers.value_or(amqp::FieldTable());
  if (!carried_topic(message).empty()) headers.erase(kTopicHeader);
  std::optional<std::string> reply_key = take_text_header(headers, kReplyToTopic);
  if (message.format() == queue::Format::kAmqp10) {
    if (basic.type == kEncodedBodyType) basic.content_type = "message/vnd.rabbitmq.amqp";
    const std::optional<NodeAddress> reply = parse_address(basic.reply_to.value_or(""));
    if (reply && !reply->is_queue && reply->name == exchange) reply_key = reply->key;
  }
  if (basic.content_type && mqtt::is_mqtt_text(*basic.content_type)) {
    mqtt::append_property(out, PropertyId::kContentType, *basic.content_type);
  }
  if (reply_key) mqtt::append_property(out, PropertyId::kResponseTopic, mqtt::topic_of(*reply_key));
  if (!basic.correlation_id) basic.correlation_id = take_text_header(headers, kLongCorrelationId);
  if (basic.correlation_id)
    mqtt::append_property(out, PropertyId::kCorrelationData, *basic.correlation_id);
  if (std::uint64_t ttl_ms = 0;
      basic.expiration && runtime::parse_number(*basic.expiration, ttl_ms)) {
    const auto seconds =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(ttl_ms / 1000, UINT32_MAX));
    mqtt::append_property(out, PropertyId::kMessageExpiry, seconds);
  }
  append_user_properties(out, headers);
}

// A quorum queue also sets the trait of a transient message.
bool was_published_persistent(const queue::Message& message) {
  return message.traits().persistent &&
         amqp::PropertiesView(BasicView(message).properties()).delivery_mode() == 2;
}

}  // namespace

queue::Message::Traits traits_of_mqtt(const mqtt::ApplicationMessage& given) {
  queue::Message::Traits traits{.persistent = given.qos > 0 || given.retain,
                                .format = queue::Format::kMqtt};
  if (const auto seconds = mqtt::number_property(given.properties, PropertyId::kMessageExpiry)) {
    traits.expiration_ms = std::uint64_t{*seconds} * 1000;
  }
  return traits;
}

queue::MessageRef make_mqtt_message(std::string_view exchange,
                                    const mqtt::ApplicationMessage& given,
                                    std::string_view annotations) {
  // The route and the head share one buffer, which is reused.
  thread_local std::string buffer;
  const std::string_view key = amqp::utf8_prefix(given.topic, runtime::kShortStringMax);
  buffer.assign(1, static_cast<char>(exchange.size())).append(exchange);
  buffer.append(1, static_cast<char>(key.size())).append(key);
  std::replace(buffer.end() - static_cast<std::ptrdiff_t>(key.size()), buffer.end(), '/', '.');
  const std::size_t route_size = buffer.size();
  buffer += static_cast<char>(given.qos | (given.retain ? kRetainedFlag : 0));
  mqtt::append_binary(buffer, given.topic);
  buffer += given.properties;
  const std::string_view all = buffer;
  return with_payload(runtime::as_bytes(all.substr(0, route_size)), all.substr(route_size), given,
                      annotations);
}

queue::MessageRef checked_mqtt(std::span<const std::uint8_t> route, std::string_view head,
                               std::string_view body) {
  mqtt::Reader in(head);
  mqtt::ApplicationMessage given = read_mqtt_head(in);
  given.payload = body;
  const bool bad_properties =
      mqtt::check_properties(given.properties, mqtt::PropertyPlace::kPublish) &&
      mqtt::check_properties(given.properties, mqtt::PropertyPlace::kWill);
  const bool valid = !in.fault() && given.qos <= 2 && mqtt::is_mqtt_text(given.topic) &&
                     mqtt::is_topic_name(given.topic) && !bad_properties;
  return valid ? with_payload(route, head, given, {}) : queue::MessageRef();
}

queue::MessageRef without_expiration(const queue::Message& message) {
  queue::Message::Traits traits = message.traits();
  traits.expiration_ms = queue::kNoExpiration;
  return queue::MessageRef(queue::Message::create_around(
      message, message.route(), message.properties(), traits, message.blind_keys()));
}

queue::MessageRef with_remaining_expiry(const queue::Message& message,
                                        const Annotations& annotations, std::uint64_t now_ms) {
  queue::Message::Traits traits = traits_of_mqtt(read_mqtt(message));
  if (const std::uint64_t end_ms = annotations.expires_at_ms; end_ms != 0)
    traits.expiration_ms = end_ms - std::min(end_ms, now_ms);
  return annotated(message, annotations, traits);
}

mqtt::ApplicationMessage read_mqtt(const queue::Message& message) {
  mqtt::Reader in(runtime::as_text(message.properties()));
  return read_mqtt_head(in);
}

amqp::BasicProperties basic_of_mqtt(const queue::Message& message) {
  const mqtt::ApplicationMessage given = read_mqtt(message);
  amqp::BasicProperties basic;
  basic.delivery_mode = given.qos == 0 ? 1 : 2;
  std::vector<amqp::FieldEntry> headers;
  if (given.topic.find('.') != std::string_view::npos ||
      given.topic.size() > runtime::kShortStringMax) {
    headers.push_back({std::string(kTopicHeader), given.topic});
  }
  mqtt::PropertyWalk walk(given.properties);
  for (mqtt::Property property; walk.next(property);) {
    const std::string_view text = property.text;
    const bool is_short = text.size() <= runtime::kShortStringMax;
    if (property.id == PropertyId::kContentType && is_short && is_ascii(text)) {
      basic.content_type = text;
    } else if (property.id == PropertyId::kMessageExpiry) {
      basic.expiration = std::to_string(std::uint64_t{property.number} * 1000);
    } else if (property.id == PropertyId::kResponseTopic) {
      headers.insert(headers.begin(), {std::string(kReplyToTopic), mqtt::routing_key_of(text)});
    } else if (property.id == PropertyId::kCorrelationData && is_short &&
               mqtt::is_mqtt_text(text)) {
      basic.correlation_id = text;
    } else if (property.id == PropertyId::kCorrelationData) {
      headers.insert(headers.begin(), {std::string(kLongCorrelationId), text});
    } else if (property.id == PropertyId::kUserProperty &&
               property.name.size() <= runtime::kShortStringMax) {
      headers.push_back({std::string(property.name), text});
    }
  }
  std::stable_sort(headers.begin(), headers.end(),
                   [](const auto& a, const auto& b) { return a.name < b.name; });
  const auto same_name = [](const auto& a, const auto& b) { return a.name == b.name; };
  headers.erase(std::unique(headers.begin(), headers.end(), same_name), headers.end());
  if (!headers.empty()) basic.headers.emplace().entries() = std::move(headers);
  return basic;
}

std::string_view carried_topic(const queue::Message& message) {
  if (message.format() != queue::Format::kAmqp091) return {};
  const auto headers = amqp::PropertiesView(message.properties()).headers();
  const auto value = headers ? amqp::find_in_table(*headers, kTopicHeader) : std::nullopt;
  const std::string_view topic = value ? value->as_text().value_or("") : "";
  const bool valid = mqtt::is_topic_name(topic) && topic.size() <= mqtt::kStringMax &&
                     mqtt::is_mqtt_text(topic) &&
                     mqtt::is_routing_key_of(message.routing_key(), topic);
  return valid ? topic : std::string_view();
}

void add_topic_keys(const queue::Message& message, amqp::FieldTable& headers) {
  const std::string_view topic = carried_topic(message);
  if (topic.empty()) return;
  amqp::FieldArray keys;
  if (topic.size() > runtime::kShortStringMax)
    keys.items().emplace_back(mqtt::routing_key_of(topic));
  if (topic.find('.') != std::string_view::npos)
    keys.items().emplace_back(mqtt::level_key_of(topic));
  headers.set("BCC", std::move(keys));
}

MqttView::MqttView(const queue::MessageRef& message, std::string_view exchange)
    : message_(*message), exchange_(exchange) {
  if (message_.format() == queue::Format::kMqtt) {
    given_ = read_mqtt(message_);
    if (!message_.blind_keys().empty()) annotations_ = Annotations::of(message_);
    // Dead-lettering or a shovel may have given it another routing key.
    if (mqtt::is_routing_key_of(message_.routing_key(), given_.topic)) return;
  } else {
    given_.qos = was_published_persistent(message_) ? 1 : 0;
    if (message_.format() == queue::Format::kAmqp10) joined_ = joined_data(message_);
    given_.topic = carried_topic(message_);
    if (!given_.topic.empty()) return;
  }
  converted_topic_ = mqtt::topic_of(message_.routing_key());
  given_.topic = converted_topic_;
}

void MqttView::append_properties(std::string& out, std::uint64_t now_ms) const {
  if (message_.format() != queue::Format::kMqtt) return append_converted(out, message_, exchange_);
  mqtt::PropertyWalk walk(given_.properties);
  for (mqtt::Property property; walk.next(property);) {
    if (property.id == PropertyId::kTopicAlias || property.id == PropertyId::kWillDelay) continue;
    if (property.id != PropertyId::kMessageExpiry) {
      out += property.encoded;
    } else if (!annotations_.expiry_removed) {
      const std::uint64_t left_ms =
          annotations_.expires_at_ms - std::min(annotations_.expires_at_ms, now_ms);
      const std::uint64_t seconds =
          std::min<std::uint64_t>((left_ms + 999) / 1000, property.number);
      mqtt::append_property(out, property.id, static_cast<std::uint32_t>(seconds));
    }
  }
  append_user_properties(out, annotations_.headers);
}

}  // namespace ringtail::broker
