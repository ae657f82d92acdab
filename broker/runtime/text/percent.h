// Percent-encoding of URIs (RFC 3986, 2.1).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace ringtail::runtime {

// %XX becomes its byte; none: cut short, or no digits. '+' stays as it is.
std::optional<std::string> percent_decode(std::string_view text);
// All but letters, digits, '-', '_', '.' and '~'.
std::string percent_encode(std::string_view text);

}  // namespace ringtail::runtime
