#include "broker/bridge/amqp_uri.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/runtime/limits.h"
#include "broker/runtime/parse_number.h"
#include "broker/runtime/percent.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kUriBytesMax = 4096;

runtime::Status uri_error(std::string text) { return {runtime::Code::kInvalid, std::move(text)}; }

// Removes and returns what precedes the first separator, or all of `text`.
std::string_view take_until(std::string_view& text, char separator) {
  const std::size_t end = std::min(text.find(separator), text.size());
  const std::string_view head = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return head;
}

runtime::Status decode_part(std::string_view text, const char* part, std::string& decoded) {
  auto result = runtime::percent_decode(text);
  if (!result) return uri_error(fmt::format("the {} has a '%' without two hex digits", part));
  if (result->find('\0') != std::string::npos) {
    return uri_error(fmt::format("the {} contains a NUL byte", part));
  }
  decoded = std::move(*result);
  return {};
}

bool is_host_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
         c == '-' || c == '_' || c == ':';
}

runtime::Status read_host(std::string_view text, AmqpUri& uri) {
  const bool bracketed = text.starts_with('[');
  const std::size_t end = bracketed ? text.find(']') : std::min(text.find(':'), text.size());
  if (end == std::string_view::npos) return uri_error("an IPv6 address lacks its ']'");
  uri.host = bracketed ? text.substr(1, end - 1) : text.substr(0, end);
  text.remove_prefix(bracketed ? end + 1 : end);
  if (!std::all_of(uri.host.begin(), uri.host.end(), is_host_character)) {
    return uri_error("the host is neither a name nor an address");
  }
  uri.port = uri.tls ? 5671 : 5672;
  if (text.empty()) return {};
  if (text[0] != ':' || !runtime::parse_number(text.substr(1), uri.port) || uri.port == 0) {
    return uri_error("the port must be a number from 1 to 65535");
  }
  if (uri.host.empty()) uri.host = "localhost";
  return {};
}

template <typename Number>
runtime::Status read_uri_number(std::string_view key, const std::string& text, Number least,
                                Number& number) {
  if (runtime::parse_number(text, number) && number >= least) return {};
  return uri_error(fmt::format("{} is '{}'; it must be a whole number from {} to {}", key, text,
                               least, static_cast<Number>(-1)));
}

runtime::Status read_tls_parameter(std::string_view key, const std::string& value, AmqpUri& uri) {
  if (key == "cacertfile") {
    uri.ca_file = value;
  } else if (key == "certfile") {
    uri.cert_file = value;
  } else if (key == "keyfile") {
    uri.key_file = value;
  } else if (key == "password") {
    uri.key_password = value;
  } else if (key == "server_name_indication") {
    uri.server_name = value == "disable" ? "" : value;
  } else if (key == "verify") {
    if (value != "verify_peer" && value != "verify_none") {
      return uri_error(fmt::format("verify is '{}'; it must be verify_peer or verify_none", value));
    }
    uri.verify = value == "verify_peer";
  } else if (key != "fail_if_no_peer_cert") {  // a server's setting, common in copied URIs
    return uri_error(
        "a query parameter is unknown; those supported are heartbeat, connection_timeout, "
        "frame_max, channel_max, auth_mechanism, verify, server_name_indication, cacertfile, "
        "certfile, keyfile and password");
  }
  if (uri.tls) return {};
  return uri_error(fmt::format("the query parameter {} needs amqps://", key));
}

runtime::Status read_uri_parameter(std::string_view key, const std::string& value, AmqpUri& uri) {
  std::uint16_t channel_max = 0;  // any limit admits the one channel that is used
  if (key == "heartbeat") return read_uri_number<std::uint16_t>(key, value, 0, uri.heartbeat_s);
  if (key == "channel_max") return read_uri_number<std::uint16_t>(key, value, 0, channel_max);
  if (key == "frame_max") {
    if (value == "0") return {};
    return read_uri_number<std::uint32_t>(key, value, 4096, uri.frame_max);
  }
  if (key == "connection_timeout") {
    return read_uri_number<std::uint32_t>(key, value, 1, uri.connection_timeout_ms);
  }
  if (key != "auth_mechanism") return read_tls_parameter(key, value, uri);
  uri.external = value == "external";
  if (uri.external ? uri.tls : value == "plain") return {};
  return uri_error(
      fmt::format("auth_mechanism is '{}'; it must be plain, or external with amqps://", value));
}

runtime::Status read_query(std::string_view query, AmqpUri& uri) {
  while (!query.empty()) {
    std::string_view pair = take_until(query, '&');
    if (pair.empty()) continue;
    const std::string_view key = take_until(pair, '=');
    std::string value;
    RT_TRY(decode_part(pair, "query", value));
    RT_TRY(read_uri_parameter(key, value, uri));
  }
  if (uri.cert_file.empty() && !uri.key_file.empty()) return uri_error("keyfile needs certfile");
  if (uri.key_file.empty()) uri.key_file = uri.cert_file;
  return {};
}

}  // namespace

runtime::Result<AmqpUri> parse_amqp_uri(std::string_view text) {
  if (text.size() > kUriBytesMax) {
    return uri_error(
        fmt::format("the URI has {} bytes; the limit is {}", text.size(), kUriBytesMax));
  }
  AmqpUri uri;
  uri.tls = text.starts_with("amqps://");
  if (!uri.tls && !text.starts_with("amqp://")) {
    return uri_error("the URI must begin with amqp:// or amqps://");
  }
  uri.shown = uri.tls ? "amqps://" : "amqp://";
  text.remove_prefix(uri.shown.size());
  std::string_view authority = text.substr(0, text.find_first_of("/?"));
  text.remove_prefix(authority.size());
  // Otherwise the rest of a password with '/' or '?' would be shown as the vhost.
  if (text.find('@') != std::string_view::npos) {
    return uri_error("'/' and '?' in the credentials, and '@' after them, must be percent-encoded");
  }
  if (const std::size_t at = authority.rfind('@'); at != std::string_view::npos) {
    std::string_view credentials = authority.substr(0, at);
    authority.remove_prefix(at + 1);
    const bool has_password = credentials.find(':') != std::string_view::npos;
    RT_TRY(decode_part(take_until(credentials, ':'), "user name", uri.user.emplace()));
    if (has_password) RT_TRY(decode_part(credentials, "password", uri.password.emplace()));
  }
  RT_TRY(read_host(authority, uri));
  const std::string_view path = take_until(text, '?');
  if (path.find('/', 1) != std::string_view::npos) {
    return uri_error("a '/' in the vhost must be written %2F");
  }
  if (path.size() > 1) RT_TRY(decode_part(path.substr(1), "vhost", uri.vhost));
  if (uri.vhost.size() > runtime::kShortStringMax) {
    return uri_error(fmt::format("the vhost has more than {} bytes", runtime::kShortStringMax));
  }
  uri.shown += fmt::format("{}{}", authority, path);
  uri.server_name = uri.host;
  RT_TRY(read_query(text, uri));
  if (uri.is_local() && uri.tls) return uri_error("amqps:// needs a host");
  return uri;
}

}  // namespace ringtail::broker
