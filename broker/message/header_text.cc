#include "broker/message/header_text.h"

#include <fmt/format.h>

#include <cmath>
#include <iterator>
#include <optional>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp091/wire.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/amqp10_values.h"
#include "broker/message/mqtt_message.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kMessageIdName = "message-id";
constexpr std::string_view kGroupIdName = "group-id";
// Positions in the properties section of AMQP 1.0.
constexpr int kMessageIdField = 0;
constexpr int kGroupIdField = 10;

template <typename Number>
std::string_view number_as_key(Number number, std::string& buffer) {
  buffer.clear();
  fmt::format_to(std::back_inserter(buffer), "{}", number);
  return buffer;
}

std::string_view field_as_key(const amqp::ValueView& value, std::string& buffer) {
  using amqp::FieldType;
  if (value.type == FieldType::kLongString || value.type == FieldType::kBinary) {
    return runtime::as_text(value.data);
  }
  if (const auto number = value.as_int()) return number_as_key(*number, buffer);
  if (const auto flag = value.as_bool()) return *flag ? "true" : "false";
  if (const auto real = value.as_double()) return number_as_key(*real, buffer);
  if (const auto seconds = value.as_timestamp()) {
    return number_as_key(static_cast<std::int64_t>(*seconds * 1000), buffer);
  }
  if (value.type != FieldType::kDecimal) return {};
  return number_as_key(amqp::load_u32(value.data.data() + 1) / std::pow(10.0, value.data[0]),
                       buffer);
}

std::string_view amqp10_value_as_key(const amqp10::Value& value, std::string& buffer) {
  using amqp10::Type;
  switch (value.type) {
    case Type::kString:
    case Type::kSymbol:
    case Type::kBinary:
    case Type::kDecimal:
      return value.data;
    case Type::kBoolean:
      return value.as_unsigned() != 0 ? "true" : "false";
    case Type::kUbyte:
    case Type::kUshort:
    case Type::kUint:
    case Type::kUlong:
    case Type::kChar:
      return number_as_key(value.as_unsigned(), buffer);
    case Type::kByte:
    case Type::kShort:
    case Type::kInt:
    case Type::kLong:
    case Type::kTimestamp:
      return number_as_key(value.as_signed(), buffer);
    case Type::kFloat:
    case Type::kDouble:
      return number_as_key(value.as_double(), buffer);
    case Type::kUuid:
      buffer.clear();
      append_urn_of_uuid(buffer, value.data);
      return buffer;
    default:
      return {};
  }
}

std::string_view amqp091_header_text(const queue::Message& message, std::string_view name,
                                     std::string& buffer) {
  const amqp::PropertiesView properties(message.properties());
  if (const auto headers = properties.headers()) {
    if (const auto value = amqp::find_in_table(*headers, name)) return field_as_key(*value, buffer);
  }
  return name == kMessageIdName ? properties.message_id().value_or("") : "";
}

amqp10::Value amqp10_field_at(const amqp10::Value& section, int position) {
  amqp10::Items fields(section);
  amqp10::Value field;
  for (int at = 0; at <= position; ++at) {
    if (!fields.next(field)) return {};
  }
  return field;
}

std::string_view amqp10_header_text(const queue::Message& message, std::string_view name,
                                    std::string& buffer) {
  const amqp10::Sections sections = read_amqp10(message);
  amqp10::Value value = amqp10::find_in_map(sections.application_properties, name);
  if (!value.is_null()) return amqp10_value_as_key(value, buffer);
  if (name.starts_with("x-")) {
    value = amqp10::find_in_map(sections.message_annotations, name);
  } else if (name == kMessageIdName) {
    value = amqp10_field_at(sections.properties, kMessageIdField);
  } else if (name == kGroupIdName) {
    value = amqp10_field_at(sections.properties, kGroupIdField);
  }
  return amqp10_value_as_key(value, buffer);
}

std::string_view mqtt_header_text(const queue::Message& message, std::string_view name) {
  mqtt::PropertyWalk walk(read_mqtt(message).properties);
  for (mqtt::Property property; walk.next(property);) {
    if (property.id == mqtt::PropertyId::kUserProperty && property.name == name) {
      return property.text;
    }
  }
  return {};
}

}  // namespace

std::string_view header_text(const queue::Message& message, std::string_view name,
                             std::string& buffer) {
  if (message.format() == queue::Format::kAmqp091) {
    return amqp091_header_text(message, name, buffer);
  }
  if (message.format() == queue::Format::kStream) return {};
  if (const auto edited = Annotations::edited_header(message, name)) {
    return field_as_key(*edited, buffer);
  }
  return message.format() == queue::Format::kMqtt ? mqtt_header_text(message, name)
                                                  : amqp10_header_text(message, name, buffer);
}

}  // namespace ringtail::broker
