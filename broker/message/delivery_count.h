// The header that tells a consumer how often a message has been returned to its queue.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "broker/codec/amqp091/content_header.h"

namespace ringtail::broker {

// The properties with x-delivery-count, as RabbitMQ's queues with a delivery limit write it.
inline std::string with_delivery_count(std::span<const std::uint8_t> properties,
                                       std::uint16_t count) {
  auto decoded = amqp::BasicProperties::decode(properties);
  // They come from a file or from another node. If they are malformed they stay as they are.
  if (!decoded) return {properties.begin(), properties.end()};
  if (!decoded->headers) decoded->headers.emplace();
  decoded->headers->set("x-delivery-count", std::int64_t{count});
  return decoded->encode();
}

}  // namespace ringtail::broker
