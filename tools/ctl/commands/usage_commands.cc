// Which queues and virtual hosts take the most disk, memory or load, and which are held.
#include <fmt/format.h>

#include <array>
#include <cmath>
#include <ostream>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

// False: `code` holds the exit code, and the error is printed.
bool get_usage(Context& context, Json& answer, int& code) {
  const CommandLine& line = context.line;
  const std::string by = line.value("by", "disk");
  if (by != "disk" && by != "memory" && by != "load") {
    code = context.misused(fmt::format("--by must be disk, memory or load, not '{}'.", by));
    return false;
  }
  std::uint32_t limit = 0;
  if (!context.number("limit", limit, code)) return false;
  std::string path = line.has("vhost") ? path_of({"usage", line.vhost()}) : path_of({"usage"});
  path += "?by=" + by;
  if (line.has("limit")) path += fmt::format("&count={}", limit);
  Reply reply;
  if (!context.send({"GET", path}, reply, code)) return false;
  if (reply.status == 404) {
    if (line.has("vhost") && !context.vhost_exists(line.vhost(), code)) return false;
    code = context.fail(kExitUnavailable, "The node's version does not report usage. Upgrade it.");
    return false;
  }
  if (!reply.good()) {
    code = context.refused(reply);
    return false;
  }
  answer = reply.json();
  return true;
}

int print_usage_rows(Context& context, const Json& rows, std::vector<std::string> columns) {
  Table table{std::move(columns), {}};
  for (const Json& row : rows) {
    std::vector<Json> cells;
    cells.reserve(table.columns.size());
    for (const std::string& column : table.columns) {
      const Json& cell = field(row, column.c_str());
      cells.push_back(cell.is_number_float() ? Json(std::llround(cell.get<double>())) : cell);
    }
    table.add(std::move(cells));
  }
  return context.print(table);
}

int list_usage(Context& context) {
  const std::string kind = context.line.arguments.empty() ? "queues" : context.argument(0);
  if (kind != "queues" && kind != "vhosts") {
    return context.misused(fmt::format("list_usage ranks queues or vhosts, not '{}'.", kind));
  }
  int code = kExitOk;
  Json answer;
  if (!get_usage(context, answer, code)) return code;
  context.banner(fmt::format("Ranking {} by {} ...", kind, context.line.value("by", "disk")));
  if (field(answer, "complete") == false) {
    context.err << "Warning: a node did not report its usage, so the figures may be too low.\n";
  }
  if (!field(answer, "holds").empty()) {
    context.err << "Warning: some publishers are held. Run list_holds for the reason.\n";
  }
  std::vector<std::string> columns = {"name",         "disk_bytes",   "disk_node",
                                      "memory_bytes", "publish_rate", "deliver_rate"};
  if (kind == "queues") {
    columns.insert(columns.begin(), "vhost");
  } else {
    columns.insert(columns.begin() + 2, "disk_limit");
  }
  return print_usage_rows(context, field(answer, kind.c_str()), std::move(columns));
}

int list_holds(Context& context) {
  int code = kExitOk;
  Json answer;
  if (!get_usage(context, answer, code)) return code;
  context.banner("Listing queues whose publishers are held ...");
  Json holds = field(answer, "holds");
  for (Json& hold : holds) {
    if (!context.json() && field(hold, "queue").is_null()) hold["queue"] = "(all)";
  }
  if (const std::size_t all = answer.value("hold_count", holds.size()); all > holds.size()) {
    context.err << "Warning: only " << holds.size() << " of " << all << " holds are listed.\n";
  }
  return print_usage_rows(context, holds,
                          {"vhost", "queue", "node", "cause", "usage", "limit", "feeds"});
}

}  // namespace

std::span<const Command> usage_commands() {
  static constexpr std::array kCommands = {
      Command{"Queues", "list_usage",
              "[queues | vhosts] [--vhost <vhost>] [--by disk | memory | load] [--limit <count>]",
              "Ranks queues or virtual hosts by disk space, memory or load", 0, 1, "vhost by limit",
              list_usage,
              "It lists the 20 largest by disk space unless told otherwise, of all virtual hosts\n"
              "unless --vhost is given. Sizes are bytes on the node where they are largest. The\n"
              "load is the sum of publishes and deliveries a second.",
              "vhosts --by memory"},
      Command{"Queues", "list_holds", "[--vhost <vhost>]",
              "Lists the queues whose publishers are held, and why", 0, 0, "vhost", list_holds,
              "The queue is (all), or null in JSON, if a whole virtual host is held on that node.\n"
              "By cause, usage and limit are:\n"
              "  vhost_disk_limit  the virtual host's bytes on the node, and its max-disk-bytes\n"
              "  disk_reserve      the node's free bytes, and the level below which it holds\n"
              "  memory            the memory that the node cannot page out, and its budget"}};
  return kCommands;
}

}  // namespace ringtail::ctl
