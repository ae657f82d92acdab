// Limits on what one client connection can make a node hold, each with its reason.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "broker/codec/amqp091/errors.h"
#include "broker/session/services.h"

namespace ringtail::broker {

// The consumers of a connection: more than 100,000 with tags of the usual length.
inline constexpr std::size_t kConsumerBytesMax = 64 * 1024 * 1024;
// What a consumer takes in its session and in its queue, apart from its tag and arguments.
inline constexpr std::size_t kConsumerOverheadBytes = 512;

// A connection that is not read cannot see its client close. While it holds uncommitted,
// unfinished or kept messages, it sends a heartbeat this often, which fails once the client has
// gone.
inline constexpr std::uint64_t kBlockedProbeMs = 1000;

// Operators lower the watermark to pause publishers, which must not make the limits refuse them.
inline std::uint64_t highest_watermark(const SessionServices& services) {
  return std::max(services.config.memory_high_watermark, services.alarms.memory_limit());
}

// The open transactions of a connection; a single message may be larger. They cannot be paged out,
// so one connection must not be able to raise the memory alarm with them. The upper bound keeps a
// commit below the 1 GiB that nodes accept from each other in one piece.
inline std::uint64_t uncommitted_bytes_max(const SessionServices& services) {
  return std::clamp<std::uint64_t>(highest_watermark(services) / 2, 16 * 1024 * 1024,
                                   960 * 1024 * 1024);
}

// The partly received messages of a connection. Only a memory alarm needs this limit: it stops new
// messages, but lets those that have begun continue.
inline std::uint64_t unfinished_bytes_max(const SessionServices& services) {
  return std::max(highest_watermark(services), services.config.max_message_size);
}

// It closes only the channel, and is amqp:resource-limit-exceeded in AMQP 1.0.
inline amqp::AmqpError limit_exceeded(std::string text) {
  amqp::AmqpError error = amqp::precondition_failed(std::move(text));
  error.cause = amqp::AmqpError::Cause::kLimit;
  return error;
}

inline amqp::AmqpError too_much_unfinished(const SessionServices& services) {
  return limit_exceeded(fmt::format(
      "during a memory alarm, the unfinished messages of a connection may hold {} bytes",
      unfinished_bytes_max(services)));
}

}  // namespace ringtail::broker
