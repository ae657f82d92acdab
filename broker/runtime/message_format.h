// The protocol in whose encoding a message holds its properties.
#pragma once

#include <cstdint>

namespace ringtail::runtime {

// The numbers are stored. Formats other than kAmqp091 need kContainerLevel. kStream
// (queue/common/stream_batch.h) is only sent to and from streams, and is never stored.
enum class MessageFormat : std::uint8_t { kAmqp091 = 0, kAmqp10 = 1, kMqtt = 2, kStream = 3 };
inline constexpr MessageFormat kLastMessageFormat = MessageFormat::kStream;

}  // namespace ringtail::runtime
