// Messages in the format of AMQP 1.0, and their conversion by RabbitMQ's tables. The properties are
// one byte of amqp10::Sections::Body, then the bytes that preceded amqp10::Sections::body.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp10/sections.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// The `type` of an AMQP 0-9-1 message whose body is encoded AMQP 1.0 sections.
inline constexpr std::string_view kEncodedBodyType = "amqp-1.0";

// `sections` are those of the valid message `bytes`.
queue::MessageRef make_amqp10_message(std::span<const std::uint8_t> route, std::string_view bytes,
                                      const amqp10::Sections& sections);
// Null: the parts are no valid message.
queue::MessageRef checked_amqp10(std::span<const std::uint8_t> route, std::string_view head,
                                 std::string_view body);

// These take a message in this format. The sections lack the body.
amqp10::Sections read_amqp10(const queue::Message& message);
amqp::BasicProperties basic_of_amqp10(const queue::Message& message);
// Its user-id.
std::optional<std::string_view> claimed_user(const queue::Message& message);
// The routing keys in its annotation x-cc.
std::vector<std::string> carbon_copies(const queue::Message& message);
// A message with the contents of its data sections as the body. Null: its own body will do.
queue::MessageRef joined_data(const queue::Message& message);

}  // namespace ringtail::broker
