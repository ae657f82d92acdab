// The flags that begin a message on disk and between nodes, and the traits that follow them.
#pragma once

#include <cstddef>
#include <cstdint>

#include "queue/common/message.h"
#include "queue/store/format_parts.h"

namespace ringtail::queue::store {

enum MessageFlag : std::uint8_t {
  kPersistent = 1,
  kHasPriority = 2,
  kHasExpiration = 4,
  kHasBlindKeys = 8,
  kHasFormat = 16,
  kAllMessageFlags = 31,
};

// Flags, format, priority and expiration.
inline constexpr std::size_t kTraitsSizeMax = 3 + ByteBuffer::kVarintMax;

inline std::uint8_t* write_traits(std::uint8_t* at, const Message& message) {
  const Message::Traits& traits = message.traits();
  const bool expires = traits.expiration_ms != kNoExpiration;
  const bool has_format = traits.format != Format::kAmqp091;
  *at++ = static_cast<std::uint8_t>(
      (traits.persistent ? kPersistent : 0) | (traits.has_priority ? kHasPriority : 0) |
      (expires ? kHasExpiration : 0) | (message.blind_keys().empty() ? 0 : kHasBlindKeys) |
      (has_format ? kHasFormat : 0));
  if (has_format) *at++ = static_cast<std::uint8_t>(traits.format);
  if (traits.has_priority) *at++ = traits.priority;
  return expires ? write_varint(at, traits.expiration_ms) : at;
}

// False: a flag or the format is unknown.
inline bool read_traits(ByteReader& in, Message::Traits& traits, bool& has_blind_keys) {
  const std::uint8_t flags = in.get_octet();
  if ((flags & ~kAllMessageFlags) != 0) return false;
  if ((flags & kHasFormat) != 0) {
    traits.format = static_cast<Format>(in.get_octet());
    if (traits.format == Format::kAmqp091 || traits.format > runtime::kLastMessageFormat)
      return false;
  }
  traits.persistent = (flags & kPersistent) != 0;
  traits.has_priority = (flags & kHasPriority) != 0;
  if (traits.has_priority) traits.priority = in.get_octet();
  if ((flags & kHasExpiration) != 0) traits.expiration_ms = in.get_varint();
  has_blind_keys = (flags & kHasBlindKeys) != 0;
  return true;
}

}  // namespace ringtail::queue::store
