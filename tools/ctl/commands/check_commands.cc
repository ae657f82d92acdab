// Health checks: the exit code is what counts.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <ostream>

#include "tools/ctl/command.h"
#include "tools/ctl/named_node.h"
#include "tools/ctl/node_facts.h"

namespace ringtail::ctl {

namespace {

int ping(Context& context) {
  context.banner(fmt::format("Will ping the node at {} ...", context.api.where()));
  // The process counts, whether its app runs or not.
  const auto who = ask_who(context.api, {});
  if (!who.ok()) return context.fail(who.status());
  return who.value().good() ? context.done("Ping succeeded") : context.refused(who.value());
}

int check_running(Context& context) {
  context.banner_of_node("Checking if RabbitMQ is running on node ", " ...");
  int code = kExitOk;
  std::string text;
  if (const bool running = app_runs(context, text, code); code != kExitOk || running) {
    return code == kExitOk ? context.done(text) : code;
  }
  return context.fail(kExitUnavailable, text);
}

int server_version(Context& context) {
  context.banner_of_node("Asking node ", " for its RabbitMQ version...");
  Json overview;
  int code = kExitOk;
  if (!context.get({"overview"}, overview, code)) return code;
  return context.print_value(cell_text(field(overview, "rabbitmq_version")));
}

// Empty: the host that the node is asked at.
std::string address_of(const Context& context, const Json& listener) {
  if (context.line.has("address") || !context.api.local()) return context.line.value("address", "");
  const std::string address = cell_text(field(listener, "interface"));
  if (address == "0.0.0.0" || address == "[::]") return "";
  return address.starts_with('[') ? address.substr(1, address.size() - 2) : address;
}

int check_port_connectivity(Context& context) {
  context.banner_of_node("Testing TCP connections to all active listeners on node ", " ...");
  NodeFacts facts;
  int code = kExitOk;
  if (!read_node_facts(context, facts, code)) return code;
  std::vector<std::uint16_t> good;
  std::vector<std::uint16_t> bad;
  for (const Json& listener : listeners_of(facts.overview, facts.name)) {
    const auto port = field(listener, "port").get<std::uint16_t>();
    const bool connected = context.api.connects(address_of(context, listener), port);
    std::vector<std::uint16_t>& ports = connected ? good : bad;
    if (std::find(ports.begin(), ports.end(), port) == ports.end()) ports.push_back(port);
  }
  if (!bad.empty()) {
    return context.fail(kExitUnavailable,
                        fmt::format("Connection to ports of the following listeners on node {} "
                                    "failed: {}",
                                    facts.name, fmt::join(bad, ", ")));
  }
  return context.done(fmt::format("Successfully connected to ports {} on node {}.",
                                  fmt::join(good, ", "), facts.name));
}

int listeners(Context& context) {
  NodeFacts facts;
  int code = kExitOk;
  if (!read_node_facts(context, facts, code)) return code;
  context.banner(fmt::format("Asking node {} to report its protocol listeners ...", facts.name));
  const Json rows = listeners_of(facts.overview, facts.name);
  if (context.json()) {
    context.out << json_line(Json{{"result", "ok"}, {"node", facts.name}, {"listeners", rows}})
                << '\n';
    return kExitOk;
  }
  for (const Json& listener : rows) context.out << listener_text(listener) << '\n';
  return kExitOk;
}

int check_alarms_of(Context& context, const char* check, std::string_view none) {
  context.banner_of_node("Asking node ", " to report any local resource alarms ...");
  int code = kExitOk;
  Reply reply;
  if (!context.send({"GET", path_of({"health", "checks", check})}, reply, code)) return code;
  if (reply.good()) return context.done(fmt::format("Node {} reported {}", context.node(), none));
  std::vector<std::string> ringing;
  const Json answer = reply.json();
  for (const Json& alarm : field(answer, "alarms")) ringing.push_back(alarm_text(alarm));
  if (ringing.empty()) return context.refused(reply);
  return context.fail(kExitUnavailable, fmt::format("{}", fmt::join(ringing, "\n")));
}

int check_local_alarms(Context& context) {
  return check_alarms_of(context, "local-alarms", "no local alarms");
}

int check_alarms(Context& context) {
  return check_alarms_of(context, "alarms", "no alarms, local or clusterwide");
}

int check_virtual_hosts(Context& context) {
  context.banner_of_node("Checking if all vhosts are running on node ", " ...");
  int code = kExitOk;
  Reply reply;
  if (!context.send({"GET", "health/checks/virtual-hosts"}, reply, code)) return code;
  if (!reply.good()) return context.refused(reply);
  return context.done(fmt::format("Node {} reported all vhosts as running", context.node()));
}

int check_ready(Context& context) {
  context.banner_of_node("Checking if node ", " is ready to serve clients ...");
  int code = kExitOk;
  Json answer;
  if (!context.get({"health", "checks", "ready-to-serve-clients"}, answer, code)) return code;
  return context.done(fmt::format("Node {} is ready to serve clients", context.node()));
}

// `what` is a port or a protocol; `found` the member of the answer with those that there are, which
// `others` introduces.
int check_listener(Context& context, const std::string& what, const char* path, const char* found,
                   const char* others) {
  int code = kExitOk;
  Reply reply;
  const std::string& wanted = context.argument(0);
  if (!context.send({"GET", path_of({"health", "checks", path, wanted})}, reply, code)) return code;
  if (reply.good()) {
    return context.done(
        fmt::format("A listener for {} is running on node {}.", what, context.node()));
  }
  Json listening = field(reply.json(), found);
  if (!listening.is_array()) return context.refused(reply);
  std::sort(listening.begin(), listening.end());
  const std::string there = cell_text(listening);
  return context.fail(kExitUnavailable,
                      fmt::format("No listener for {} is active on node {}. "
                                  "Found listeners {}: {}",
                                  what, context.node(), others, there.substr(1, there.size() - 2)));
}

int check_port_listener(Context& context) {
  const std::string& port = context.argument(0);
  context.banner(fmt::format("Asking node {} if there's an active listener on port {} ...",
                             context.node(), port));
  return check_listener(context, "port " + port, "port-listener", "ports",
                        "that use the following ports");
}

int check_protocol_listener(Context& context) {
  const std::string& protocol = context.argument(0);
  context.banner(fmt::format("Asking node {} if there's an active listener for protocol {} ...",
                             context.node(), protocol));
  return check_listener(context, "protocol " + protocol, "protocol-listener", "protocols",
                        "for the following protocols");
}

}  // namespace

std::span<const Command> check_commands() {
  static constexpr std::string_view kGroup = "Health checks";
  static constexpr std::array kCommands = {
      Command{kGroup, "check_alarms", "", "Fails if a resource alarm is in effect on any node", 0,
              0, "", check_alarms},
      Command{kGroup, "check_local_alarms", "",
              "Fails if a resource alarm is in effect on this node", 0, 0, "", check_local_alarms},
      Command{kGroup, "check_port_connectivity", "[--address <address>]",
              "Fails if any of the node's listeners rejects a TCP connection", 0, 0, "address",
              check_port_connectivity},
      Command{kGroup, "check_port_listener", "<port>",
              "Fails if the node has no listener on the given port", 1, 1, "", check_port_listener},
      Command{kGroup, "check_protocol_listener", "<protocol>",
              "Fails if the node has no listener for the given protocol", 1, 1, "",
              check_protocol_listener},
      Command{kGroup, "check_ready", "",
              "Fails unless the node accepts clients and can reach a majority", 0, 0, "",
              check_ready},
      Command{kGroup, "check_running", "", "Fails if the broker application is not running", 0, 0,
              "", check_running},
      Command{kGroup, "check_virtual_hosts", "", "Fails if any virtual host is not running", 0, 0,
              "", check_virtual_hosts},
      Command{kGroup, "listeners", "", "Lists the node's listeners", 0, 0, "", listeners},
      Command{kGroup, "ping", "", "Fails if the node does not respond", 0, 0, "", ping},
      Command{kGroup, "server_version", "", "Displays the RabbitMQ version that the node reports",
              0, 0, "", server_version},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
