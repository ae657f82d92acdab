// The node's log: where it goes, and its last lines.
#include <fmt/format.h>

#include <array>
#include <ostream>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

int log_location(Context& context) {
  context.banner_of_node("Log file location(s) on node ", " ...");
  Json node;
  int code = kExitOk;
  if (!context.get({"nodes", context.node()}, node, code)) return code;
  Json paths = field(node, "log_files");
  if (!context.line.has("all") && paths.size() > 1) paths = Json::array({paths.front()});
  if (!context.json()) return context.print_lines(paths);
  context.out << json_line(Json{{"node_name", context.node()}, {"paths", paths}, {"result", "ok"}})
              << '\n';
  return kExitOk;
}

int log_tail(Context& context) {
  std::uint32_t count = 50;
  int code = kExitOk;
  if (!context.number("number", count, code)) return code;
  context.banner_of_node(fmt::format("Last {} log lines on node ", count), " ...");
  Json tail;
  if (!context.ask({"GET", fmt::format("app/log?count={}", count)}, tail, code)) return code;
  return context.print_lines(field(tail, "lines"));
}

// Prints the lines from number `next` on, and moves that behind them.
void print_new_lines(Context& context, const Json& tail, std::uint64_t& next) {
  const Json& lines = field(tail, "lines");
  const auto end = field(tail, "next").get<std::uint64_t>();
  if (end > next + lines.size()) {
    context.err << fmt::format("{} lines went by too fast\n", end - next - lines.size());
  }
  for (const Json& line : lines) context.done(cell_text(line));
  context.out.flush();
  next = end < next ? 0 : end;  // a new process counts from the start
}

int log_tail_stream(Context& context) {
  const std::string duration = context.line.value("duration", "infinity");
  const bool endless = duration == "infinity";
  std::uint32_t duration_s = 0;
  int code = kExitOk;
  Json tail;
  if (!endless && !context.number("duration", duration_s, code)) return code;
  if (!context.ask({"GET", "app/log?count=0"}, tail, code)) return code;
  context.banner_of_node("Streaming logs from node ",
                         endless ? " ..." : fmt::format(" for {} seconds ...", duration));
  auto next = field(tail, "next").get<std::uint64_t>();
  for (std::uint64_t ms = 0; (endless || ms / 1000 < duration_s) && context.out; ms += kPauseMs) {
    if (!context.api.pause()) return context.fail(kExitTimeout, "the time of --timeout is up");
    if (!context.ask({"GET", fmt::format("app/log?from={}", next)}, tail, code)) return code;
    print_new_lines(context, tail, next);
  }
  return kExitOk;
}

int rotate_logs(Context& context) {
  context.banner_of_node("Rotating logs for node ", " ...");
  return context.change({"POST", "app/log/reopen"});
}

}  // namespace

std::span<const Command> log_commands() {
  static constexpr std::string_view kGroup = "Logging";
  static constexpr std::array kCommands = {
      Command{kGroup, "log_location", "[--all]", "Displays where the node writes its log", 0, 0,
              "all", log_location},
      Command{
          kGroup, "log_tail", "[--number|-N <number>]", "Displays the last lines of the log", 0, 0,
          "number", log_tail,
          "Displays 50 lines by default. The node buffers the last 1000 lines since it started.\n"
          "This command and log_tail_stream also work while the app is stopped.",
          "-N 200"},
      Command{kGroup, "log_tail_stream", "[--duration|-d <seconds>]",
              "Streams new log lines as they are written", 0, 0, "duration", log_tail_stream},
      Command{kGroup, "rotate_logs", "", "Reopens the log file after external rotation", 0, 0, "",
              rotate_logs},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
