// Why a queue is not draining or not accepting messages.
#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <ostream>
#include <string>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

void print_findings(Context& context, const Json& answer) {
  for (const Json& finding : field(answer, "findings")) {
    context.out << cell_text(field(finding, "text")) << '\n';
    const std::string connection = cell_text(field(finding, "connection"));
    if (!connection.empty()) context.out << "  Connection: " << connection << '\n';
    const std::string advice = cell_text(field(finding, "advice"));
    if (!advice.empty()) context.out << "  " << advice << '\n';
  }
}

void print_flow_problems(Context& context, const Json& answer) {
  const Json& alarms = field(answer, "alarms");
  const Json& holds = field(answer, "holds");
  for (const Json* const rows : {&alarms, &holds}) {
    for (const Json& row : *rows) context.out << cell_text(field(row, "summary")) << '\n';
  }
  if (const std::size_t all = answer.value("hold_count", holds.size()); all > holds.size()) {
    context.out << "... and " << all - holds.size() << " more holds.\n";
  }
  const Json& queues = field(answer, "queues");
  for (const Json& row : queues) {
    context.out << cell_text(field(row, "name")) << ": " << cell_text(field(row, "summary"))
                << '\n';
  }
  const std::size_t count = answer.value("queue_count", queues.size());
  if (count > queues.size()) context.out << "... and " << count - queues.size() << " more.\n";
  if (count == 0 && alarms.empty() && holds.empty()) context.out << "No queue has a problem.\n";
  for (const Json& row : field(answer, "unroutable")) {
    context.out << cell_text(field(row, "summary")) << '\n';
  }
  if (field(answer, "complete") == false) {
    context.err << "Warning: a node did not report on its queues, so the list may be incomplete.\n";
  }
}

// An older node answers 404 too.
int explain_not_found(Context& context) {
  const std::string vhost = context.line.vhost();
  int code = kExitOk;
  if (!context.vhost_exists(vhost, code)) return code;
  if (!context.line.arguments.empty()) {
    Reply queue;
    if (!context.send({"GET", path_of({"queues", vhost, context.argument(0)})}, queue, code))
      return code;
    if (queue.status == 404) return context.no_queue(kExitData, context.argument(0));
  }
  return context.fail(kExitUnavailable, "explain_queue needs a node of version 0.3.0 or later");
}

int explain_queue(Context& context) {
  const CommandLine& line = context.line;
  const bool named = !line.arguments.empty();
  if (!context.json() && line.formatter() != Formatter::kTable) {
    return context.misused("explain_queue prints sentences or, with --formatter json, JSON.");
  }
  if (named && context.argument(0).empty()) return context.misused("The queue's name is empty.");
  int code = kExitOk;
  std::uint32_t seconds = 0;
  if (!context.number("stalled-after", seconds, code)) return code;
  std::string path = named ? path_of({"queues", line.vhost(), context.argument(0), "explanation"})
                           : path_of({"flow-problems", line.vhost()});
  if (line.has("stalled-after")) path += fmt::format("?stalled_after={}", seconds);
  Reply reply;
  if (!context.send({"GET", path}, reply, code)) return code;
  if (reply.status == 404) return explain_not_found(context);
  if (!reply.good()) return context.refused(reply);
  if (context.json()) {
    context.out << json_line(reply.json()) << '\n';
  } else {
    (named ? print_findings : print_flow_problems)(context, reply.json());
  }
  return kExitOk;
}

}  // namespace

std::span<const Command> explain_queue_commands() {
  static constexpr std::array kCommands = {Command{
      "Queues", "explain_queue", "[--vhost <vhost>] [<queue>] [--stalled-after <seconds>]",
      "Says why a queue is not draining, not accepting or losing messages", 0, 1,
      "vhost stalled-after", explain_queue,
      "Without a queue, it lists alarms, and the virtual host's holds, queues with a problem and\n"
      "recent publishes that reached no queue. A queue counts as stalled, or its backlog as\n"
      "growing, after --stalled-after seconds (default: 60).\n"
      "Exits with 0 whatever it finds; scripts should use --formatter json.",
      "invoices"}};
  return kCommands;
}

}  // namespace ringtail::ctl
