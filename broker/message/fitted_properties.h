// An AMQP 0-9-1 content header cannot be split, but publishers of other protocols are not bound by
// any frame_max, and a stream adds a header.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/stream_offset.h"

namespace ringtail::broker {

// Only a stream's offset is kept.
inline void mark_headers_too_large(amqp::BasicProperties& properties) {
  amqp::FieldTable kept;
  kept.set("x-headers-too-large", true);
  const amqp::FieldValue* const offset =
      properties.headers ? properties.headers->find(kStreamOffsetHeader) : nullptr;
  if (offset != nullptr && offset->as_int()) kept.set(kStreamOffsetHeader, *offset);
  properties.headers = std::move(kept);
}

// Whether the content header fits into a frame. A `frame_max` of 0 is no limit.
inline bool properties_fit(std::span<const std::uint8_t> properties, std::uint32_t frame_max) {
  constexpr std::size_t kOverhead = 8 + amqp::ContentHeader::kFixedSize;  // with the envelope
  return frame_max == 0 || kOverhead + properties.size() <= frame_max;
}

// The other properties are short strings, which together fit into the smallest frame.
inline std::string without_large_headers(std::span<const std::uint8_t> properties) {
  auto decoded = amqp::BasicProperties::decode(properties).value_or(amqp::BasicProperties());
  mark_headers_too_large(decoded);
  return decoded.encode();
}

}  // namespace ringtail::broker
