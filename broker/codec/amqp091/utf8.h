// Whether bytes are UTF-8 (RFC 3629): no overlong forms, no surrogates, nothing above U+10FFFF.
#pragma once

#include <string_view>

namespace ringtail::amqp {

bool valid_utf8(std::string_view text);
// The first `size_max` bytes, or up to three fewer, so that no character is cut.
std::string_view utf8_prefix(std::string_view text, std::size_t size_max);

}  // namespace ringtail::amqp
