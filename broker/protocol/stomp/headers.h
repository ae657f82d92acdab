// Converts between STOMP headers and AMQP 0-9-1 properties. As in RabbitMQ, a STOMP message is
// stored in the format of AMQP 0-9-1.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "broker/codec/stomp/frame.h"
#include "broker/protocol/stomp/destination.h"

namespace ringtail::broker {

StompRefusal encode_stomp_properties(const stomp::Frame& frame, std::string& properties);
// `properties` are valid. Headers that a MESSAGE frame has of its own are left out.
void append_stomp_headers(std::string& out, std::span<const std::uint8_t> properties,
                          stomp::Version version);

}  // namespace ringtail::broker
