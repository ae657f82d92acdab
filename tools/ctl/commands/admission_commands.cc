// Whether the node takes new clients, and who has tried to log in.
#include <array>

#include "tools/ctl/columns.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

int suspend_listeners(Context& context) {
  context.banner_of_node("Will suspend client connection listeners on node ",
                         ". The node will no longer accept client connections!");
  return context.change({"POST", "app/listeners/suspend"});
}

int resume_listeners(Context& context) {
  context.banner_of_node("Will resume client connection listeners on node ",
                         ". The node will now accept client connections");
  return context.change({"POST", "app/listeners/resume"});
}

int list_attempts(Context& context) {
  context.banner_of_node("Listing authentication\n attempts for node \"", "\" ...");
  std::vector<std::string> path = {"auth", "attempts", context.node()};
  std::vector<std::string_view> names = {"protocol", "auth_attempts", "auth_attempts_failed",
                                         "auth_attempts_succeeded"};
  if (context.line.has("by-source")) {
    path.emplace_back("source");
    names.insert(names.begin(), {"remote_address", "username"});
  }
  int code = kExitOk;
  Json rows;
  if (!context.get(path, rows, code)) return code;
  if (context.json()) return context.print_result({{"attempts", rows}});
  return context.print(table_of(members_as_columns(names), rows));
}

int reset_attempts(Context& context) {
  context.banner_of_node("Reset auth attempt metrics on node ", " ...");
  return context.change({"DELETE", path_of({"auth", "attempts", context.node()})});
}

int enable_tracking(Context& context) {
  context.banner("Enabling authentication attempt source tracking ...");
  return context.change({"PUT", "app/login-sources"});
}

int disable_tracking(Context& context) {
  context.banner("Disabling authentication attempt source tracking ...");
  return context.change({"DELETE", "app/login-sources"});
}

}  // namespace

std::span<const Command> admission_commands() {
  static constexpr std::string_view kGroup = "Listeners and logins";
  static constexpr std::array kCommands = {
      Command{kGroup, "disable_auth_attempt_source_tracking", "",
              "Stops counting login attempts by source address and user", 0, 0, "",
              disable_tracking},
      Command{kGroup, "enable_auth_attempt_source_tracking", "",
              "Counts login attempts by source address and user", 0, 0, "", enable_tracking,
              "Tracking stays enabled until the node stops."},
      Command{kGroup, "list_node_auth_attempt_stats", "[--by-source]",
              "Displays the number of successful and failed client logins", 0, 0, "by-source",
              list_attempts,
              "--by-source lists the first 1,000 pairs of address and user of each shard."},
      Command{kGroup, "reset_node_auth_attempt_metrics", "", "Resets the login attempt counters", 0,
              0, "", reset_attempts},
      Command{kGroup, "resume_listeners", "", "Resumes accepting client connections", 0, 0, "",
              resume_listeners},
      Command{kGroup, "suspend_listeners", "",
              "Stops accepting client connections; existing ones stay open", 0, 0, "",
              suspend_listeners,
              "Closes the client ports of all protocols. The HTTP API stays open."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
