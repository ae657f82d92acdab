#include "tools/ctl/url.h"

#include <fmt/format.h>

#include <string_view>

#include "broker/runtime/os/machine.h"
#include "broker/runtime/text/percent.h"
#include "broker/runtime/text/url_parts.h"

namespace ringtail::ctl {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

constexpr std::uint16_t kTlsPort = 15671;

}  // namespace

Result<Url> parse_url(const std::string& text) {
  const auto refused = [&](std::string_view why) {
    return Status{Code::kInvalid, fmt::format("the URL '{}': {}", without_password(text), why)};
  };
  const runtime::UrlParts parts = runtime::split_url(text, runtime::UrlQuery::kNever);
  Url url;
  url.tls = parts.scheme == "https";
  if (!url.tls && parts.scheme.value_or("http") != "http") {
    return refused("only http:// and https:// are supported");
  }
  if (parts.port.value_or("").find(':') != std::string_view::npos ||
      (!parts.bracketed && parts.host.find(':') != std::string_view::npos)) {
    return refused("an IPv6 address must be in brackets, [::1]");
  }
  const auto port = parts.port_or(url.tls ? kTlsPort : url.port);
  if (!port) return refused("the port has to be a number from 1 to 65535");
  if (parts.host.empty()) return refused("the host is missing");
  url.host = parts.host;
  url.port = *port;
  if (parts.user) {
    url.user = runtime::percent_decode_leniently(*parts.user);
    url.password = runtime::percent_decode_leniently(parts.password.value_or(""));
  }
  url.prefix = parts.target;
  while (url.prefix.ends_with('/')) url.prefix.pop_back();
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
