// The server's side of the WebSocket opening handshake (RFC 6455, section 4.2).
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace ringtail::broker {

struct WebSocketEndpoint {
  std::string_view path;
  std::span<const std::string> origins;            // empty: any
  std::span<const std::string_view> subprotocols;  // the preferred one first
  bool needs_subprotocol = false;
};

struct WebSocketAnswer {
  std::string response;
  std::string refusal = {};  // for the log; empty: the connection is upgraded
};

// `request` ends with its empty line, unless it is too long.
WebSocketAnswer answer_websocket_request(std::string_view request,
                                         const WebSocketEndpoint& endpoint);

}  // namespace ringtail::broker
