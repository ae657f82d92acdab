#include "tools/ctl/migrate/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <istream>
#include <string_view>
#include <utility>

#include "broker/runtime/text/parse_number.h"
#include "tools/ctl/files.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

Status bad_option(std::string text) { return {Code::kInvalid, std::move(text)}; }

std::vector<std::string> comma_separated(const std::string& list) {
  std::vector<std::string> items;
  for (std::size_t begin = 0; begin <= list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    items.push_back(list.substr(begin, end - begin));
    begin = end + 1;
  }
  return items;
}

Result<std::string> read_password(const Context& context) {
  const std::string path = context.line.value("password-file", "");
  std::string text;
  if (path == "-") {
    std::getline(context.in, text);
  } else {
    auto read = read_file(path);
    RT_TRY(read.status());
    text = std::move(read).value();
  }
  text.resize(std::min(text.find_first_of("\r\n"), text.size()));
  if (text.empty()) return bad_option(fmt::format("--password-file {} holds no password", path));
  return text;
}

Status read_remotes(const Context& context, Settings& settings) {
  const std::string list = context.line.value(settings.remote_option(), "");
  if (list.empty()) return bad_option("--from or --to must name the other broker's management URL");
  for (const std::string& item : comma_separated(list)) {
    const auto url = parse_url(item);
    // An unescaped character may have cut a password in two, so no part of the list is quoted.
    const bool misplaced_login = item.find('@') != std::string::npos && !settings.remotes.empty() &&
                                 url.ok() && url.value().user != settings.remotes.front().user;
    if (!url.ok() || misplaced_login || url.value().prefix.find('@') != std::string::npos) {
      return bad_option(fmt::format(
          "--{} takes URLs like http[s]://user@host:port with one user, separated by commas, "
          "not '{}'. Percent-encode any comma or slash in a password",
          settings.remote_option(), without_password(list)));
    }
    settings.remotes.push_back(url.value());
  }
  Url login = settings.remotes.front();
  const std::string& preset =
      settings.outbound ? context.destination_password : context.source_password;
  if (context.line.has("password-file")) {
    auto password = read_password(context);
    RT_TRY(password.status());
    login.password = std::move(password).value();
  } else if (!preset.empty() && (login.password.empty() || list.find('@') == std::string::npos)) {
    login.password = preset;
  }
  if (login.password.empty()) {
    return bad_option(fmt::format(
        "the password of '{}' is missing: use --password-file or RINGTAILCTL_{}_PASSWORD",
        login.user, settings.outbound ? "TO" : "FROM"));
  }
  for (Url& url : settings.remotes) {
    url.user = login.user;
    url.password = login.password;
  }
  return {};
}

Status read_endpoints(const std::string& list, Settings& settings) {
  for (const std::string& item : comma_separated(list)) {
    AmqpEndpoint endpoint{.tls = item.starts_with("amqps://"), .host = {}};
    const std::string_view scheme = endpoint.tls ? "amqps://" : "amqp://";
    const std::size_t query = std::min(item.find('?'), item.size());
    std::string address =
        item.starts_with(scheme) ? item.substr(0, query).substr(scheme.size()) : "";
    if (address.ends_with(']') || address.find(':') == std::string::npos) {
      address += endpoint.tls ? ":5671" : ":5672";
    }
    const auto url = parse_url(address);
    if (!url.ok() || address.find_first_of("@/") != std::string::npos) {
      return bad_option(fmt::format(
          "--{}-amqp takes URIs like amqp[s]://host:port?parameters, without a user or virtual "
          "host and separated by commas, not '{}'",
          settings.remote_option(), without_password(list)));
    }
    endpoint.host = url.value().host;
    endpoint.port = url.value().port;
    endpoint.query = item.substr(query);
    settings.amqp.push_back(std::move(endpoint));
  }
  return {};
}

Status read_node_map(const std::string& list, Settings& settings) {
  for (const std::string& item : comma_separated(list)) {
    const std::size_t equals = item.find('=');
    if (equals == 0 || equals == std::string::npos || equals + 1 == item.size() ||
        !settings.node_map.emplace(item.substr(0, equals), item.substr(equals + 1)).second) {
      return bad_option(fmt::format(
          "--node-map takes OLD=NEW once for each node, separated by commas, not '{}'", item));
    }
  }
  return {};
}

Status read_count(const CommandLine& line, std::string_view option, std::uint32_t most,
                  std::uint32_t& value) {
  const std::string text = line.value(option, "");
  if (!line.has(option) || (runtime::parse_number(text, value) && value >= 1 && value <= most)) {
    return {};
  }
  return bad_option(fmt::format("--{} takes a number from 1 to {}, not '{}'", option, most, text));
}

Status read_pattern(const CommandLine& line, const std::string& option,
                    std::optional<runtime::Pattern>& pattern) {
  if (!line.has(option)) return {};
  auto compiled = runtime::Pattern::compile(line.value(option, ""));
  RT_TRY(compiled.status().within("--" + option));
  pattern = std::move(compiled).value();
  return {};
}

}  // namespace

std::string AmqpEndpoint::origin() const {
  const bool ipv6 = host.find(':') != std::string::npos;
  return fmt::format("{}://{}:{}", tls ? "amqps" : "amqp", ipv6 ? "[" + host + "]" : host, port);
}

std::string AmqpEndpoint::uri(const Url& login, const std::string& vhost) const {
  std::string text = origin();
  text.insert(text.find("//") + 2, encoded(login.user) + ":" + encoded(login.password) + "@");
  return text + "/" + encoded(vhost) + query;
}

bool Settings::selects_vhost(const std::string& name) const {
  return (!vhost || *vhost == name) && (!vhost_pattern || vhost_pattern->matches(name));
}

bool Settings::selects_queue(const std::string& name) const {
  return !definitions_only && (!queue_pattern || queue_pattern->matches(name));
}

Result<Settings> read_settings(const Context& context) {
  const CommandLine& line = context.line;
  Settings settings;
  settings.outbound = line.has("to");
  for (const char* other :
       {settings.outbound ? "from" : "to", settings.outbound ? "from-amqp" : "to-amqp"}) {
    if (!line.has(other)) continue;
    return bad_option(fmt::format("--{} does not go with --{}", other, settings.remote_option()));
  }
  RT_TRY(read_remotes(context, settings));
  const std::string amqp = fmt::format("{}-amqp", settings.remote_option());
  if (line.has(amqp)) RT_TRY(read_endpoints(line.value(amqp, ""), settings));
  if (line.has("node-map")) RT_TRY(read_node_map(line.value("node-map", ""), settings));
  if (line.has("vhost")) settings.vhost = line.vhost();
  RT_TRY(read_pattern(line, "vhost-pattern", settings.vhost_pattern));
  RT_TRY(read_pattern(line, "queue-pattern", settings.queue_pattern));
  RT_TRY(read_count(line, "window", 65'535, settings.window));
  RT_TRY(read_count(line, "concurrency", 10'000, settings.concurrency));
  RT_TRY(read_count(line, "patience", 86'400, settings.patience_s));
  settings.follow = line.has("follow");
  settings.compete = line.has("compete");
  settings.definitions_only = line.has("definitions-only");
  settings.accept_differences = line.has("accept-differences");
  for (const char* option : {"follow", "compete", "queue-pattern", "window", "concurrency"}) {
    if (!settings.definitions_only || !line.has(option)) continue;
    return bad_option(fmt::format("--{} is about messages: omit it or --definitions-only", option));
  }
  return settings;
}

}  // namespace ringtail::ctl::migrate
