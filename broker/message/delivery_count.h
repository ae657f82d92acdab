// The header that tells a consumer how often a message has been returned to its queue.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "broker/runtime/check.h"

namespace ringtail::broker {

// The properties with x-delivery-count, as RabbitMQ's queues with a delivery limit write it.
inline std::string with_delivery_count(std::span<const std::uint8_t> properties,
                                       std::uint16_t count) {
  auto decoded = amqp::BasicProperties::decode(properties);
  RT_CHECK(decoded.has_value(), "the properties were validated when they were published");
  if (!decoded->headers) decoded->headers.emplace();
  decoded->headers->set("x-delivery-count", std::int64_t{count});
  return decoded->encode();
}

}  // namespace ringtail::broker
