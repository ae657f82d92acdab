#include "broker/message/consumer_annotations.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string_view>

#include "broker/codec/amqp10/definitions.h"
#include "broker/codec/amqp10/encoder.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/amqp10_values.h"
#include "broker/message/annotations.h"
#include "broker/message/container.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kDeliveryTimeAnnotation = "x-opt-delivery-time";

// None: the value is neither a timestamp nor an integer.
std::optional<std::uint64_t> delivery_time_of(const amqp10::Value& value) {
  using amqp10::Type;
  if (value.is_unsigned()) return std::max<std::uint64_t>(value.as_unsigned(), 1);
  const bool is_signed = value.type >= Type::kByte && value.type <= Type::kLong;
  if (!is_signed && value.type != Type::kTimestamp) return std::nullopt;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(value.as_signed(), 1));
}

// The broker sets these on delivery, or routes dead letters by them.
bool is_brokers_annotation(std::string_view key) {
  constexpr std::array<std::string_view, 7> kKeys = {
      "x-basic-type", "x-cc",         "x-death",      "x-delivery-count",
      "x-exchange",   "x-opt-deaths", "x-routing-key"};
  return std::ranges::find(kKeys, key) != kKeys.end();
}

std::set<std::string_view> keys_of(const amqp10::Value& map) {
  std::set<std::string_view> keys;
  amqp10::Items items(map);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) keys.insert(key.data);
  return keys;
}

void append_merged(std::string& out, const amqp10::Value& earlier, const amqp10::Value& added) {
  const std::set<std::string_view> replaced = keys_of(added);
  amqp10::MapEncoder map(out);
  amqp10::Value key;
  amqp10::Value value;
  for (amqp10::Items items(earlier); items.next(key) && items.next(value);) {
    if (!key.is_text() || !replaced.contains(key.data)) map.key(key).put(value);
  }
  for (amqp10::Items items(added); items.next(key) && items.next(value);) map.key(key).put(value);
  map.end();
}

// Only the section of message annotations changes, so the values keep their types.
queue::MessageRef with_annotations_section(const queue::Message& message,
                                           const amqp10::Value& added) {
  const amqp10::Sections sections = read_amqp10(message);
  std::string head(1, static_cast<char>(sections.body_kind));
  head.append(sections.header.encoded).append(sections.delivery_annotations.encoded);
  amqp10::Encoder(head).descriptor(amqp10::kMessageAnnotations);
  append_merged(head, sections.message_annotations, added);
  head += sections.from_properties;
  // The broker's edits of the same keys would hide them.
  Annotations edits = Annotations::of(message);
  for (const std::string_view key : keys_of(added)) {
    edits.headers.erase(key);
    std::erase(edits.removed_headers, key);
  }
  return queue::MessageRef(queue::Message::create_around(message, message.route(),
                                                         runtime::as_bytes(head), message.traits(),
                                                         runtime::as_bytes(edits.encode())));
}

queue::MessageRef with_annotation_headers(const queue::Message& message,
                                          const amqp10::Value& added) {
  const BasicView view(message);
  auto properties =
      amqp::BasicProperties::decode(view.properties()).value_or(amqp::BasicProperties());
  if (!properties.headers) properties.headers.emplace();
  const amqp::FieldTable headers = table_of_map(added);
  for (const auto& [name, value] : headers.entries()) properties.headers->set(name, value);
  return with_basic_properties(message, message.route(), runtime::as_bytes(properties.encode()),
                               message.traits(), view.blind_keys());
}

class Amqp10Annotator final : public queue::MessageAnnotator {
 public:
  std::string merge(std::string_view earlier, std::string_view added) const override {
    std::string merged;
    append_merged(merged, amqp10::value_of(earlier), amqp10::value_of(added));
    return merged;
  }
  queue::MessageRef apply(const queue::Message& message,
                          std::string_view annotations) const override {
    const amqp10::Value map = amqp10::value_of(annotations);
    return message.format() == queue::Format::kAmqp10 ? with_annotations_section(message, map)
                                                      : with_annotation_headers(message, map);
  }
};

}  // namespace

runtime::Result<std::string> read_consumer_annotations(const amqp10::Value& field) {
  if (field.is_null()) return std::string();
  if (field.type != amqp10::Type::kMap || !amqp10::is_valid(field)) {
    return runtime::Status(runtime::Code::kInvalid, "message-annotations is not a well-formed map");
  }
  std::string encoded;
  amqp10::MapEncoder map(encoded);
  std::set<std::string_view> seen;
  amqp10::Items items(field);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    if (!key.is_text())
      return runtime::Status(runtime::Code::kInvalid, "an annotation's key must be a symbol");
    const std::string_view name = key.data;
    if (!name.starts_with("x-") || !is_ascii(name) || name.size() > runtime::kShortStringMax ||
        !seen.insert(name).second) {
      return runtime::Status(
          runtime::Code::kInvalid,
          fmt::format("an annotation's key must be unique, begin with 'x-' and have at most {} "
                      "ASCII characters, unlike '{}'",
                      runtime::kShortStringMax, name.substr(0, runtime::kShortStringMax)));
    }
    if (name == kDeliveryTimeAnnotation && !value.is_null() && !delivery_time_of(value)) {
      return runtime::Status(
          runtime::Code::kInvalid,
          fmt::format("the annotation {} must be a timestamp or an integer", name));
    }
    if (!is_brokers_annotation(name)) map.key(amqp10::Symbol{name}).put(value);
  }
  if (map.empty()) return std::string();
  map.end();
  return encoded;
}

const queue::MessageAnnotator& consumer_annotator() {
  static const Amqp10Annotator annotator;
  return annotator;
}

std::uint64_t delivery_time_in(std::string_view annotations) {
  const amqp10::Value map = amqp10::value_of(annotations);
  return delivery_time_of(amqp10::find_in_map(map, kDeliveryTimeAnnotation)).value_or(0);
}

}  // namespace ringtail::broker
