// Delayed messages (RabbitMQ's plug-in x-delayed-message): how long one waits, and what of it is
// turned when that is over.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"

namespace ringtail::broker {

struct Delay {
  std::uint32_t ms = 0;  // 0: it does not wait. The plug-in has the same limit
  // Why nobody can say how long, to go behind "PRECONDITION_FAILED - "; empty: nothing is wrong.
  std::string_view fault = {};
};

// By the header x-delay of these content properties: a number, a floating one too, or a text that
// holds one. Without it, and below 1, a message does not wait; nor with a value of another type.
Delay delay_of(std::span<const std::uint8_t> properties);

// A header's value as x-delay is read. 0: its type is not a number's. None: a text without one.
std::optional<std::int64_t> milliseconds_in(const amqp::ValueView& value);

inline constexpr std::string_view kDelayHeader = "x-delay";
// AMQP 1.0 annotations, which are headers in the other protocols.
inline constexpr std::string_view kDeliveryTimeHeader = "x-opt-delivery-time";
inline constexpr std::string_view kDeliveryDelayHeader = "x-opt-delivery-delay";

// The delay is over: the header x-delay becomes negative, by which receivers know, and the next
// exchange that delays does not do it again. The same for x-opt-delivery-delay.
void turn_delay(amqp::BasicProperties& properties);

}  // namespace ringtail::broker
