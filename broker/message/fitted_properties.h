// An AMQP 0-9-1 content header cannot be split, but publishers of other protocols are not bound by
// any frame_max.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "broker/codec/amqp091/content_header.h"

namespace ringtail::broker {

inline void mark_headers_too_large(amqp::BasicProperties& properties) {
  properties.headers.emplace().set("x-headers-too-large", true);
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
