// Shovels and federation links.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

// A column's name, and the field of the API that fills it.
using BridgeColumn = std::pair<const char*, const char*>;

int print_bridges(Context& context, const Json& rows, std::span<const BridgeColumn> columns) {
  Table table;
  for (const auto& [column, source] : columns) table.columns.emplace_back(column);
  for (const Json& row : rows) {
    std::vector<Json> cells;
    cells.reserve(columns.size());
    for (const auto& [column, source] : columns) cells.push_back(field(row, source));
    table.add(std::move(cells));
  }
  return context.print(table);
}

bool get_bridges(Context& context, std::vector<std::string> path, Json& rows, int& code) {
  if (!context.line.has("vhost")) return context.get(path, rows, code);
  path.insert(path.begin() + 1, context.line.vhost());
  return context.vhost_exists(context.line.vhost(), code) && context.get(path, rows, code);
}

int shovel_status(Context& context) {
  static constexpr std::array<BridgeColumn, 17> kColumns = {
      {{"name", "name"},
       {"vhost", "vhost"},
       {"type", "type"},
       {"state", "state"},
       {"blocked_status", "blocked_status"},
       {"node", "node"},
       {"source", "src_uri"},
       {"source_queue", "src_queue"},
       {"source_exchange", "src_exchange"},
       {"destination", "dest_uri"},
       {"destination_queue", "dest_queue"},
       {"destination_exchange", "dest_exchange"},
       {"forwarded", "forwarded"},
       {"redelivered", "redelivered"},
       {"pending", "pending"},
       {"last_changed", "timestamp"},
       {"termination_reason", "reason"}}};
  context.banner("Listing shovels ...");
  Json rows;
  int code = kExitOk;
  return get_bridges(context, {"shovels"}, rows, code) ? print_bridges(context, rows, kColumns)
                                                       : code;
}

int federation_status(Context& context) {
  static constexpr std::array<BridgeColumn, 14> kColumns = {
      {{"id", "id"},
       {"vhost", "vhost"},
       {"type", "type"},
       {"exchange", "exchange"},
       {"upstream_exchange", "upstream_exchange"},
       {"queue", "queue"},
       {"upstream_queue", "upstream_queue"},
       {"upstream", "upstream"},
       {"uri", "uri"},
       {"status", "status"},
       {"node", "node"},
       {"forwarded", "forwarded"},
       {"last_changed", "timestamp"},
       {"error", "error"}}};
  context.banner("Listing federation links ...");
  std::vector<std::string> path = {"federation-links"};
  if (context.line.has("only-down")) path.insert(path.end(), {"state", "down"});
  Json rows;
  int code = kExitOk;
  return get_bridges(context, path, rows, code) ? print_bridges(context, rows, kColumns) : code;
}

// Empty if there is no such static shovel, or the user may not list shovels.
std::vector<std::string> nodes_of_static_shovel(Context& context, const std::string& name) {
  std::vector<std::string> nodes;
  Reply reply;
  int code = kExitOk;
  if (!context.send({"GET", path_of({"shovels"})}, reply, code) || !reply.good()) return nodes;
  for (const Json& row : reply.json()) {
    if (field(row, "type") == "static" && field(row, "name") == name) {
      nodes.push_back(row.value("node", ""));
    }
  }
  return nodes;
}

int change_bridge(Context& context, bool shovel, const std::string& action,
                  std::string_view doing) {
  const std::string& name = context.argument(0);
  const std::string vhost = context.line.vhost();
  const char* kind = shovel ? "shovel" : "federation upstream";
  context.banner(fmt::format("{} {} \"{}\" in vhost \"{}\" ...", doing, kind, name, vhost));
  int code = kExitOk;
  if (!context.vhost_exists(vhost, code)) return code;
  std::string path = shovel ? path_of({"shovels", "vhost", vhost, name})
                            : path_of({"federation-upstreams", vhost, name});
  if (shovel && action.empty()) path = path_of({"parameters", "shovel", vhost, name});
  if (!action.empty()) path += "/" + action;
  Reply reply;
  const bool posts = action == "start" || action == "pause";
  if (!context.send({posts ? "POST" : "DELETE", path}, reply, code)) return code;
  if (reply.status != 404) return reply.good() ? context.done() : context.refused(reply);
  const auto nodes = shovel ? nodes_of_static_shovel(context, name) : std::vector<std::string>();
  if (!nodes.empty()) {
    return context.fail(kExitUnavailable,
                        fmt::format("Shovel '{}' is static, and this command is for dynamic ones. "
                                    "To change, remove or restart it, edit advanced.config and "
                                    "restart the node: {}",
                                    name, fmt::join(nodes, ", ")));
  }
  return context.fail(kExitUnavailable,
                      fmt::format("There is no {} '{}' in vhost '{}'", kind, name, vhost));
}

int restart_federation_link(Context& context) {
  const std::string& id = context.argument(0);
  context.banner(fmt::format("Restarting federation link {} ...", id));
  Json links;
  int code = kExitOk;
  if (!context.get({"federation-links"}, links, code)) return code;
  const auto link = std::find_if(links.begin(), links.end(),
                                 [&id](const Json& one) { return field(one, "id") == id; });
  if (link == links.end() || !field(*link, "node").is_string()) {
    return context.fail(kExitUnavailable,
                        fmt::format("No running federation link has the ID '{}'", id));
  }
  return context.change({"DELETE", path_of({"federation-links", "vhost", link->value("vhost", ""),
                                            id, link->value("node", ""), "restart"})});
}

}  // namespace

std::span<const Command> bridge_commands() {
  static constexpr std::string_view kGroup = "Shovels and federation";
  static constexpr std::string_view kNamed = "[--vhost <vhost>] <name>";
  static constexpr std::array kCommands = {
      Command{kGroup, "delete_shovel", kNamed, "Deletes a shovel", 1, 1, "vhost",
              [](Context& context) { return change_bridge(context, true, "", "Deleting"); }},
      Command{kGroup, "federation_status", "[--vhost <vhost>] [--only-down]",
              "Lists the federation links of the cluster", 0, 0, "vhost only-down",
              federation_status},
      Command{kGroup, "pause_federation_upstream", kNamed,
              "Stops the links of an upstream and keeps its queues", 1, 1, "vhost",
              [](Context& context) { return change_bridge(context, false, "pause", "Pausing"); }},
      Command{kGroup, "pause_shovel", kNamed, "Stops a shovel and keeps its definition", 1, 1,
              "vhost",
              [](Context& context) { return change_bridge(context, true, "pause", "Pausing"); }},
      Command{kGroup, "restart_federation_link", "<link_id>", "Reconnects a federation link", 1, 1,
              "", restart_federation_link},
      Command{
          kGroup, "restart_shovel", kNamed, "Reconnects a shovel, or starts a paused one", 1, 1,
          "vhost",
          [](Context& context) { return change_bridge(context, true, "restart", "Restarting"); }},
      Command{kGroup, "shovel_status", "[--vhost <vhost>]", "Lists the shovels of the cluster", 0,
              0, "vhost", shovel_status},
      Command{kGroup, "start_federation_upstream", kNamed, "Starts a paused upstream", 1, 1,
              "vhost",
              [](Context& context) { return change_bridge(context, false, "start", "Starting"); }},
      Command{kGroup, "start_shovel", kNamed, "Starts a paused shovel", 1, 1, "vhost",
              [](Context& context) { return change_bridge(context, true, "start", "Starting"); }},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
