#include "broker/message/amqp10_message.h"

#include <optional>
#include <utility>

#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"
#include "broker/message/amqp10_values.h"

namespace ringtail::broker {

using amqp10::Sections;

namespace {

std::optional<std::string> short_text(std::optional<std::string_view> text) {
  const bool fits = text && text->size() <= runtime::kShortStringMax && amqp::valid_utf8(*text);
  return fits ? std::optional(std::string(*text)) : std::nullopt;
}

// An id that is no short string goes into the header `name`.
std::optional<std::string> basic_id(const amqp10::Value& id, std::string_view name,
                                    amqp::FieldTable& headers) {
  if (id.type == amqp10::Type::kUuid) return urn_of_uuid(id.data);
  if (id.is_unsigned()) return std::to_string(id.as_unsigned());
  if (id.is_text() && id.data.size() <= runtime::kShortStringMax) return std::string(id.data);
  if (id.is_text()) headers.set(name, id.data);
  if (id.type == amqp10::Type::kBinary) headers.set(name, amqp::Binary{std::string(id.data)});
  return std::nullopt;
}

void take_message_annotations(const amqp10::Value& map, amqp::BasicProperties& basic,
                              amqp::FieldTable& headers) {
  amqp::FieldTable annotations = table_of_map(map);
  for (auto& [name, value] : annotations.entries()) {
    if (name == "x-basic-type" && !basic.type) basic.type = short_text(value.as_text());
    const bool reserved = name.starts_with("x-basic-") || name == "x-exchange" ||
                          name == "x-routing-key" || name == "x-death";
    if (reserved || !name.starts_with("x-")) continue;
    headers.entries().push_back({name == "x-cc" ? "CC" : name, std::move(value)});
  }
}

void take_amqp10_properties(const amqp10::Value& section, amqp::BasicProperties& basic,
                            amqp::FieldTable& headers) {
  amqp10::Properties given;
  amqp10::decode(section, given);
  basic.message_id = basic_id(given.message_id, "x-message-id", headers);
  basic.correlation_id = basic_id(given.correlation_id, "x-correlation-id", headers);
  if (given.user_id) basic.user_id = short_text(given.user_id->bytes);
  if (given.content_type) basic.content_type = short_text(given.content_type->text);
  if (given.content_encoding) basic.content_encoding = short_text(given.content_encoding->text);
  if (given.creation_time)
    basic.timestamp = static_cast<std::uint64_t>(given.creation_time->ms / 1000);
  basic.app_id = short_text(given.group_id);
  if (!given.reply_to.is_text()) return;
  const std::optional<NodeAddress> address = parse_address(given.reply_to.data);
  basic.reply_to = short_text(address && address->is_queue ? std::string_view(address->name)
                                                           : given.reply_to.data);
}

}  // namespace

queue::MessageRef make_amqp10_message(std::span<const std::uint8_t> route, std::string_view bytes,
                                      const Sections& sections) {
  amqp10::Header header;
  amqp10::decode(sections.header, header);
  queue::Message::Traits traits{header.durable.value_or(false), header.priority.value_or(0),
                                header.priority.has_value(), queue::Format::kAmqp10};
  if (header.ttl) traits.expiration_ms = *header.ttl;
  thread_local std::string head;
  head.assign(1, static_cast<char>(sections.body_kind))
      .append(bytes.substr(0, bytes.size() - sections.body.size()));
  queue::MessageRef message(
      queue::Message::create(route, runtime::as_bytes(head), sections.body.size(), traits));
  message->append_body(runtime::as_bytes(sections.body));
  return message;
}

queue::MessageRef checked_amqp10(std::span<const std::uint8_t> route, std::string_view head,
                                 std::string_view body) {
  if (head.empty()) return {};
  const std::string bytes = std::string(head.substr(1)).append(body);
  Sections sections;
  return amqp10::read_message(bytes, sections) == nullptr
             ? make_amqp10_message(route, bytes, sections)
             : queue::MessageRef();
}

Sections read_amqp10(const queue::Message& message) {
  const std::string_view head = runtime::as_text(message.properties());
  Sections sections;
  if (head.empty()) return sections;
  amqp10::read_head(head.substr(1), sections);
  sections.body_kind = static_cast<Sections::Body>(head.front());
  return sections;
}

amqp::BasicProperties basic_of_amqp10(const queue::Message& message) {
  const Sections sections = read_amqp10(message);
  amqp::BasicProperties basic;
  amqp10::Header header;
  amqp10::decode(sections.header, header);
  if (header.durable) basic.delivery_mode = *header.durable ? 2 : 1;
  basic.priority = header.priority;
  if (header.ttl) basic.expiration = std::to_string(*header.ttl);
  if (sections.body_kind == Sections::Body::kEncoded) basic.type = kEncodedBodyType;
  amqp::FieldTable headers = table_of_map(sections.application_properties);
  take_message_annotations(sections.message_annotations, basic, headers);
  take_amqp10_properties(sections.properties, basic, headers);
  if (!headers.empty()) basic.headers = std::move(headers);
  return basic;
}

std::optional<std::string_view> claimed_user(const queue::Message& message) {
  amqp10::Items fields(read_amqp10(message).properties);
  amqp10::Value message_id;
  amqp10::Value field;
  const bool given = fields.next(message_id) && fields.next(field) && !field.is_null();
  return given ? std::optional(field.data) : std::nullopt;
}

std::vector<std::string> carbon_copies(const queue::Message& message) {
  std::vector<std::string> keys;
  amqp10::Items items(amqp10::find_in_map(read_amqp10(message).message_annotations, "x-cc"));
  for (amqp10::Value item; items.next(item);) {
    if (item.is_text()) keys.emplace_back(item.data);
  }
  return keys;
}

queue::MessageRef joined_data(const queue::Message& message) {
  if (read_amqp10(message).body_kind != Sections::Body::kMoreData) return {};
  const std::string body = message.copy_body();
  std::string data;
  amqp10::Value section;
  for (std::string_view rest = body;
       amqp10::read_value(rest, section) && section.descriptor == amqp10::kData;) {
    data += section.data;
  }
  queue::MessageRef joined(queue::Message::create({}, {}, data.size(), {}));
  joined->append_body(runtime::as_bytes(data));
  return joined;
}

}  // namespace ringtail::broker
