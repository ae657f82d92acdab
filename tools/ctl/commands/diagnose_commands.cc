// What rabbitmq-diagnostics tells of a node.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <ostream>

#include "tools/ctl/command.h"
#include "tools/ctl/memory.h"
#include "tools/ctl/node_facts.h"

namespace ringtail::ctl {

namespace {

// An answer that scripts read from the text and from `result`; the exit code says nothing.
int verdict(Context& context, bool result, const std::string& text) {
  if (!context.json()) return context.done(text);
  context.out << json_line(Json{{"message", text}, {"result", result}}) << '\n';
  return kExitOk;
}

int is_running(Context& context) {
  context.banner_of_node("Asking node ", " for its status ...");
  int code = kExitOk;
  std::string text;
  const bool running = app_runs(context, text, code);
  return code == kExitOk ? verdict(context, running, text) : code;
}

int is_booting(Context& context) {
  context.banner_of_node("Asking node ", " for its boot status ...");
  int code = kExitOk;
  Json app;
  if (!read_app(context, app, code)) return code;
  const bool booting = field(app, "state") == "starting";
  return verdict(context, booting,
                 fmt::format("RabbitMQ on node {} {}", context.node(),
                             booting ? "is booting"
                                     : "is fully booted (check with is_running), stopped or has "
                                       "not started booting yet"));
}

// RabbitMQ's members of the answer are others when an alarm rings.
int alarms_as_json(Context& context, const Json& ringing) {
  const std::string& node = context.node();
  Json answer = {{"alarms", ringing}, {"node", node}, {"result", "ok"}};
  if (!ringing.empty()) {
    answer = {{"local", Json::array()},
              {"global", Json::array()},
              {"message", fmt::format("Node {} reported alarms", node)},
              {"result", "ok"}};
    for (const Json& alarm : ringing) {
      answer[field(alarm, "node") == node ? "local" : "global"].push_back(alarm_text(alarm));
    }
  }
  context.out << json_line(answer) << '\n';
  return kExitOk;
}

int alarms(Context& context) {
  context.banner_of_node("Asking node ", " to report any known resource alarms ...");
  Json nodes;
  int code = kExitOk;
  if (!context.get({"nodes"}, nodes, code)) return code;
  const Json ringing = cluster_alarms(nodes);
  if (context.json()) return alarms_as_json(context, ringing);
  if (ringing.empty()) {
    return context.done(
        fmt::format("Node {} reported no alarms, local or clusterwide", context.node()));
  }
  print_alarms(context, ringing);
  return kExitOk;
}

int erlang_version(Context& context) {
  context.banner_of_node("Asking node ", " for its Erlang/OTP version...");
  Json overview;
  int code = kExitOk;
  if (!context.get({"overview"}, overview, code)) return code;
  return context.done("Erlang/OTP " + cell_text(field(overview, "erlang_version")));
}

int memory_breakdown(Context& context) {
  std::string unit;
  if (!choose_size_unit(context, unit)) return kExitUsage;
  context.banner_of_node("Reporting memory breakdown on node ", "...");
  Json memory;
  int code = kExitOk;
  if (!read_memory(context, context.node(), memory, code)) return code;
  const auto parts = memory_parts(memory);
  if (context.json()) {
    Json object = Json::object();
    for (const MemoryPart& part : parts) {
      object[part.name] = {{"bytes", part.bytes}, {"percentage", part.percentage}};
    }
    context.out << json_line(object) << '\n';
    return kExitOk;
  }
  for (const MemoryPart& part : parts) {
    context.out << fmt::format("{}: {} ({}%)\n", part.name, size_text(part.bytes, unit),
                               part.percentage);
  }
  return kExitOk;
}

int check_certificate_expiration(Context& context) {
  constexpr std::array<std::string_view, 4> kUnits = {"days", "weeks", "months", "years"};
  const std::string within = context.line.value("within", "4");
  const std::string unit = context.line.value("unit", "weeks");
  if (std::find(kUnits.begin(), kUnits.end(), unit) == kUnits.end()) {
    return context.misused(fmt::format("unit '{}' is not supported. Please use one of: {}", unit,
                                       fmt::join(kUnits, ", ")));
  }
  context.banner_of_node("Checking certificate expiration on node ", " ...");
  int code = kExitOk;
  Reply reply;
  if (!context.send({"GET", path_of({"health", "checks", "certificate-expiration", within, unit})},
                    reply, code)) {
    return code;
  }
  if (reply.good()) {
    return context.done(fmt::format("No certificates are expiring within {} {}.", within, unit));
  }
  const Json answer = reply.json();
  const Json& expired = field(answer, "expired");
  if (!expired.is_array()) return context.refused(reply);
  std::string text =
      fmt::format("{} has certificates that expire or cannot be used:", context.node());
  for (const Json& listener : expired) {
    text +=
        fmt::format("\n{} port {} on {}:", cell_text(field(listener, "protocol")),
                    cell_text(field(listener, "port")), cell_text(field(listener, "interface")));
    for (const char* file : {"certfile", "cacertfile"}) {
      const Json& dates = field(listener, (std::string(file) + "_expires_on").c_str());
      if (dates.empty()) continue;
      text += fmt::format(" {} {}", cell_text(field(listener, file)), cell_text(dates));
    }
  }
  return context.fail(kExitUnavailable, text);
}

int node_health_check(Context& context) {
  context.banner_of_node("Checking health of node ", " ...");
  int code = kExitOk;
  Json health;
  if (!context.get({"healthchecks", "node"}, health, code)) return code;
  if (field(health, "status") == "ok") return context.done("Health check passed");
  return context.fail(kExitSoftware, fmt::format("health check failed. Message: {}",
                                                 cell_text(field(health, "reason"))));
}

int tls_versions(Context& context) {
  context.banner("Listing all TLS versions supported by the runtime...");
  return context.done("tlsv1.3\ntlsv1.2");
}

}  // namespace

std::span<const Command> diagnose_commands() {
  static constexpr std::string_view kGroup = "Diagnostics";
  static constexpr std::array kCommands = {
      Command{kGroup, "alarms", "", "Lists the resource alarms in effect in the cluster", 0, 0, "",
              alarms},
      Command{kGroup, "check_certificate_expiration", "[--within <period>] [--unit <unit>]",
              "Fails if a listener's certificate expires within the given period", 0, 0,
              "within unit", check_certificate_expiration,
              "The unit is days, weeks, months or years. The default is --within 4 --unit weeks.",
              "--within 2 --unit months"},
      Command{kGroup, "erlang_version", "",
              "Displays the Erlang version reported for compatibility", 0, 0, "", erlang_version,
              "Ringtail has no Erlang runtime."},
      Command{kGroup, "is_booting", "", "Reports whether the node is starting", 0, 0, "",
              is_booting},
      Command{kGroup, "is_running", "", "Reports whether the broker application is running", 0, 0,
              "", is_running},
      Command{kGroup, "memory_breakdown", "[--unit <unit>]",
              "Displays the node's memory use by category", 0, 0, "unit", memory_breakdown,
              "The unit is gb (the default), mb or bytes."},
      Command{kGroup, "node_health_check", "",
              "Fails if a resource alarm is in effect on this node (legacy check)", 0, 0, "",
              node_health_check},
      Command{kGroup, "tls_versions", "", "Lists the supported TLS versions", 0, 0, "",
              tls_versions},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
