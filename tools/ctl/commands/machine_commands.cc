// What the node's process was started with, what it sees of its machine, and how its threads do.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <ostream>

#include "broker/runtime/os/resolver.h"
#include "tools/ctl/columns.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

int command_line_arguments(Context& context) {
  context.banner_of_node("Command line arguments of node ", " ...");
  int code = kExitOk;
  Json process;
  if (!context.get({"app", "process"}, process, code)) return code;
  return context.print_lines(field(process, "arguments"));
}

int os_env(Context& context) {
  context.banner_of_node("Listing RabbitMQ-specific environment variables defined on node ", "...");
  int code = kExitOk;
  Json process;
  if (!context.get({"app", "process"}, process, code)) return code;
  const Json& variables = field(process, "variables");
  if (context.json()) return context.print_result({{"variables", variables}});
  for (const auto& variable : variables.items()) {
    context.out << variable.key() << '=' << cell_text(variable.value()) << '\n';
  }
  return kExitOk;
}

const char* rotation_advice(const Json& state) {
  if (state == "single") return "All nodes use the same cookie and accept no other.";
  if (state == "rotating") return "The nodes use different cookies. Keep the previous cookie.";
  if (state == "previous_unused") {
    return "All nodes use the same cookie. Remove the previous cookie, and restart each node that "
           "still accepts it.";
  }
  return "A node is down, unreachable or older than 0.4.0, or its cookie differs: run "
         "cookie_status on that node to see which. Keep any previous cookie.";
}

int cookie_status(Context& context) {
  context.banner("Asking all nodes for the fingerprints of their cookies ...");
  int code = kExitOk;
  Json answer;
  if (!context.get({"cookies"}, answer, code)) return code;
  if (context.json()) return context.print_result(answer);
  for (const Json& node : field(answer, "nodes")) {
    const Json& cookie = field(node, "cookie");
    const Json& previous = field(node, "previous_cookie");
    context.out << fmt::format("{}: {}{}\n", cell_text(field(node, "node")),
                               cookie.is_null() ? "unknown" : cell_text(cookie),
                               previous.is_null() ? "" : ", also accepts " + cell_text(previous));
  }
  return context.done(rotation_advice(field(answer, "state")));
}

int erlang_cookie_hash(Context& context) {
  context.banner_of_node("Asking node ", " its Erlang cookie hash...");
  int code = kExitOk;
  Json process;
  if (!context.get({"app", "process"}, process, code)) return code;
  const std::string hash = cell_text(field(process, "cookie_hash"));
  return hash.empty() ? context.needs_app_running() : context.print_value(hash);
}

// --- names ---------------------------------------------------------------------------------------

int resolve_hostname(Context& context) {
  const std::string& host = context.argument(0);
  const std::string given = context.line.value("address-family", "IPv4");
  const bool ipv6 = given == "ipv6" || given == "IPv6";
  if (!ipv6 && given != "ipv4" && given != "IPv4") {
    return context.bad_argument(
        fmt::format("unsupported IP address family {}. Valid values are: ipv4, ipv6", given));
  }
  const std::string what = fmt::format("hostname {} to {} addresses...", host, given);
  Json found;
  int code = kExitOk;
  if (context.line.has("offline")) {
    context.banner("Resolving " + what);
    const auto here = runtime::addresses_of_host(host, ipv6);
    found = here.ok() ? Json{{"addresses", here.value()}} : Json{{"reason", here.status().text()}};
  } else {
    context.banner_of_node("Asking node ", " to resolve " + what);
    if (!context.get({"app", "resolver", ipv6 ? "ipv6" : "ipv4", host}, found, code)) return code;
  }
  const Json& addresses = field(found, "addresses");
  if (addresses.empty()) {
    return context.fail(kExitData, fmt::format("Hostname does not resolve ({})",
                                               cell_text(field(found, "reason"))));
  }
  if (!context.json()) return context.print_lines(addresses);
  return context.print_result(
      {{"address_family", given}, {"addresses", addresses}, {"hostname", host}});
}

int resolver_info(Context& context) {
  runtime::ResolverSettings settings;
  if (context.line.has("offline")) {
    context.banner("Displaying the hostname resolver configuration of this machine...");
    settings = runtime::resolver_settings();
  } else {
    context.banner_of_node("Asking node ",
                           " for its effective hostname resolver (inetrc) configuration...");
    int code = kExitOk;
    Json told;
    if (!context.get({"app", "resolver"}, told, code)) return code;
    field(told, "lookup").get_to(settings.lookup);
    field(told, "name_servers").get_to(settings.name_servers);
    field(told, "search").get_to(settings.search);
  }
  const std::string lookup = fmt::format("{}", fmt::join(settings.lookup, ", "));
  if (context.json()) {
    return context.print_result({{"resolver",
                                  {{"hosts_file", runtime::kHostsFile},
                                   {"lookup", lookup},
                                   {"resolv_conf", runtime::kResolverFile}}}});
  }
  return context.done(fmt::format(
      "Lookup order: {}\nHosts file: {}\nResolver conf file: {}\nName servers: {}\nSearch: {}",
      lookup, runtime::kHostsFile, runtime::kResolverFile, fmt::join(settings.name_servers, ", "),
      fmt::join(settings.search, ", ")));
}

// --- TLS -----------------------------------------------------------------------------------------

int cipher_suites(Context& context) {
  if (context.line.value("format", "openssl") != "openssl") {
    return context.bad_argument("the only format is openssl, which ssl_options.ciphers takes");
  }
  context.banner("Listing available cipher suites in OpenSSL format");
  int code = kExitOk;
  Json suites;
  const std::string path = fmt::format("app/cipher-suites?all={}", context.line.has("all"));
  return context.ask({"GET", path}, suites, code) ? context.print_lines(suites) : code;
}

int certificates(Context& context) {
  context.banner_of_node("Certificates of node ", " ...");
  int code = kExitOk;
  Json rows;
  if (!context.get({"app", "certificates"}, rows, code)) return code;
  return context.print(table_of(members_as_columns({"protocol", "interface", "port", "certfile",
                                                    "cacertfile", "certificate"}),
                                rows));
}

// --- threads -------------------------------------------------------------------------------------

// False: one does not answer, and the error is printed.
bool ask_shards(Context& context, Json& shards, int& code) {
  if (!context.get({"app", "shards"}, shards, code)) return false;
  Json silent = Json::array();
  for (const Json& shard : shards) {
    if (field(shard, "answered") != true) silent.push_back(field(shard, "shard"));
  }
  if (shards.empty()) code = context.needs_app_running();
  if (!silent.empty())
    code = context.fail(kExitUnavailable, "These shards do not answer: " + cell_text(silent));
  return code == kExitOk;
}

int maybe_stuck(Context& context) {
  context.banner_of_node("Asking node ", " whether all its shards answer...");
  int code = kExitOk;
  Json shards;
  if (!ask_shards(context, shards, code)) return code;
  double longest_us = 0;
  for (const Json& shard : shards) longest_us = std::max(longest_us, shard.value("waited_us", 0.0));
  return context.done(
      fmt::format("{} shards answered within {:.1f} ms.\nFound 0 suspicious processes.",
                  shards.size(), longest_us / 1000));
}

int runtime_thread_stats(Context& context) {
  std::uint32_t interval_s = 5;
  int code = kExitOk;
  if (!context.number("sample-interval", interval_s, code)) return code;
  context.banner_of_node("Will collect runtime thread stats on ",
                         fmt::format(" for {} seconds...", interval_s));
  Json before;
  Json after;
  if (!ask_shards(context, before, code)) return code;
  for (std::uint64_t ms = 0; ms / 1000 < interval_s && context.api.pause();) ms += kPauseMs;
  if (!ask_shards(context, after, code)) return code;
  Table table{{"shard", "user_percent", "system_percent", "idle_percent"}, {}};
  for (std::size_t shard = 0; shard < after.size(); ++shard) {
    const auto grown = [&](const char* name) {
      return after.at(shard).value(name, 0.0) - before.at(shard).value(name, 0.0);
    };
    const double all = std::max(grown("clock_us"), 1.0);
    const auto percent = [all](double us) {
      return std::round(std::max(us, 0.0) / all * 1e3) / 10;
    };
    table.add({shard, percent(grown("user_us")), percent(grown("system_us")),
               percent(all - grown("user_us") - grown("system_us"))});
  }
  return context.print(table);
}

}  // namespace

std::span<const Command> machine_commands() {
  static constexpr std::string_view kGroup = "Diagnostics";
  static constexpr std::array kCommands = {
      Command{kGroup, "certificates", "", "Lists the TLS certificates that are in use", 0, 0, "",
              certificates},
      Command{kGroup, "cipher_suites", "[--all] [--format openssl]",
              "Lists the cipher suites enabled for AMQP over TLS", 0, 0, "all format",
              cipher_suites,
              "With --all, ignores ssl_options and lists the default cipher suites."},
      Command{kGroup, "command_line_arguments", "", "Displays the node's command-line arguments", 0,
              0, "", command_line_arguments},
      Command{kGroup, "cookie_status", "",
              "Compares the nodes' cookies, and says if the previous one is needed", 0, 0, "",
              cookie_status},
      Command{kGroup, "erlang_cookie_hash", "",
              "Displays a hash of the cluster cookie, to compare between nodes", 0, 0, "",
              erlang_cookie_hash},
      Command{kGroup, "maybe_stuck", "", "Fails if a shard (event loop thread) does not respond", 0,
              0, "", maybe_stuck, "A shard has 10 seconds to reply."},
      Command{kGroup, "os_env", "",
              "Lists the node's RABBITMQ_* and RINGTAIL_* environment variables", 0, 0, "", os_env,
              "Values that may be secrets are masked.\n"
              "Only files, directories, ports and names are shown."},
      Command{kGroup, "resolve_hostname", "<hostname> [--address-family <ipv4|ipv6>] [--offline]",
              "Resolves a hostname on the node and displays its addresses", 1, 1,
              "address-family offline", resolve_hostname,
              "With --offline, resolves it on this machine without contacting a node."},
      Command{kGroup, "resolver_info", "[--offline]",
              "Displays the node's hostname resolver configuration", 0, 0, "offline",
              resolver_info},
      Command{kGroup, "runtime_thread_stats", "[--sample-interval|-i <seconds>]",
              "Displays the CPU use of each shard (event loop thread)", 0, 0, "sample-interval",
              runtime_thread_stats, "The default sample interval is 5 seconds."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
