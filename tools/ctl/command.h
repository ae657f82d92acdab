// What a command is, and what it works with.
#pragma once

#include <iosfwd>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/api.h"
#include "tools/ctl/command_line.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl {

// sysexits.h, as RabbitMQ's tools use them.
enum Exit : int {
  kExitOk = 0,
  kExitUsage = 64,
  kExitData = 65,  // bad data, a wrong password, no such vhost
  kExitNoUser = 67,
  kExitUnavailable = 69,  // nobody answers; a check failed; the broker refused
  kExitSoftware = 70,
  kExitTimeout = 75,
};

namespace migrate {
class Host;
}

// For one run of a command. Files are read and written through it, for the sake of tests.
class Context {
 public:
  Context(const CommandLine& line, Api& api, std::istream& in, std::ostream& out,
          std::ostream& err);

  const CommandLine& line;
  Api& api;
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  // Where it is kept which plug-ins are enabled.
  std::string plugins_file = "/etc/ringtail/enabled_plugins";
  // For `migrate`: RINGTAILCTL_FROM_PASSWORD, RINGTAILCTL_TO_PASSWORD, and a test's replacement for
  // the machine, or null.
  std::string source_password;
  std::string destination_password;
  migrate::Host* host = nullptr;

  const std::string& argument(std::size_t index) const { return line.arguments[index]; }
  bool json() const {
    return line.formatter() == Formatter::kJson || line.formatter() == Formatter::kJsonStream;
  }
  // The option's value, if it is given. False: it is no whole number, and the error is printed.
  bool number(std::string_view option, std::uint32_t& value, int& code);

  // The second argument, or a line of the standard input. False: the error is printed.
  bool password(std::string& text, int& code);

  // What is about to be done, "Listing queues ...", unless quiet or not for people.
  void banner(std::string_view text);
  // The same with the node's name in the middle, which is asked for only if anybody sees it.
  void banner_of_node(std::string_view before, std::string_view after);
  // The result of a command that has no table: nothing in text, an object in JSON.
  int done();
  // The same with a text that is printed even when quiet.
  int done(std::string_view message);
  // To the standard error; gives the code back.
  int fail(int code, std::string_view text);
  int fail(const runtime::Status& status);
  // For arguments that cannot be: the reason, and how the command is used.
  int misused(std::string_view why);
  // The same where RabbitMQ's tools say kExitData.
  int bad_argument(std::string_view why);
  // For a command that needs the node's app in the other state.
  int needs_app_running();
  int needs_app_stopped();
  // For an answer that is no success: what the broker says.
  int refused(const Reply& reply);
  // These print and give kExitOk.
  int print(const Table& table);
  int print_lines(const Json& list);        // an item on each; in JSON the list
  int print_value(std::string_view value);  // in JSON as `value`
  int print_result(Json members);           // JSON only: with `node` and `result`

  // A request below /api/. False: `code` holds the exit code, and the error is printed.
  bool get(const std::vector<std::string>& path, Json& answer, int& code);
  // The same for any request.
  bool ask(const Request& request, Json& answer, int& code);
  // The same for an object in the command's virtual host. A 404 says which of the two is missing.
  bool ask_in_vhost(const Request& request, Json& answer, int& code);
  // A request that is all that a command does: done(), or the error.
  int change(const Request& request);
  // The reply whatever its status; false when nobody answered.
  bool send(const Request& request, Reply& reply, int& code);

  // Exit codes of things that are not there, with their texts.
  int no_vhost(std::string_view vhost);
  int no_user(std::string_view user);
  // Unless it is the vhost of the command line that is missing: "<text>: <thing> in vhost ...".
  int not_in_vhost(int code, std::string_view text, std::string_view thing);
  int no_queue(int code, std::string_view queue);
  // Whether there is such a vhost (a user). On false the error is printed.
  bool vhost_exists(const std::string& vhost, int& code);
  bool user_exists(const std::string& user, int& code);

  // For one who waits, and asks again: whether the answer will be the same the next time. If so
  // its error is printed.
  bool is_final(const runtime::Result<Reply>& reply, int& code);

  // The name of the node that answers; where it was looked for when it does not say.
  const std::string& node();

 private:
  bool has_banners() const;

  std::string node_;
};

// If `reply` says that the node is starting: for which nodes it waits, and why. Otherwise empty.
std::string awaited_by_start(Context& context, const Reply& reply);
// For one who waits, too: why the last answer was none, or no good one.
void note_failure(const runtime::Result<Reply>& reply, std::string& last);

struct Command {
  std::string_view group;
  std::string_view name;
  std::string_view synopsis;  // behind the name
  std::string_view help;
  std::size_t arguments_min;
  std::size_t arguments_max;
  std::string_view options;  // long names, spaces between; besides the common ones
  int (*run)(Context& context);
  // For `help` of the command alone: what the options take, and arguments to begin with.
  std::string_view details = {};
  std::string_view example = {};
};

inline constexpr std::size_t kAnyNumber = static_cast<std::size_t>(-1);

// Each file of commands has one of these.
std::span<const Command> user_commands();
std::span<const Command> access_commands();
std::span<const Command> explain_commands();
std::span<const Command> explain_queue_commands();
std::span<const Command> usage_commands();
std::span<const Command> vhost_commands();
std::span<const Command> policy_commands();
std::span<const Command> parameter_commands();
std::span<const Command> bridge_commands();
std::span<const Command> list_commands();
std::span<const Command> queue_commands();
std::span<const Command> mirror_commands();
std::span<const Command> stop_commands();
std::span<const Command> replica_commands();
std::span<const Command> stream_commands();
std::span<const Command> stream_client_commands();
std::span<const Command> import_commands();
std::span<const Command> backup_commands();
std::span<const Command> deleted_queue_commands();
std::span<const Command> standby_commands();
std::span<const Command> delayed_message_commands();
std::span<const Command> connection_commands();
std::span<const Command> node_commands();
std::span<const Command> cluster_commands();
std::span<const Command> check_commands();
std::span<const Command> definition_commands();
std::span<const Command> migrate_commands();
std::span<const Command> data_commands();
std::span<const Command> diagnose_commands();
std::span<const Command> eval_commands();
std::span<const Command> help_commands();
std::span<const Command> plugin_commands();
std::span<const Command> report_commands();
std::span<const Command> setup_commands();
std::span<const Command> admission_commands();
std::span<const Command> log_commands();
std::span<const Command> machine_commands();
std::span<const Command> process_commands();

// Called by this name the tool has other commands.
inline constexpr std::string_view kPluginsProgram = "rabbitmq-plugins";

// Those of the program of that name, in the order of `help`.
std::vector<const Command*> all_commands(std::string_view program = {});
// Null when there is none.
const Command* find_command(std::string_view name, std::string_view program = {});

// A command of RabbitMQ's tools that this tool lacks, and what to use instead.
struct Absent {
  std::string_view name;
  std::string_view instead;
};
std::span<const Absent> absent_commands();

// Of a command of RabbitMQ's tools that is not in this version: what does instead. Otherwise empty.
std::string_view instead_of(std::string_view name);

// The names nearest to one that is not known, nearest first; at most three, none if none is near.
std::vector<std::string> nearest_commands(std::string_view name, std::string_view program = {});
// Says so, and what is near or does instead.
int unknown_command(Context& context, const std::string& name);

// Runs what the line says: help, version, or a command, after a look at its arguments. Nothing is
// asked of the broker when the line is wrong.
int run_command(Context& context);

// How the tool is used, and one command of it.
std::string usage_text(std::string_view program);
std::string usage_of(std::string_view program, const Command& command);
int help_of(Context& context, const Command& command);

}  // namespace ringtail::ctl
