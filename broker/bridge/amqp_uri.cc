#include "broker/bridge/amqp_uri.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "broker/runtime/limits.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/runtime/text/percent.h"
#include "broker/runtime/text/url_parts.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kUriBytesMax = 4096;
constexpr std::uint64_t kBindingCheckMaxS = 20;

constexpr std::array<std::string_view, 4> kNumberParameters = {"heartbeat", "channel_max",
                                                               "frame_max", "connection_timeout"};
constexpr std::array<std::string_view, 8> kTlsParameters = {"cacertfile",
                                                            "certfile",
                                                            "keyfile",
                                                            "password",
                                                            "server_name_indication",
                                                            "verify",
                                                            "depth",
                                                            "fail_if_no_peer_cert"};
// RabbitMQ refuses these too. Ignoring one would connect to another place or as another user.
constexpr std::array<std::string_view, 4> kAddressParameters = {"username", "virtual_host", "host",
                                                                "port"};

template <typename Names>
bool is_one_of(const Names& names, std::string_view name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

std::string in_upper_case(std::string_view text) {
  std::string result(text);
  for (char& c : result) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return result;
}

runtime::Status uri_error(std::string text) { return {runtime::Code::kInvalid, std::move(text)}; }

runtime::Status unencoded_credentials() {
  return uri_error("'/' and '?' in the credentials, and '@' after them, must be percent-encoded");
}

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

runtime::Status read_host(const runtime::UrlParts& parts, AmqpUri& uri) {
  constexpr const char* kPortRule = "the port must be a number from 1 to 65535";
  if (parts.host_and_port.starts_with('[') && !parts.bracketed) {
    const bool closed = parts.host.find(']') != std::string_view::npos;
    return uri_error(closed ? kPortRule : "an IPv6 address lacks its ']'");
  }
  RT_TRY(decode_part(parts.host, "host", uri.host));
  uri.extended |= uri.host != parts.host;
  if (!std::all_of(uri.host.begin(), uri.host.end(), is_host_character)) {
    return uri_error("the host is neither a name nor an address");
  }
  const auto port = parts.port_or(uri.tls ? 5671 : 5672);
  if (!port) return uri_error(kPortRule);
  uri.port = *port;
  if (parts.port && uri.host.empty()) uri.host = "localhost";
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
  } else if (key == "depth") {
    uri.extended = true;
    return read_uri_number<std::uint8_t>(key, value, 0, uri.depth);
  }
  return {};  // fail_if_no_peer_cert is a server's setting, common in copied URIs
}

runtime::Status read_number_parameter(std::string_view key, const std::string& value,
                                      AmqpUri& uri) {
  std::uint16_t channel_max = 0;  // any limit admits the one channel that is used
  if (key == "heartbeat") return read_uri_number<std::uint16_t>(key, value, 0, uri.heartbeat_s);
  if (key == "channel_max") return read_uri_number<std::uint16_t>(key, value, 0, channel_max);
  if (value == "0") {
    uri.extended |= key == "connection_timeout";
    return {};
  }
  if (key == "frame_max") return read_uri_number<std::uint32_t>(key, value, 4096, uri.frame_max);
  return read_uri_number<std::uint32_t>(key, value, 1, uri.connection_timeout_ms);
}

runtime::Status add_mechanism(std::string_view value, bool is_first, AmqpUri& uri) {
  uri.extended |= value != "plain" && value != "external";
  // RabbitMQ takes the name of an Erlang function, with or without its module.
  constexpr std::string_view kModule = "amqp_auth_mechanisms:";
  std::string name = in_upper_case(value.substr(value.starts_with(kModule) ? kModule.size() : 0));
  if (name != "PLAIN" && name != "AMQPLAIN" && name != "EXTERNAL") {
    return uri_error(
        fmt::format("auth_mechanism is '{}'; it must be plain, amqplain or external", value));
  }
  if (is_first) uri.mechanisms.clear();
  uri.mechanisms.push_back(std::move(name));
  return {};
}

void ignore_parameter(std::string_view key, AmqpUri& uri) {
  uri.extended = true;
  uri.ignored.emplace_back(key);
}

runtime::Status read_uri_parameter(std::string_view key, std::string_view text, bool is_first,
                                   AmqpUri& uri) {
  if (is_one_of(kAddressParameters, key)) {
    return uri_error(fmt::format("{} cannot be a query parameter; it belongs before the '?'", key));
  }
  const bool is_number = is_one_of(kNumberParameters, key);
  const bool is_tls = is_one_of(kTlsParameters, key);
  if (!is_number && !is_tls && key != "auth_mechanism") {
    // An unencoded '&' in the key's password makes the rest of it look like a parameter.
    const bool is_word = key.find_first_not_of("abcdefghijklmnopqrstuvwxyz_-") == key.npos;
    ignore_parameter(is_word && uri.key_password.empty() ? key : "", uri);
    return {};
  }
  std::string value;
  RT_TRY(decode_part(text, "query", value));
  if (!is_number && !is_tls) return add_mechanism(value, is_first, uri);
  if (is_number) return read_number_parameter(key, value, uri);
  if (uri.tls) return read_tls_parameter(key, value, uri);
  // It is still a secret, which listings must hide.
  if (key == "password" && uri.key_password.empty()) uri.key_password = value;
  ignore_parameter(key, uri);
  return {};
}

// Unknown parameters are ignored, as in RabbitMQ. The last value of a repeated one counts: stored
// definitions rely on that, although RabbitMQ takes the first.
runtime::Status read_query(std::string_view query, AmqpUri& uri) {
  std::set<std::string_view> seen;
  while (!query.empty()) {
    std::string_view pair = take_until(query, '&');
    if (pair.find('@') < pair.find('=')) return unencoded_credentials();
    if (pair.find('=') != std::string_view::npos) {
      const std::string_view key = take_until(pair, '=');
      RT_TRY(read_uri_parameter(key, pair, seen.insert(key).second, uri));
    } else if (!pair.empty()) {
      ignore_parameter("", uri);
    }
  }
  if (!uri.tls) std::erase(uri.mechanisms, "EXTERNAL");
  if (uri.mechanisms.empty()) return uri_error("auth_mechanism external works only with amqps://");
  if (uri.cert_file.empty() && !uri.key_file.empty()) ignore_parameter("keyfile", uri);
  if (uri.cert_file.empty() || uri.key_file.empty()) uri.key_file = uri.cert_file;
  return {};
}

// Whether `text`, whose authority has no '@', may be credentials with an unencoded '/' or '?'. The
// password would then be shown as the port and the vhost.
bool may_be_credentials(std::string_view text) {
  const std::size_t at = text.rfind('@');
  return at != std::string_view::npos && text.find(':') < at;
}

std::string with_encoded_at_signs(std::string_view path) {
  std::string result;
  for (const char c : path) c == '@' ? result += "%40" : result += c;
  return result;
}

}  // namespace

runtime::Result<AmqpUri> parse_amqp_uri(std::string_view text) {
  if (text.size() > kUriBytesMax) {
    return uri_error(
        fmt::format("the URI has {} bytes; the limit is {}", text.size(), kUriBytesMax));
  }
  AmqpUri uri;
  uri.shown = amqp_scheme_of(text);
  if (uri.shown.empty()) return uri_error("the URI must begin with amqp:// or amqps://");
  uri.tls = uri.shown == "amqps://";
  uri.extended = !text.starts_with(uri.shown);
  const runtime::UrlParts parts = runtime::split_url(text, runtime::UrlQuery::kPossible);
  if (!parts.user && may_be_credentials(text.substr(uri.shown.size()))) {
    return unencoded_credentials();
  }
  if (parts.user) RT_TRY(decode_part(*parts.user, "user name", uri.user.emplace()));
  if (parts.password) RT_TRY(decode_part(*parts.password, "password", uri.password.emplace()));
  RT_TRY(read_host(parts, uri));
  text = parts.target;
  uri.extended |= text.find('@') != std::string_view::npos;
  const std::string_view path = take_until(text, '?');
  if (path.find('/', 1) != std::string_view::npos) {
    return uri_error("a '/' in the vhost must be written %2F");
  }
  uri.has_path = !path.empty();
  if (path.size() > 1) RT_TRY(decode_part(path.substr(1), "vhost", uri.vhost));
  if (uri.vhost.size() > runtime::kShortStringMax) {
    return uri_error(fmt::format("the vhost has more than {} bytes", runtime::kShortStringMax));
  }
  uri.shown += fmt::format("{}{}", parts.host_and_port, with_encoded_at_signs(path));
  uri.server_name = uri.host;
  RT_TRY(read_query(text, uri));
  if (uri.is_local() && uri.tls) return uri_error("amqps:// needs a host");
  return uri;
}

std::string_view amqp_scheme_of(std::string_view text) {
  for (const std::string_view scheme : {"amqp://", "amqps://"}) {
    if (in_upper_case(text.substr(0, scheme.size())) == in_upper_case(scheme)) return scheme;
  }
  return {};
}

// A lost binding is noticed as soon as a lost connection: after two heartbeats.
std::uint64_t binding_check_interval_ms(const AmqpUri& uri) {
  const std::uint64_t seconds = std::uint64_t{2} * uri.heartbeat_s;
  return (seconds == 0 ? kBindingCheckMaxS : std::min(seconds, kBindingCheckMaxS)) * 1000;
}

}  // namespace ringtail::broker
