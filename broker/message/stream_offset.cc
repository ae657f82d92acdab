#include "broker/message/stream_offset.h"

#include <array>
#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/annotations.h"

namespace ringtail::broker {

namespace {

// A table entry: the name as a short string, the type and a 64-bit value.
using OffsetEntry = std::array<std::uint8_t, 1 + kStreamOffsetHeader.size() + 1 + 8>;

OffsetEntry offset_entry(std::uint64_t offset) {
  OffsetEntry entry{};
  std::uint8_t* const type = amqp::store_short_string(entry.data(), kStreamOffsetHeader);
  amqp::store_u64(amqp::store_u8(type, static_cast<std::uint8_t>(amqp::FieldType::kLong)), offset);
  return entry;
}

// Where the table of headers begins, with its length, or would begin.
std::size_t headers_position(std::span<const std::uint8_t> properties) {
  const amqp::PropertiesView view(properties);
  std::optional<std::string_view> previous = view.content_encoding();
  if (!previous) previous = view.content_type();
  if (previous) {
    return static_cast<std::size_t>(previous->end() - runtime::as_text(properties).begin());
  }
  std::size_t at = 2;
  while ((properties[at - 1] & 1) != 0 && at + 2 <= properties.size()) at += 2;  // more flag words
  return at;
}

// Copies the encoded properties around the new entry, without decoding them.
void splice_offset(std::span<const std::uint8_t> properties, std::uint64_t offset,
                   std::string& out) {
  constexpr std::size_t kLengthSize = 4;
  if (properties.size() < 2) properties = amqp::kNoProperties;
  const std::size_t position = headers_position(properties);
  const auto headers = amqp::PropertiesView(properties).headers();
  out.assign(runtime::as_text(properties.first(position))).append(kLengthSize, '\0');
  out[0] = static_cast<char>(out[0] | static_cast<std::uint16_t>(amqp::Property::kHeaders) >> 8);
  if (headers && amqp::find_in_table(*headers, kStreamOffsetHeader)) [[unlikely]] {
    amqp::FieldTable table = amqp::FieldTable::decode(*headers).value_or(amqp::FieldTable());
    table.erase(kStreamOffsetHeader);
    out += table.encode();
  } else if (headers) {
    out += runtime::as_text(*headers);
  }
  out += runtime::as_text(offset_entry(offset));
  amqp::store_u32(reinterpret_cast<std::uint8_t*>(out.data()) + position,
                  static_cast<std::uint32_t>(out.size() - position - kLengthSize));
  out += runtime::as_text(
      properties.subspan(headers ? position + kLengthSize + headers->size() : position));
}

}  // namespace

queue::MessageRef with_stream_offset(const queue::Message& message, std::uint64_t offset) {
  thread_local std::string buffer;
  std::span<const std::uint8_t> properties = message.properties();
  std::span<const std::uint8_t> blind_keys = message.blind_keys();
  if (message.format() == queue::Format::kAmqp091) {
    splice_offset(properties, offset, buffer);
    properties = runtime::as_bytes(buffer);
  } else if (blind_keys.empty()) {
    Annotations::encode_headers(offset_entry(offset), buffer);
    blind_keys = runtime::as_bytes(buffer);
  } else {
    Annotations annotations = Annotations::of(message);
    annotations.headers.set(kStreamOffsetHeader, static_cast<std::int64_t>(offset));
    return annotated(message, annotations, message.traits());
  }
  return queue::MessageRef(queue::Message::create_around(message, message.route(), properties,
                                                         message.traits(), blind_keys));
}

bool has_stream_offset(std::span<const std::uint8_t> properties) {
  const auto headers = amqp::PropertiesView(properties).headers();
  return headers && amqp::find_in_table(*headers, kStreamOffsetHeader);
}

}  // namespace ringtail::broker
