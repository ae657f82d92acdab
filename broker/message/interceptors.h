// The headers that `message_interceptors.incoming.*` add to a published message.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/annotations.h"
#include "broker/runtime/config/protocols.h"
#include "queue/common/message.h"

namespace ringtail::broker {

inline constexpr std::string_view kTimestampHeader = "timestamp_in_ms";
// That header, to an AMQP 1.0 consumer.
inline constexpr std::string_view kReceivedTimeAnnotation = "x-opt-rabbitmq-received-time";

struct Interception {
  const runtime::InterceptorConfig& config;
  std::string_view node_name;
  std::uint64_t wall_ms = 0;

  void apply(amqp::BasicProperties& properties) const;
  // For an MQTT or AMQP 1.0 message, whose own bytes stay as they are.
  void apply(const queue::Message& message, Annotations& annotations) const;
};

}  // namespace ringtail::broker
