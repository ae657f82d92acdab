// Waiting for the node's process to serve, and to end.
#include <fmt/format.h>

#include <array>
#include <ostream>
#include <utility>

#include "broker/runtime/os/process.h"
#include "broker/runtime/text/parse_number.h"
#include "tools/ctl/command.h"
#include "tools/ctl/files.h"
#include "tools/ctl/node_facts.h"

namespace ringtail::ctl {

namespace {

// In the place of a process that cannot be watched from here.
constexpr int kNoProcess = 0;

bool parse_pid(std::string_view text, int& pid) {
  text = text.substr(0, text.find_last_not_of(" \r\n") + 1);
  return runtime::parse_number(text, pid) && pid > 0;
}

// kNotFound: the file is not there, or not written yet.
runtime::Result<int> pid_in_file(const std::string& path) {
  const auto text = read_file(path);
  RT_TRY(text.status());
  int pid = kNoProcess;
  if (parse_pid(text.value(), pid)) return pid;
  return runtime::Status(text.value().empty() ? runtime::Code::kNotFound : runtime::Code::kIo,
                         fmt::format("garbage_in_pid_file: {} names no process", path));
}

// Prints errors only.
int await_serving(Context& context, int pid) {
  std::string last;
  std::string awaited;
  bool warned = false;
  int code = kExitOk;
  do {
    if (pid != kNoProcess && !runtime::process_runs(pid)) {
      return context.fail(kExitUnavailable, "process_not_running");
    }
    const auto reply = context.api.call({"GET", "overview"});
    if (reply.ok() && reply.value().good()) return kExitOk;
    if (context.is_final(reply, code)) return code;
    note_failure(reply, last);
    if (!reply.ok()) continue;
    if (std::string now = awaited_by_start(context, reply.value()); !now.empty())
      awaited = std::move(now);
    // Waiting does not fix this, so the operator hears of it before the time is up.
    if (!warned && !context.json() && awaited.find("cookies differ") != std::string::npos) {
      context.err << "Warning: the node waits for " << awaited << '\n' << std::flush;
      warned = true;
    }
  } while (context.api.pause());
  const bool explains = !awaited.empty() && last.ends_with("is starting");
  return context.fail(kExitTimeout, explains ? last + ", and waits for " + awaited : last);
}

int await_startup(Context& context) {
  const int code = await_serving(context, kNoProcess);
  return code == kExitOk ? context.done() : code;
}

// Prints errors only.
int await_pid_file(Context& context, const std::string& path, int& pid) {
  context.banner(fmt::format("Waiting for pid file '{}' to appear", path));
  do {
    const auto found = pid_in_file(path);
    if (found.status().code() == runtime::Code::kNotFound) continue;
    if (!found.ok()) return context.fail(found.status());
    pid = found.value();
    context.banner(fmt::format("pid is {}", pid));
    return kExitOk;
  } while (context.api.pause());
  return context.fail(
      {runtime::Code::kTimeout,
       fmt::format("no pid in {}; a node writes the file that RABBITMQ_PID_FILE names", path)});
}

int wait_for_process(Context& context) {
  const bool by_file = !context.line.arguments.empty();
  if (by_file == context.line.has("pid"))
    return context.misused("either a pid file or --pid is needed.");
  int pid = kNoProcess;
  if (!by_file && !parse_pid(context.line.value("pid", ""), pid)) {
    return context.misused("--pid takes the number of a process.");
  }
  int code = by_file ? await_pid_file(context, context.argument(0), pid) : kExitOk;
  if (code != kExitOk) return code;
  context.banner(fmt::format("Waiting for the node while OS process '{}' is running", pid));
  code = await_serving(context, pid);
  if (code != kExitOk) return code;
  context.banner_of_node("Applications 'rabbit_and_plugins' are running on node '", "'");
  return context.done();
}

// The node's process, if the one that has its number here is it.
int local_process(Context& context) {
  const Json process = answer_or_null(context, "app/process");
  if (!process.is_object()) return kNoProcess;
  const int pid = process.value("pid", kNoProcess);
  const std::string mark = runtime::process_mark(pid);
  return !mark.empty() && field(process, "mark") == mark ? pid : kNoProcess;
}

bool nobody_answers(Context& context) {
  return context.api.call({"GET", "app"}).status().code() == runtime::Code::kUnavailable;
}

// Prints errors only. Where there is no process to watch, it waits until nobody answers any more:
// what serves HTTP goes last but for the queues' files.
int quit(Context& context, int pid) {
  if (context.json()) context.node();  // for done(), while it still says
  int code = kExitOk;
  Json answer;
  if (!context.ask({"POST", "app/quit"}, answer, code) || context.line.has("no-wait")) return code;
  do {
    if (pid == kNoProcess ? nobody_answers(context) : !runtime::process_runs(pid)) return kExitOk;
  } while (context.api.pause());
  return context.fail(kExitTimeout, "timed out while waiting: the node runs still");
}

int stop(Context& context) {
  const std::string path = context.line.arguments.empty() ? "" : context.argument(0);
  if (context.line.has("idempotent") && nobody_answers(context)) {
    return context.done(fmt::format("Node {} is no longer running",
                                    context.line.value("node", context.api.where())));
  }
  context.banner_of_node(
      "Stopping and halting node ",
      path.empty() ? " ..." : fmt::format(" (will monitor pid file {}) ...", path));
  const runtime::Result<int> pid = path.empty() ? local_process(context) : pid_in_file(path);
  // As with RabbitMQ, the node is stopped whatever is wrong with the file.
  const int code = quit(context, pid.ok() ? pid.value() : local_process(context));
  if (code != kExitOk) return code;
  if (!pid.ok()) return context.fail(pid.status().within("the node has stopped, but"));
  if (path.empty()) return context.done();
  return context.done(
      fmt::format("process {} (take from pid file {}) is no longer running", pid.value(), path));
}

int shutdown(Context& context) {
  const int pid = context.line.has("no-wait") ? kNoProcess : local_process(context);
  const bool watched = pid != kNoProcess;
  const std::string at = watched ? fmt::format(" running at PID {}", pid) : " ...";
  context.banner_of_node("Shutting down RabbitMQ node ", at);
  if (watched) context.banner(fmt::format("Waiting for PID {} to terminate", pid));
  if (const int code = quit(context, pid); code != kExitOk) return code;
  if (watched) context.banner_of_node("RabbitMQ node ", at + " successfully shut down");
  return context.done();
}

}  // namespace

std::span<const Command> process_commands() {
  static constexpr std::string_view kGroup = "Nodes";
  static constexpr std::array kCommands = {
      Command{kGroup, "await_startup", "[--timeout <timeout>]", "Waits until the node has started",
              0, 0, "", await_startup},
      Command{kGroup, "shutdown", "[--wait | --no-wait]", "Shuts the node down gracefully", 0, 0,
              "wait no-wait", shutdown,
              "Waits for the process to exit unless --no-wait is given.\n"
              "For a node on another machine, returns when the node stops replying."},
      Command{kGroup, "stop", "[--idempotent] [<pidfile>]",
              "Shuts the node down gracefully and waits for its process to exit", 0, 1,
              "idempotent", stop,
              "With --idempotent, succeeds if the node cannot be reached.\n"
              "For a node on another machine, returns when the node stops replying."},
      Command{kGroup, "wait", "<pidfile> | --pid|-P <pid> [--timeout <timeout>]",
              "Waits until the node has started; fails if its process exits", 0, 1, "pid",
              wait_for_process,
              "The node writes its pid to the file named by the RABBITMQ_PID_FILE environment "
              "variable.\n"
              "Waits for the pid file first. Exits with 69 as soon as the process ends."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
