#include "tools/ctl/commands/message_commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringtail::ctl {

namespace {

constexpr std::array<std::string_view, 11> kBrowseColumns = {
    "position",   "exchange",         "routing_key", "payload_bytes",  "payload",       "truncated",
    "properties", "payload_encoding", "redelivered", "delivery_count", "expires_in_ms",
};
constexpr unsigned kPollsPerProgressLine = 2000 / kPauseMs;

std::string path_below_queue(const Context& context, const std::string& rest) {
  return path_of({"queues", context.line.vhost(), context.argument(0)}) + "/" + rest;
}

bool read_message_limit(Context& context, std::uint32_t& limit, int& code) {
  if (!context.number("limit", limit, code)) return false;
  if (limit > 0 || !context.line.has("limit")) return true;
  code = context.misused("--limit must be at least 1.");
  return false;
}

void add_rows(Table& table, const Json& objects) {
  for (const Json& object : objects) {
    std::vector<Json> row;
    row.reserve(table.columns.size());
    for (const std::string& column : table.columns) row.push_back(field(object, column.c_str()));
    table.add(std::move(row));
  }
}

// Empty: a column is unknown, and the error is printed.
std::vector<std::string> browse_columns(Context& context, int& code) {
  std::vector<std::string> columns(context.line.arguments.begin() + 1,
                                   context.line.arguments.end());
  for (const std::string& column : columns) {
    if (std::count(kBrowseColumns.begin(), kBrowseColumns.end(), column) > 0) continue;
    code = context.bad_argument(fmt::format("there is no column '{}'. The columns are {}.", column,
                                            fmt::join(kBrowseColumns, ", ")));
    return {};
  }
  if (!columns.empty()) return columns;
  if (context.json()) return {kBrowseColumns.begin(), kBrowseColumns.end()};
  return {"exchange", "routing_key", "redelivered", "payload_bytes", "payload_encoding", "payload"};
}

std::string move_progress(const Json& move) {
  std::string text = fmt::format("Moved {} of {} messages", cell_text(move.at("moved")),
                                 move.at("total").is_null() ? "?" : cell_text(move.at("total")));
  if (move.at("state") == "blocked") text += " (blocked by a resource alarm)";
  return text;
}

// A script must not go on to delete a queue that still has messages, so those are an error too.
int report_move(Context& context, const Json& move) {
  std::string problem;
  if (move.at("state") != "finished") {
    problem = move.at("state") == "cancelled"
                  ? "The move was cancelled."
                  : fmt::format("The move failed: {}.", cell_text(move.at("error")));
    problem += " The remaining messages are still in the source queue.";
  }
  for (const Json& kept : move.at("kept_details")) {
    problem += fmt::format("{}Kept {} in the source queue: {}", problem.empty() ? "" : "\n",
                           cell_text(kept.at("messages")), cell_text(kept.at("description")));
  }
  context.out << (context.json() ? json_line(move) : move_progress(move)) << '\n' << std::flush;
  return problem.empty() ? kExitOk : context.fail(kExitUnavailable, problem);
}

int await_move(Context& context, Json move) {
  const std::string id = move.at("id");
  const Request poll{"GET", path_below_queue(context, "moves/" + encoded(id))};
  context.banner(
      fmt::format("Move {} runs on {}. Interrupting this command does not stop it; "
                  "cancel_move does.",
                  id, cell_text(move.at("node"))));
  for (unsigned polls = 1;; ++polls) {
    int code = kExitOk;
    if (!context.ask_in_vhost(poll, move, code)) {
      if (!context.json()) {
        context.err << "No message is lost. Check list_moves, and run the command again if the "
                       "move has ended.\n";
      }
      return code;
    }
    if (!move.at("ended_at").is_null()) return report_move(context, move);
    if (polls % kPollsPerProgressLine == 0) context.banner(move_progress(move) + " ...");
    if (!context.api.pause()) {
      return context.fail(kExitTimeout, fmt::format("Timed out; move {} continues.", id));
    }
  }
}

int run_move(Context& context, const std::string& route, Json body, std::string_view banner) {
  int code = kExitOk;
  std::uint32_t limit = 0;
  if (!read_message_limit(context, limit, code)) return code;
  if (limit != 0) body["limit"] = limit;
  context.banner(banner);
  Json move;
  const Request start{"POST", path_below_queue(context, route), json_line(body)};
  if (!context.ask_in_vhost(start, move, code)) return code;
  if (!context.line.has("no-wait")) return await_move(context, std::move(move));
  return context.print_value(cell_text(move.at("id")));
}

}  // namespace

int browse_queue(Context& context) {
  constexpr std::uint32_t kPageMax = 1000;
  int code = kExitOk;
  std::uint32_t left = 20;
  std::uint32_t skip = 0;
  std::uint32_t truncate = context.json() ? 50'000 : 200;
  if (!read_message_limit(context, left, code) || !context.number("skip", skip, code) ||
      !context.number("truncate", truncate, code)) {
    return code;
  }
  Table table{browse_columns(context, code), {}};
  if (table.columns.empty()) return code;
  context.banner(fmt::format("Browsing queue '{}' in vhost '{}' ...", context.argument(0),
                             context.line.vhost()));
  TableStyle style{*context.line.formatter(), context.line.headers()};
  const bool streams = style.formatter == Formatter::kTable || style.formatter == Formatter::kCsv ||
                       style.formatter == Formatter::kJsonStream;
  bool truncated = false;
  for (Json after = "0"; left > 0 && !after.is_null();) {
    const std::string query =
        fmt::format("messages?after={}&skip={}&count={}&truncate={}", cell_text(after), skip,
                    std::min(left, kPageMax), truncate);
    Json page;
    if (!context.ask_in_vhost({"GET", path_below_queue(context, query)}, page, code)) return code;
    after = page.at("next");
    skip -= page.at("skipped").get<std::uint32_t>();
    left -= static_cast<std::uint32_t>(page.at("messages").size());
    add_rows(table, page.at("messages"));
    for (const Json& message : page.at("messages"))
      truncated |= field(message, "truncated") == true;
    if (!streams || table.rows.empty()) continue;
    print_table(table, style, context.out);
    table.rows.clear();
    style.headers = false;
  }
  if (truncated && context.json() && !context.line.has("truncate")) {
    context.err << fmt::format(
        "Warning: payloads were truncated to {} bytes and cannot be imported; see --truncate\n",
        truncate);
  }
  return context.print(table);
}

int move_messages(Context& context) {
  if (!context.line.has("to")) return context.misused("--to must name the destination queue.");
  const std::string destination = context.line.value("to", "");
  return run_move(context, "move", {{"destination", destination}},
                  fmt::format("Moving messages from queue '{}' to queue '{}' in vhost '{}' ...",
                              context.argument(0), destination, context.line.vhost()));
}

int redrive_messages(Context& context) {
  return run_move(context, "redrive", Json::object(),
                  fmt::format("Redriving dead letters from queue '{}' in vhost '{}' ...",
                              context.argument(0), context.line.vhost()));
}

int list_moves(Context& context) {
  context.banner(fmt::format("Listing moves from queue '{}' in vhost '{}' ...", context.argument(0),
                             context.line.vhost()));
  int code = kExitOk;
  Json moves;
  if (!context.ask_in_vhost({"GET", path_below_queue(context, "moves")}, moves, code)) {
    return code;
  }
  Table table{
      {"id", "type", "destination", "state", "total", "moved", "kept", "user", "node", "error"},
      {}};
  add_rows(table, moves);
  return context.print(table);
}

int cancel_move(Context& context) {
  context.banner(fmt::format("Cancelling the move from queue '{}' in vhost '{}' ...",
                             context.argument(0), context.line.vhost()));
  int code = kExitOk;
  Json moves;
  if (!context.ask_in_vhost({"GET", path_below_queue(context, "moves")}, moves, code)) {
    return code;
  }
  bool found = false;
  for (const Json& move : moves) {
    if (!move.at("ended_at").is_null()) continue;
    found = true;
    const std::string path =
        path_below_queue(context, "moves/" + encoded(cell_text(move.at("id"))));
    if (Json none; !context.ask_in_vhost({"DELETE", path}, none, code)) return code;
  }
  return found ? context.done()
               : context.fail(kExitUnavailable, "No move from this queue is running.");
}

int set_queue_arguments(Context& context) {
  const CommandLine& line = context.line;
  Json body = Json::object();
  if (line.arguments.size() > 1) {
    body["set"] = Json::parse(context.argument(1), nullptr, false);
    if (!body["set"].is_object()) {
      return context.bad_argument(fmt::format("'{}' is not a JSON object.", context.argument(1)));
    }
  }
  if (line.has("unset")) body["unset"] = line.value("unset", "");
  if (line.has("forget-former")) body["forget_former"] = true;
  if (body.empty()) return context.misused("Give arguments, --unset or --forget-former.");
  context.banner(fmt::format("Changing the arguments of queue '{}' in vhost '{}' ...",
                             context.argument(0), line.vhost()));
  int code = kExitOk;
  Json result;
  const Request request{"POST", path_below_queue(context, "arguments"), json_line(body)};
  if (!context.ask_in_vhost(request, result, code)) return code;
  if (context.json()) return context.print_result(result);
  context.out << "Arguments: " << json_line(result.at("arguments")) << '\n';
  for (const Json& former : result.at("former_arguments")) {
    context.out << "Clients may still declare: " << json_line(former) << '\n';
  }
  return kExitOk;
}

}  // namespace ringtail::ctl
