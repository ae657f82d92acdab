#include "broker/runtime/text/web_url.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/runtime/text/percent.h"
#include "broker/runtime/text/url_parts.h"

namespace ringtail::runtime {

namespace {

bool consists_of(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

bool has_web_host(const UrlParts& parts) {
  return consists_of(parts.host, parts.bracketed ? "0123456789abcdefABCDEF:."
                                                 : "0123456789abcdefghijklmnopqrstuvwxyz"
                                                   "ABCDEFGHIJKLMNOPQRSTUVWXYZ-._");
}

}  // namespace

std::string WebUrl::origin() const {
  const bool ipv6 = host.find(':') != std::string::npos;
  return fmt::format("{}://{}:{}", tls ? "https" : "http", ipv6 ? "[" + host + "]" : host, port);
}

bool WebUrl::is_private() const {
  return tls || host == "localhost" || host == "::1" ||
         (host.starts_with("127.") && consists_of(host, "0123456789."));
}

std::optional<WebUrl> parse_web_url(std::string_view text) {
  if (std::any_of(text.begin(), text.end(),
                  [](char c) { return c <= ' ' || c > '~' || c == '#'; })) {
    return std::nullopt;
  }
  const UrlParts parts = split_url(text, UrlQuery::kPossible);
  WebUrl url;
  url.tls = parts.scheme == "https";
  if (!url.tls && parts.scheme != "http") return std::nullopt;
  const auto user = percent_decode(parts.user.value_or(""));
  const auto password = percent_decode(parts.password.value_or(""));
  const auto port = parts.port_or(url.tls ? 443 : 80);
  if (!user || !password || !port || !has_web_host(parts)) return std::nullopt;
  url.login = parts.password ? *user + ':' + *password : *user;
  url.host = parts.host;
  url.port = *port;
  url.target = parts.target;
  if (!url.target.starts_with('/')) url.target.insert(0, 1, '/');
  return url;
}

}  // namespace ringtail::runtime
