// The property `expiration` of a message: a text that holds milliseconds.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace ringtail::broker {

// What is wrong with it, as behind the colon of amqp::invalid_expiration(); empty: `milliseconds`
// is set.
std::string read_expiration(std::string_view text, std::uint64_t& milliseconds);

}  // namespace ringtail::broker
