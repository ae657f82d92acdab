#include "broker/runtime/text/web_url.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "broker/runtime/text/percent.h"

namespace ringtail::runtime {

namespace {

bool consists_of(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

bool read_url_authority(std::string_view text, WebUrl& url) {
  const bool ipv6 = text.starts_with('[');
  const std::size_t end = ipv6 ? text.find(']') : std::min(text.find(':'), text.size());
  if (end == std::string_view::npos) return false;
  url.host = ipv6 ? text.substr(1, end - 1) : text.substr(0, end);
  if (!consists_of(url.host, ipv6 ? "0123456789abcdefABCDEF:."
                                  : "0123456789abcdefghijklmnopqrstuvwxyz"
                                    "ABCDEFGHIJKLMNOPQRSTUVWXYZ-._")) {
    return false;
  }
  text.remove_prefix(ipv6 ? end + 1 : end);
  url.port = url.tls ? 443 : 80;
  if (text.empty()) return true;
  const char* const last = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data() + 1, last, url.port);
  return text.front() == ':' && error == std::errc() && stop == last && url.port != 0;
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
  WebUrl url;
  url.tls = text.starts_with("https://");
  if (!url.tls && !text.starts_with("http://")) return std::nullopt;
  text.remove_prefix(text.find("//") + 2);
  std::string_view authority = text.substr(0, text.find_first_of("/?"));
  url.target = text.substr(authority.size());
  if (!url.target.starts_with('/')) url.target.insert(0, 1, '/');
  if (const std::size_t at = authority.rfind('@'); at != std::string_view::npos) {
    const auto login = percent_decode(authority.substr(0, at));
    if (!login) return std::nullopt;
    url.login = *login;
    authority.remove_prefix(at + 1);
  }
  if (!read_url_authority(authority, url)) return std::nullopt;
  return url;
}

}  // namespace ringtail::runtime
