#include "broker/protocol/websocket/handshake.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/rfc7230.hpp>

#include "broker/auth/auth.h"
#include "broker/runtime/text/base64.h"
#include "broker/runtime/text/digest.h"

namespace ringtail::broker {

namespace {

namespace beast_http = boost::beast::http;
using UpgradeRequest = beast_http::request<beast_http::empty_body>;

constexpr std::size_t kHandshakeKeySize = 24;

WebSocketAnswer refused(std::string_view status, const std::string& reason) {
  return {fmt::format("HTTP/1.1 {}\r\nConnection: close\r\nSec-WebSocket-Version: "
                      "13\r\nContent-Type: text/plain\r\n"
                      "X-Content-Type-Options: nosniff\r\nContent-Length: {}\r\n\r\n{}\n",
                      status, reason.size() + 1, reason),
          "WebSocket handshake refused: " + reason};
}

std::string_view header_of(const UpgradeRequest& request, beast_http::field name) {
  const auto value = request[name];
  return {value.data(), value.size()};
}

bool lists_token(const UpgradeRequest& request, beast_http::field name, std::string_view token) {
  const auto [first, end] = request.equal_range(name);
  return std::any_of(first, end, [token](const auto& field) {
    return beast_http::token_list(field.value()).exists({token.data(), token.size()});
  });
}

std::string accept_value(std::string_view key) {
  const std::string text = fmt::format("{}258EAFA5-E914-47DA-95CA-C5AB0DC85B11", key);
  return base64_encode(runtime::digest(runtime::DigestAlgorithm::kSha1, text));
}

}  // namespace

WebSocketAnswer answer_websocket_request(std::string_view text, const WebSocketEndpoint& endpoint) {
  using Field = beast_http::field;
  constexpr std::string_view kBadRequest = "400 Bad Request";
  beast_http::request_parser<beast_http::empty_body> parser;
  parser.header_limit(static_cast<std::uint32_t>(text.size() + 1));
  boost::beast::error_code error;
  parser.put(boost::asio::const_buffer(text.data(), text.size()), error);
  if (error || !parser.is_done())
    return refused(kBadRequest, "the request is not HTTP, has a body, or exceeds 16 KiB");
  const UpgradeRequest& request = parser.get();
  const std::string_view target(request.target().data(), request.target().size());
  if (target.substr(0, target.find('?')) != endpoint.path)
    return refused("404 Not Found", fmt::format("the path is {}", endpoint.path));
  if (request.method() != beast_http::verb::get || request.version() < 11 ||
      !lists_token(request, Field::upgrade, "websocket") ||
      !lists_token(request, Field::connection, "upgrade") ||
      header_of(request, Field::sec_websocket_version) != "13") {
    return refused("426 Upgrade Required", "this endpoint speaks WebSocket version 13 only");
  }
  const std::string_view key = header_of(request, Field::sec_websocket_key);
  if (key.size() != kHandshakeKeySize)
    return refused(kBadRequest, "Sec-WebSocket-Key is not 16 bytes in base64");
  // Only browsers send an origin.
  const std::string_view origin = header_of(request, Field::origin);
  if (!origin.empty() && !endpoint.origins.empty() &&
      std::ranges::find(endpoint.origins, origin) == endpoint.origins.end()) {
    return refused("403 Forbidden", fmt::format("origin '{}' is not allowed", for_log(origin)));
  }
  const auto chosen = std::ranges::find_if(endpoint.subprotocols, [&request](std::string_view one) {
    return lists_token(request, Field::sec_websocket_protocol, one);
  });
  const bool has_subprotocol = chosen != endpoint.subprotocols.end();
  if (!has_subprotocol && endpoint.needs_subprotocol) {
    return refused(kBadRequest, fmt::format("Sec-WebSocket-Protocol must offer {}",
                                            fmt::join(endpoint.subprotocols, " or ")));
  }
  return {
      fmt::format("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "
                  "websocket\r\nSec-WebSocket-Accept: {}\r\n{}\r\n",
                  accept_value(key),
                  has_subprotocol ? fmt::format("Sec-WebSocket-Protocol: {}\r\n", *chosen) : "")};
}

}  // namespace ringtail::broker
