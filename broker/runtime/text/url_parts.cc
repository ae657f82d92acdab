#include "broker/runtime/text/url_parts.h"

#include "broker/runtime/text/parse_number.h"

namespace ringtail::runtime {

namespace {

void split_url_credentials(std::string_view text, UrlParts& parts) {
  const std::size_t colon = text.find(':');
  parts.user = text.substr(0, colon);
  if (colon != std::string_view::npos) parts.password = text.substr(colon + 1);
}

void split_url_host(std::string_view text, UrlParts& parts) {
  parts.host_and_port = text;
  // The colons inside brackets belong to an IPv6 address.
  const std::size_t bracket = text.starts_with('[') ? text.find(']') : std::string_view::npos;
  const std::size_t colon = text.find(':', bracket == std::string_view::npos ? 0 : bracket);
  if (colon != std::string_view::npos) parts.port = text.substr(colon + 1);
  const std::string_view host = text.substr(0, colon);
  parts.bracketed = host.starts_with('[') && host.ends_with(']');
  parts.host = parts.bracketed ? host.substr(1, host.size() - 2) : host;
}

}  // namespace

std::optional<std::uint16_t> UrlParts::port_or(std::uint16_t preset) const {
  if (!port) return preset;
  std::uint16_t number = 0;
  if (!parse_number(*port, number) || number == 0) return std::nullopt;
  return number;
}

UrlParts split_url(std::string_view text, UrlQuery query) {
  constexpr std::string_view kSchemeEnd = "://";
  UrlParts parts;
  if (const std::size_t end = text.find(kSchemeEnd); end != std::string_view::npos) {
    parts.scheme = text.substr(0, end);
    text.remove_prefix(end + kSchemeEnd.size());
  }
  std::string_view authority =
      text.substr(0, text.find_first_of(query == UrlQuery::kPossible ? "/?" : "/"));
  parts.target = text.substr(authority.size());
  if (const std::size_t at = authority.rfind('@'); at != std::string_view::npos) {
    split_url_credentials(authority.substr(0, at), parts);
    authority.remove_prefix(at + 1);
  }
  split_url_host(authority, parts);
  return parts;
}

}  // namespace ringtail::runtime
