#include "broker/http/transport/multipart.h"

#include <algorithm>
#include <string>

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kBoundaryMax = 70;  // RFC 2046, 5.1.1

bool starts_with_any_case(std::string_view text, std::string_view lower) {
  return text.size() >= lower.size() &&
         std::equal(lower.begin(), lower.end(), text.begin(), [](char wanted, char c) {
           return wanted == (c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c);
         });
}

// From `type; key=value; key="value"`. `key` is in lower case and includes the equals sign.
std::string_view header_parameter(std::string_view header, std::string_view key) {
  bool quoted = false;
  for (std::size_t at = 0; at < header.size(); ++at) {
    if (header[at] == '"') quoted = !quoted;
    if (quoted || header[at] != ';') continue;
    std::string_view rest = header.substr(at + 1);
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t"), rest.size()));
    if (!starts_with_any_case(rest, key)) continue;
    rest.remove_prefix(key.size());
    if (!rest.starts_with('"')) return rest.substr(0, rest.find_first_of("; \t"));
    rest.remove_prefix(1);
    return rest.substr(0, rest.find('"'));
  }
  return {};
}

std::string_view name_of_part(std::string_view headers) {
  while (!headers.empty()) {
    const std::string_view line = headers.substr(0, headers.find("\r\n"));
    if (starts_with_any_case(line, "content-disposition:")) return header_parameter(line, "name=");
    headers.remove_prefix(std::min(line.size() + 2, headers.size()));
  }
  return {};
}

}  // namespace

bool is_multipart_form(std::string_view content_type) {
  return starts_with_any_case(content_type, "multipart/form-data");
}

std::optional<std::string_view> form_part(std::string_view content_type, std::string_view body,
                                          std::string_view name) {
  constexpr std::size_t kNone = std::string_view::npos;
  const std::string_view boundary = header_parameter(content_type, "boundary=");
  if (boundary.empty() || boundary.size() > kBoundaryMax) return std::nullopt;
  const std::string delimiter = "\r\n--" + std::string(boundary);
  // The first delimiter needs no line break before it.
  const std::string_view first = std::string_view(delimiter).substr(2);
  const std::size_t start = body.find(first);
  if (start == kNone) return std::nullopt;
  body.remove_prefix(start + first.size());
  while (!body.starts_with("--")) {
    const std::size_t end = body.find(delimiter);
    if (end == kNone) break;
    const std::string_view part = body.substr(0, end);
    const std::size_t blank_line = part.find("\r\n\r\n");
    if (blank_line != kNone && name_of_part(part.substr(0, blank_line)) == name) {
      return part.substr(blank_line + 4);
    }
    body.remove_prefix(end + delimiter.size());
  }
  return std::nullopt;
}

}  // namespace ringtail::broker::http
