// The header that a load balancer sends before a client's bytes: versions 1 and 2 of HAProxy's
// PROXY protocol.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

// Version 2 allows 64 KiB of extensions; real ones take a few hundred bytes.
inline constexpr std::size_t kProxyHeaderMax = 4096;

struct ProxyHeader {
  std::size_t size = 0;  // 0: more input is needed
  // "192.0.2.1:5672", "[2001:db8::1]:5672". Empty if the proxy names no TCP client.
  std::string source = {};
  std::string destination = {};
  bool source_is_loopback = false;
};

// Parses the start of `input`. Fails as soon as it cannot become a valid header.
Result<ProxyHeader> parse_proxy_header(std::string_view input);

}  // namespace ringtail::runtime
