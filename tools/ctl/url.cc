#include "tools/ctl/url.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>

#include "broker/runtime/os/machine.h"

namespace ringtail::ctl {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

constexpr std::string_view kScheme = "http://";
constexpr std::string_view kTlsScheme = "https://";
constexpr std::uint16_t kTlsPort = 15671;

// %41 -> A; what is no such pair stays as it is.
std::string decoded(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned byte = 0;
    const char* end = text.data() + std::min(i + 3, text.size());
    if (text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(text.data() + i + 1, end, byte, 16).ptr == end) {
      out += static_cast<char>(byte);
      i += 2;
    } else {
      out += text[i];
    }
  }
  return out;
}

}  // namespace

Result<Url> parse_url(const std::string& text) {
  const auto refused = [&](std::string_view why) {
    return Status{Code::kInvalid, fmt::format("the URL '{}': {}", without_password(text), why)};
  };
  std::string_view left = text;
  Url url;
  if (left.starts_with(kScheme)) {
    left.remove_prefix(kScheme.size());
  } else if (left.starts_with(kTlsScheme)) {
    left.remove_prefix(kTlsScheme.size());
    url.tls = true;
    url.port = kTlsPort;
  } else if (left.find("://") != std::string_view::npos) {
    return refused("only http:// and https:// are spoken");
  }
  if (const std::size_t slash = left.find('/'); slash != std::string_view::npos) {
    url.prefix = left.substr(slash);
    while (url.prefix.ends_with('/')) url.prefix.pop_back();
    left = left.substr(0, slash);
  }
  if (const std::size_t at = left.rfind('@'); at != std::string_view::npos) {
    const std::string_view login = left.substr(0, at);
    const std::size_t colon = login.find(':');
    url.user = decoded(login.substr(0, colon));
    url.password = colon == std::string_view::npos ? "" : decoded(login.substr(colon + 1));
    left.remove_prefix(at + 1);
  }
  const std::size_t colon = left.rfind(':');
  // The colons of [::1] are its own.
  if (colon != std::string_view::npos && left.find(']', colon) == std::string_view::npos) {
    const std::string_view port = left.substr(colon + 1);
    const char* end = port.data() + port.size();
    const auto [stopped, error] = std::from_chars(port.data(), end, url.port);
    if (error != std::errc() || stopped != end || url.port == 0) {
      return refused("the port has to be a number from 1 to 65535");
    }
    left = left.substr(0, colon);
  }
  if (left.starts_with('[') && left.ends_with(']')) {
    left = left.substr(1, left.size() - 2);
  } else if (left.find(':') != std::string_view::npos) {
    return refused("an IPv6 address stands in brackets, [::1]");
  }
  if (left.empty()) return refused("the host is missing");
  url.host = left;
  return url;
}

Result<Url> url_of(const CommandLine& line, const std::string& preset,
                   const std::string& own_host) {
  if (line.has("url")) return parse_url(line.value("url", ""));
  Url url;
  if (!preset.empty()) {
    auto parsed = parse_url(preset);
    if (!parsed.ok()) return parsed;
    url = std::move(parsed).value();
  }
  const std::string node = line.value("node", "");
  const std::size_t at = node.rfind('@');
  if (at == std::string::npos) return url;
  const std::string host = node.substr(at + 1);
  // By that name a node of this machine may not be reachable: it listens on loopback by default.
  if (host != own_host && !host.starts_with(own_host + ".")) url.host = host;
  return url;
}

Result<Ways> ways_of(const CommandLine& line, const Presets& presets) {
  Ways ways;
  if (line.has("data-dir")) {
    if (line.has("url"))
      return Status{Code::kInvalid, "--url and --data-dir each name a node: give one of them"};
    ways.data_dirs = {{line.value("data-dir", "")}};
    return ways;
  }
  auto url = url_of(line, presets.url, presets.own_host);
  RT_TRY(url.status());
  ways.url = std::move(url).value();
  if (line.has("url") || !presets.url.empty()) return ways;
  if (ways.url->host != Url().host) ways.foreign_node = line.value("node", "");
  if (presets.data_dir.empty()) {
    ways.data_dirs = {{runtime::kSystemDataDir}, {runtime::kCurrentDataDir, true}};
  } else {
    ways.data_dirs = {{presets.data_dir}};
    if (ways.foreign_node.empty()) ways.url.reset();
  }
  return ways;
}

}  // namespace ringtail::ctl
