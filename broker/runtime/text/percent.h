// Percent-encoding of URIs (RFC 3986, 2.1).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace ringtail::runtime {

// %XX becomes its byte; none: cut short, or no digits. '+' stays as it is.
std::optional<std::string> percent_decode(std::string_view text);
// The same, but a '%' without two hex digits stays as it is.
std::string percent_decode_leniently(std::string_view text);
// All but letters, digits, '-', '_', '.' and '~'.
std::string percent_encode(std::string_view text);

}  // namespace ringtail::runtime
