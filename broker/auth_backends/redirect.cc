#include "broker/auth_backends/redirect.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "broker/auth_backends/words.h"

namespace ringtail::broker {

namespace {

std::string_view path_of_target(std::string_view target) {
  return target.substr(0, target.find('?'));
}

std::string absolute_location(const runtime::WebUrl& from, std::string_view location) {
  const std::size_t mark = location.find_first_of(":/?");
  if (mark != std::string_view::npos && location[mark] == ':') {
    return lower_case(location.substr(0, mark)).append(location.substr(mark));
  }
  if (location.starts_with("//"))
    return std::string(from.tls ? "https:" : "http:").append(location);
  std::string_view base = path_of_target(from.target);
  if (!location.starts_with('?')) {
    base = base.substr(0, location.starts_with('/') ? 0 : base.rfind('/') + 1);
  }
  return fmt::format("{}{}{}", from.origin(), base, location);
}

// `target` starts with a slash.
std::string without_dot_segments(std::string_view target) {
  std::string_view rest = path_of_target(target);
  const std::string_view query = target.substr(rest.size());
  std::string path;
  while (!rest.empty()) {
    const std::string_view segment = rest.substr(0, rest.find('/', 1));
    rest.remove_prefix(segment.size());
    if (segment == "/..") path.erase(std::min(path.rfind('/'), path.size()));
    if (segment != "/." && segment != "/..") {
      path += segment;
    } else if (rest.empty()) {
      path += '/';
    }
  }
  return path.append(query);
}

runtime::Status unsafe_redirect(std::string why) {
  return {runtime::Code::kUnavailable, std::move(why)};
}

}  // namespace

runtime::Result<runtime::WebUrl> redirect_target(const runtime::WebUrl& from,
                                                 std::string_view location) {
  location = location.substr(0, location.find('#'));
  if (location.empty()) return unsafe_redirect("a redirect has no Location");
  auto url = runtime::parse_web_url(absolute_location(from, location));
  if (!url) return unsafe_redirect("a redirect does not lead to an http:// or https:// URL");
  if (!url->login.empty()) return unsafe_redirect("a redirect has credentials in its URL");
  if ((from.tls && !url->tls) || (from.is_private() && !url->is_private())) {
    return unsafe_redirect(
        fmt::format("the redirect to {} is not followed: it is not encrypted", url->origin()));
  }
  url->target = without_dot_segments(url->target);
  return *std::move(url);
}

bool same_origin(const runtime::WebUrl& one, const runtime::WebUrl& other) {
  return lower_case(one.origin()) == lower_case(other.origin());
}

}  // namespace ringtail::broker
