// From a command line to its command.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ostream>
#include <utility>

#include "broker/runtime/version.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

// Names further away than this are no help.
constexpr std::size_t kNear = 3;
constexpr std::size_t kNearestMax = 3;

// Insertions, deletions, replacements and swaps of neighbours that make one of the other.
std::size_t distance(std::string_view a, std::string_view b) {
  std::vector<std::vector<std::size_t>> cost(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        cost[i][j] = i + j;
        continue;
      }
      const std::size_t replaced = cost[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      cost[i][j] = std::min({replaced, cost[i - 1][j] + 1, cost[i][j - 1] + 1});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
      }
    }
  }
  return cost[a.size()][b.size()];
}

bool names(std::string_view list, std::string_view word) {
  while (!list.empty()) {
    const std::size_t space = std::min(list.find(' '), list.size());
    if (list.substr(0, space) == word) return true;
    list.remove_prefix(std::min(space + 1, list.size()));
  }
  return false;
}

// Of RabbitMQ's tools, but not here.
int absent_command(Context& context, const std::string& name) {
  return context.fail(kExitUnavailable,
                      fmt::format("{} is not in this version: {}", name, instead_of(name)));
}

}  // namespace

std::vector<const Command*> all_commands(std::string_view program) {
  std::vector<const Command*> all;
  const auto add = [&all](std::span<const Command> commands) {
    for (const Command& command : commands) all.push_back(&command);
  };
  add(help_commands());
  if (program == kPluginsProgram) {
    add(plugin_commands());
    return all;
  }
  for (const auto commands :
       {user_commands(),    access_commands(),    explain_commands(),    vhost_commands(),
        policy_commands(),  parameter_commands(), list_commands(),       queue_commands(),
        mirror_commands(),  replica_commands(),   connection_commands(), admission_commands(),
        eval_commands(),    process_commands(),   node_commands(),       setup_commands(),
        log_commands(),     cluster_commands(),   check_commands(),      diagnose_commands(),
        machine_commands(), report_commands(),    definition_commands(), migrate_commands(),
        data_commands(),    import_commands()}) {
    add(commands);
  }
  add(stop_commands());
  add(explain_queue_commands());
  add(usage_commands());
  add(stream_commands());
  add(stream_client_commands());
  add(backup_commands());
  add(deleted_queue_commands());
  add(delayed_message_commands());
  add(bridge_commands());
  add(standby_commands());
  return all;
}

const Command* find_command(std::string_view name, std::string_view program) {
  for (const Command* command : all_commands(program)) {
    if (command->name == name) return command;
  }
  return nullptr;
}

int unknown_command(Context& context, const std::string& name) {
  if (!instead_of(name).empty()) return absent_command(context, name);
  context.err << fmt::format("\nCommand '{}' not found. \n", name);
  const auto near = nearest_commands(name, context.line.program);
  if (near.empty()) {
    context.err << fmt::format("'{} help' lists the commands. \n\n", context.line.program);
  } else {
    context.err << fmt::format("Did you mean '{}'? \n\n", fmt::join(near, "', '"));
  }
  return kExitUsage;
}

std::vector<std::string> nearest_commands(std::string_view name, std::string_view program) {
  std::vector<std::pair<std::size_t, std::string>> ranked;
  if (name.size() > 64) return {};  // no name, and the work grows with it
  for (const Command* command : all_commands(program)) {
    const std::size_t far = distance(name, command->name);
    if (far <= kNear && far < command->name.size() / 2) ranked.emplace_back(far, command->name);
  }
  std::sort(ranked.begin(), ranked.end());
  if (ranked.size() > kNearestMax) ranked.resize(kNearestMax);
  std::vector<std::string> nearest;
  for (auto& [far, found] : ranked) nearest.push_back(std::move(found));
  return nearest;
}

int run_command(Context& context) {
  const CommandLine& line = context.line;
  if (line.has("version")) return context.done(runtime::kVersion);
  if (line.command.empty()) {
    (line.has("help") ? context.out : context.err) << usage_text(line.program);
    return line.has("help") ? kExitOk : kExitUsage;
  }
  const Command* command = find_command(line.command, line.program);
  if (command == nullptr) return unknown_command(context, line.command);
  if (line.has("help")) return help_of(context, *command);
  if (line.arguments.size() < command->arguments_min) {
    return context.misused("not enough arguments.");
  }
  if (line.arguments.size() > command->arguments_max) {
    return context.misused("too many arguments.");
  }
  for (const auto& [option, value] : line.options) {
    if (is_common_option(option) || names(command->options, option)) continue;
    // Like RabbitMQ's, commands that work in no vhost take one.
    if (option == "vhost") continue;
    return context.misused(
        fmt::format("Invalid options for this command:\n--{} : {}", option,
                    option.starts_with("from") ? without_password(value) : value));
  }
  // A command that lists the option has a dry run of its own.
  if (line.has("dry-run") && !names(command->options, "dry-run")) return kExitOk;
  // An answer that is JSON, and not what was asked for.
  try {
    return command->run(context);
  } catch (const Json::exception& error) {
    return context.fail(kExitSoftware, fmt::format("{} answers with something unexpected: {}",
                                                   context.api.where(), error.what()));
  }
}

}  // namespace ringtail::ctl
