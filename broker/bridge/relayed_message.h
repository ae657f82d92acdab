// Builds the messages that a bridge receives from another broker or rewrites.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// A message that waits for its body. Null: the properties are malformed. Names have at most 255
// bytes.
queue::MessageRef begin_relayed(std::string_view exchange, std::string_view routing_key,
                                std::span<const std::uint8_t> properties, std::uint64_t body_size);

// The body of `message` under another route, and with other valid properties.
queue::MessageRef rewritten(const queue::Message& message, std::string_view exchange,
                            std::string_view routing_key, std::span<const std::uint8_t> properties);

// The properties of a stored or relayed message, with a header table even if it had none.
amqp::BasicProperties properties_with_headers(const queue::Message& message);

// Puts `entry` first in the array `name`. Any other value of that name is replaced.
void prepend_to_array(amqp::FieldTable& table, std::string_view name, amqp::FieldTable entry);

}  // namespace ringtail::broker
