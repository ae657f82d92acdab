// http:// and https:// URLs of the services that a node calls.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace ringtail::runtime {

struct WebUrl {
  bool tls = false;
  std::string login;  // "user:password", decoded; empty: none
  std::string host;   // IPv6 without brackets
  std::uint16_t port = 0;
  std::string target;  // the path and query, still encoded

  // "https://host:port". It has no secret.
  std::string origin() const;
  // Whether traffic to it is encrypted or stays on this machine.
  bool is_private() const;
};

// None: it is not such a URL, or has a fragment, a space or a byte outside ASCII.
std::optional<WebUrl> parse_web_url(std::string_view text);

}  // namespace ringtail::runtime
