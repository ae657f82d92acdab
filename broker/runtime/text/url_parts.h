// Splits URLs into their parts. Each caller decides which schemes, hosts and defaults it allows
// (docs/decisions/0061-url-parsing.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace ringtail::runtime {

// Views into the text that was split, still percent-encoded.
struct UrlParts {
  // The port, or `preset` if there is none. None: it is not a number from 1 to 65535.
  std::optional<std::uint16_t> port_or(std::uint16_t preset) const;

  std::optional<std::string_view> scheme;  // without "://"
  std::optional<std::string_view> user;
  std::optional<std::string_view> password;
  std::string_view host_and_port;
  std::string_view host;  // without its brackets, if it is `bracketed`
  bool bracketed = false;
  std::optional<std::string_view> port;
  std::string_view target;  // the path and the query
};

// Whether a '?' starts a query. In URLs that cannot have one, it may be part of a password.
enum class UrlQuery : std::uint8_t { kPossible, kNever };

// Splits [scheme://][user[:password]@]host[:port][target]. It accepts any text. The credentials end
// at the last '@' before the target, and a '#' has no special meaning.
UrlParts split_url(std::string_view text, UrlQuery query);

}  // namespace ringtail::runtime
