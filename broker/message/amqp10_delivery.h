// What an AMQP 1.0 consumer receives of a message in any format.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "queue/common/letters.h"

namespace ringtail::broker {

// Appends what precedes the message's body. The header and the message annotations are made anew;
// the bare message of an AMQP 1.0 publisher is copied byte for byte.
void append_amqp10_head(std::string& out, const queue::Delivery& delivery,
                        std::string_view mqtt_exchange);
// Only the properties and application properties, of a message in another format.
void append_converted_properties(std::string& out, const queue::Message& message,
                                 std::string_view mqtt_exchange);

}  // namespace ringtail::broker
