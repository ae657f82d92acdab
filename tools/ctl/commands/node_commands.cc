// The node: what it is, whether it runs.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ostream>

#include "tools/ctl/command.h"
#include "tools/ctl/memory.h"
#include "tools/ctl/node_facts.h"
#include "tools/ctl/terms.h"

namespace ringtail::ctl {

namespace {

// The members that RabbitMQ's status has, as far as there is something to say.
Json status_json(const NodeFacts& facts, const std::string& plugins_file) {
  const Json& node = facts.node;
  const Json& overview = facts.overview;
  const Json& uptime = field(node, "uptime");
  return {{"os", "Linux"},
          {"pid", number_in(field(node, "os_pid"))},
          {"uptime", uptime.is_number() ? Json(uptime.get<std::int64_t>() / 1000) : Json(0)},
          {"is_under_maintenance", field(node, "being_drained") == true},
          {"rabbitmq_version", field(overview, "rabbitmq_version")},
          {"product_name", field(overview, "product_name")},
          {"product_version", field(overview, "product_version")},
          {"erlang_version", field(overview, "erlang_version")},
          {"crypto_lib_version", field(facts.app, "crypto_lib_version")},
          {"net_ticktime", field(node, "net_ticktime")},
          {"run_queue", field(node, "run_queue")},
          {"processes", {{"limit", field(node, "proc_total")}, {"used", field(node, "proc_used")}}},
          {"file_descriptors",
           {{"total_limit", field(node, "fd_total")},
            {"total_used", field(node, "fd_used")},
            {"sockets_limit", field(node, "sockets_total")},
            {"sockets_used", field(node, "sockets_used")}}},
          {"release_series_support_status", field(overview, "release_series_support_status")},
          {"vm_memory_calculation_strategy", field(node, "mem_calculation_strategy")},
          {"vm_memory_high_watermark_setting", facts.watermark},
          {"vm_memory_high_watermark_limit", field(node, "mem_limit")},
          {"disk_free", field(node, "disk_free")},
          {"disk_free_limit", field(node, "disk_free_limit")},
          {"memory", facts.memory},
          {"alarms", cluster_alarms(Json::array({node}))},
          {"listeners", listeners_of(overview, facts.name)},
          {"data_directory", field(node, "db_dir")},
          {"raft_data_directory", cell_text(field(node, "db_dir")) + "/raft"},
          {"config_files", field(node, "config_files")},
          {"log_files", field(node, "log_files")},
          {"active_plugins", field(node, "enabled_plugins")},
          {"enabled_plugin_file", plugins_file},
          {"totals",
           {{"connection_count", field(field(overview, "object_totals"), "connections")},
            {"queue_count", field(field(overview, "object_totals"), "queues")},
            {"virtual_host_count", facts.vhosts}}}};
}

void print_runtime(Context& context, const std::string& name, const Json& status) {
  const auto text = [&](const char* member) { return cell_text(field(status, member)); };
  context.out << "Runtime\n\n";
  context.out << fmt::format("OS PID: {}\nOS: Linux\nUptime (seconds): {}\n", text("pid"),
                             text("uptime"));
  context.out << fmt::format("Is under maintenance?: {}\n", text("is_under_maintenance"));
  context.out << fmt::format("RabbitMQ version: {}\nRabbitMQ release series support status: {}\n",
                             text("rabbitmq_version"), text("release_series_support_status"));
  if (field(status, "product_name").is_string()) {
    context.out << fmt::format("Product: {} {}\n", text("product_name"), text("product_version"));
  }
  context.out << fmt::format("Node name: {}\nErlang configuration: {}\nCrypto library: {}\n", name,
                             text("erlang_version"), text("crypto_lib_version"));
  const Json& processes = field(status, "processes");
  context.out << fmt::format("Erlang processes: {} used, {} limit\n",
                             cell_text(field(processes, "used")),
                             cell_text(field(processes, "limit")));
  context.out << fmt::format(
      "Scheduler run queue: {}\nCluster heartbeat timeout (net_ticktime): {}\n", text("run_queue"),
      text("net_ticktime"));
}

void print_status(Context& context, const NodeFacts& facts, const Json& status,
                  const std::string& unit) {
  const Json& node = facts.node;
  const auto text = [&](const char* member) { return cell_text(field(status, member)); };
  const auto size = [&](const char* member) {
    const Json& bytes = field(node, member);
    return size_text(bytes.is_number() ? bytes.get<std::uint64_t>() : 0, unit);
  };
  print_runtime(context, facts.name, status);
  section(context, "Plugins");
  context.out << fmt::format("Enabled plugin file: {}\nEnabled plugins:\n\n",
                             text("enabled_plugin_file"));
  list_or_none(context, field(status, "active_plugins"), " * ");
  section(context, "Data directory");
  context.out << fmt::format("Node data directory: {}\nRaft data directory: {}\n",
                             text("data_directory"), text("raft_data_directory"));
  section(context, "Config files");
  list_or_none(context, field(status, "config_files"), " * ");
  section(context, "Log file(s)");
  list_or_none(context, field(status, "log_files"), " * ");
  section(context, "Alarms");
  print_alarms(context, field(status, "alarms"));
  section(context, "Memory");
  const Json& relative = field(facts.watermark, "relative");
  context.out << fmt::format(
      "Total memory used: {}\nCalculation strategy: rss\nMemory high watermark setting: {}, "
      "computed to: {}\n",
      size("mem_used"),
      relative.is_null() ? size("mem_limit") : cell_text(relative) + " of available memory",
      size("mem_limit"));
  if (field(node, "mem_counted").is_number()) {  // older nodes do not report these
    context.out << fmt::format(
        "Counted towards the watermark: {}\nDefinitions: {}, limit: {}\n"
        "Connections and channels: {}, limit: {}\n",
        size("mem_counted"), size("mem_definitions"), size("mem_definitions_limit"),
        size("mem_connections"), size("mem_connections_limit"));
  }
  for (const MemoryPart& part : memory_parts(facts.memory)) {
    context.out << fmt::format("{}: {} ({} %)\n", part.name, size_text(part.bytes, unit),
                               part.percentage);
  }
  section(context, "File Descriptors");
  context.out << fmt::format("Total: {}, limit: {}\nSockets: {}, limit: {}\n",
                             cell_text(field(node, "fd_used")), cell_text(field(node, "fd_total")),
                             cell_text(field(node, "sockets_used")),
                             cell_text(field(node, "sockets_total")));
  section(context, "Free Disk Space");
  context.out << fmt::format("Low free disk space watermark: {}\nFree disk space: {}\n",
                             size("disk_free_limit"), size("disk_free"));
  section(context, "Totals");
  const Json& totals = field(status, "totals");
  context.out << fmt::format("Connection count: {}\nQueue count: {}\nVirtual host count: {}\n",
                             cell_text(field(totals, "connection_count")),
                             cell_text(field(totals, "queue_count")),
                             cell_text(field(totals, "virtual_host_count")));
  section(context, "Listeners");
  for (const Json& listener : field(status, "listeners")) {
    context.out << listener_text(listener) << '\n';
  }
}

// Begins as that of RabbitMQ 3.7, where scripts look for the process and the version.
void print_status_terms(Context& context, Json status) {
  context.out << fmt::format("[{{pid,{}}},\n {{running_applications,[{{rabbit,\"RabbitMQ\",{}}}]}}",
                             cell_text(field(status, "pid")),
                             json_line(field(status, "rabbitmq_version")));
  status.erase("pid");
  for (const auto& member : status.items()) {
    context.out << fmt::format(",\n {{{},{}}}", member.key(),
                               erlang_term(member.value(), Texts::kStrings));
  }
  context.out << "]\n";
}

int status(Context& context) {
  std::string unit;
  if (!choose_size_unit(context, unit)) return kExitUsage;
  NodeFacts facts;
  int code = kExitOk;
  if (!read_node_facts(context, facts, code)) return code;
  // A node that does not say is shown without.
  facts.memory = field(answer_or_null(context, path_of({"nodes", facts.name, "memory"})), "memory");
  facts.watermark =
      answer_or_null(context, path_of({"nodes", facts.name, "vm-memory-high-watermark"}));
  const Json all = status_json(facts, context.plugins_file);
  context.banner(fmt::format("Status of node {} ...", facts.name));
  if (context.json()) {
    context.out << json_line(all) << '\n';
  } else if (context.line.formatter() == Formatter::kErlang) {
    print_status_terms(context, all);
  } else {
    print_status(context, facts, all, unit);
  }
  return kExitOk;
}

// --- limits of the running node ------------------------------------------------------------------

Json number_or_text(const std::string& text) {
  const Json number = Json::parse(text, nullptr, false);
  return number.is_number() ? number : Json(text);
}

int put_limit(Context& context, const std::string& node, const char* limit, const char* member,
              const std::string& value) {
  const Json body = {{member, number_or_text(value)}};
  return context.change({"PUT", path_of({"nodes", node, limit}), json_line(body)});
}

int set_disk_free_limit(Context& context) {
  const auto& words = context.line.arguments;
  const bool times = words.size() == 2;
  if (times && words[0] != "mem_relative") {
    return context.fail(kExitUsage, fmt::format("'{}' is not mem_relative", words[0]));
  }
  const std::string node = context.node();
  context.banner(fmt::format("Setting disk free limit on {} to {}{} ...", node, words.back(),
                             times ? " times the total RAM" : " bytes"));
  return put_limit(context, node, "disk-free-limit", times ? "mem_relative" : "absolute",
                   words.back());
}

int set_vm_memory_high_watermark(Context& context) {
  const auto& words = context.line.arguments;
  const bool absolute = words.size() == 2;
  if (absolute && words[0] != "absolute") {
    return context.fail(kExitUsage, fmt::format("'{}' is not absolute", words[0]));
  }
  const std::string node = context.node();
  const bool has_unit = words.back().find_first_not_of("0123456789") != std::string::npos;
  context.banner(fmt::format("Setting memory threshold on {} to {}{} ...", node, words.back(),
                             absolute && !has_unit ? " bytes" : ""));
  return put_limit(context, node, "vm-memory-high-watermark", absolute ? "absolute" : "relative",
                   words.back());
}

}  // namespace

std::span<const Command> node_commands() {
  static constexpr std::string_view kGroup = "Nodes";
  static constexpr std::array kCommands = {
      Command{kGroup, "set_disk_free_limit", "<size> | mem_relative <factor>",
              "Sets the free disk space below which publishers are blocked", 1, 2, "",
              set_disk_free_limit,
              "The limit is a size or a multiple of the available memory. It lasts until the node "
              "stops."},
      Command{kGroup, "set_vm_memory_high_watermark", "<fraction> | absolute <size>",
              "Sets the memory use above which publishers are blocked", 1, 2, "",
              set_vm_memory_high_watermark,
              "The limit is a fraction of the available memory or a size. It lasts until the node "
              "stops."},
      Command{kGroup, "status", "[--unit <unit>]", "Displays the status of the node", 0, 0, "unit",
              status, "While the node waits for its peers, names them and exits with 69."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
