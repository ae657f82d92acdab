// All that the other commands show of a node and its cluster, one after the other, for support.
#include <fmt/format.h>

#include <array>
#include <ostream>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

struct Part {
  std::string_view command;
  std::vector<std::string> columns = {};
};

// False: it failed, and the error is printed.
bool show(Context& context, const Part& part, const std::string& vhost, int& code) {
  CommandLine line = context.line;
  line.command = part.command;
  line.arguments = part.columns;
  if (!vhost.empty()) line.options["vhost"] = vhost;
  Context of_part(line, context.api, context.in, context.out, context.err);
  code = find_command(part.command)->run(of_part);
  context.out << '\n';
  return code == kExitOk;
}

int report(Context& context) {
  static const std::array kOfCluster = {
      Part{"status"},
      Part{"cluster_status"},
      Part{"environment"},
      Part{"list_connections",
           {"pid", "name", "port", "peer_port", "host", "peer_host", "ssl", "state", "channels",
            "protocol", "auth_mechanism", "user", "vhost", "timeout", "frame_max", "connected_at"}},
      Part{"list_channels",
           {"pid", "connection", "name", "number", "user", "vhost", "transactional", "confirm",
            "consumer_count", "messages_unacknowledged", "messages_unconfirmed", "prefetch_count"}},
  };
  static const std::array kOfVhost = {
      Part{"list_queues",
           {"name", "pid", "owner_pid", "durable", "auto_delete", "arguments", "policy", "state",
            "type", "messages_ready", "messages_unacknowledged", "messages", "consumers", "memory",
            "slave_pids", "synchronised_slave_pids"}},
      Part{"list_exchanges", {"name", "type", "durable", "auto_delete", "arguments", "policy"}},
      Part{"list_bindings"},
      Part{"list_consumers"},
      Part{"list_permissions"},
      Part{"list_policies"},
      Part{"list_global_parameters"},
      Part{"list_parameters"},
  };
  context.banner_of_node("Reporting server status of node ", " ...\n");
  int code = kExitOk;
  for (const Part& part : kOfCluster) {
    if (!show(context, part, "", code)) return code;
  }
  Json vhosts;
  if (!context.get({"vhosts"}, vhosts, code)) return code;
  for (const Json& vhost : vhosts) {
    for (const Part& part : kOfVhost) {
      if (!show(context, part, cell_text(field(vhost, "name")), code)) return code;
    }
  }
  return code;
}

}  // namespace

std::span<const Command> report_commands() {
  static constexpr std::array kCommands = {
      Command{"Diagnostics", "report", "",
              "Displays status, configuration and all listings, for bug reports", 0, 0, "", report},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
