// The header, or annotation, that tells a stream's consumer the offset of a message.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "queue/common/message.h"

namespace ringtail::broker {

inline constexpr std::string_view kStreamOffsetHeader = "x-stream-offset";

// It replaces any that the message has. The message keeps its format, and a large body is shared.
queue::MessageRef with_stream_offset(const queue::Message& message, std::uint64_t offset);
// `properties` are those of AMQP 0-9-1.
bool has_stream_offset(std::span<const std::uint8_t> properties);

}  // namespace ringtail::broker
