// The arguments of basic.consume, checked and decoded, and the rules for a stream's consumers.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/errors.h"
#include "cluster/metadata/queue_type.h"
#include "queue/common/stream_types.h"

namespace ringtail::broker {

struct ConsumerArguments {
  queue::StreamReading stream = {};  // of a stream's consumer
  std::int32_t priority = 0;         // x-priority, held to 32 bits
  std::uint64_t timeout_ms = 0;      // x-consumer-timeout; 0: none
};

// False: `error` says what a client is told (406). The table is well formed, and unknown arguments
// are ignored. `now_ms` is the wall clock.
bool decode_consumer_arguments(std::span<const std::uint8_t> arguments, std::string_view vhost,
                               std::string_view queue, cluster::metadata::QueueType type,
                               ConsumerArguments& out, amqp::AmqpError& error,
                               std::uint64_t now_ms);

// A consumer that is paced by its acknowledgements, not by credit.
struct PacedConsumer {
  bool no_ack = false;
  bool exclusive = false;
  std::uint32_t prefetch = 0;
  std::uint32_t global_prefetch = 0;
};
// None: it may read a stream.
std::optional<amqp::AmqpError> refuse_stream_consumer(std::string_view vhost,
                                                      std::string_view stream,
                                                      const PacedConsumer& consumer);

// --- for every protocol ---

// "first", "last", "next", or an age such as "1h". None: it is none of those.
std::optional<queue::StreamStart> parse_stream_start(std::string_view text, std::uint64_t now_ms);
// Each returns the rule that the value breaks, if any.
std::optional<std::string> fault_of_filter_values(std::span<const std::string> values);
std::optional<std::string> fault_of_offset_name(std::string_view name);

}  // namespace ringtail::broker
