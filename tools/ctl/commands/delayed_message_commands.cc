// Lists and cancels the messages that wait in an x-delayed-message exchange.
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <ostream>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

constexpr std::uint32_t kDelayedPerRequest = 1000;

std::string delayed_path(const Context& context) {
  return path_of({"exchanges", context.line.vhost(), context.argument(0), "delayed"});
}

std::string due_time(const Json& since_1970_ms) {
  const auto seconds = since_1970_ms.get<std::int64_t>() / 1000;
  return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(seconds));
}

int list_delayed_messages(Context& context) {
  int code = kExitOk;
  std::uint32_t left = 100;
  if (!context.number("limit", left, code)) return code;
  if (left == 0) return context.misused("--limit must be at least 1.");
  context.banner(fmt::format("Listing delayed messages of exchange '{}' in vhost '{}' ...",
                             context.argument(0), context.line.vhost()));
  const std::string filter = context.line.has("message-id")
                                 ? "&message_id=" + encoded(context.line.value("message-id", ""))
                                 : "";
  Table table{{"id", "message_id", "routing_key", "due_at", "payload_bytes"}, {}};
  Json after = "0.0";
  while (left > 0 && !after.is_null()) {
    const std::string path =
        fmt::format("{}?after={}&count={}{}", delayed_path(context), cell_text(after),
                    std::min(left, kDelayedPerRequest), filter);
    Json page;
    if (!context.ask_in_vhost({"GET", path}, page, code)) return code;
    after = page.at("next");
    left -= static_cast<std::uint32_t>(page.at("messages").size());
    for (const Json& one : page.at("messages")) {
      table.add({one.at("id"), one.at("message_id"), one.at("routing_key"),
                 Json(due_time(one.at("due_at"))), one.at("payload_bytes")});
    }
  }
  code = context.print(table);
  if (!after.is_null() && !context.line.has("limit")) {
    context.err << "Warning: there may be more messages; see --limit\n";
  }
  return code;
}

struct DelayedCancellation {
  Json cancelled = Json::array();
  std::vector<std::string> not_waiting;
};

// Follows `next` to the end. False: the error is printed.
bool cancel_delayed(Context& context, Json body, DelayedCancellation& all, int& code) {
  do {
    const Request request{"POST", delayed_path(context) + "/cancel", json_line(body)};
    Json result;
    if (!context.ask_in_vhost(request, result, code)) {
      if (!all.cancelled.empty() && !context.json()) {
        context.err << fmt::format("Messages cancelled before that: {}\n", all.cancelled.size());
      }
      return false;
    }
    for (const Json& id : result.at("cancelled")) all.cancelled.push_back(id);
    for (const Json& id : result.at("not_waiting")) all.not_waiting.push_back(cell_text(id));
    body["after"] = result.at("next");
  } while (!body["after"].is_null());
  return true;
}

// A script must not assume that a message is cancelled when it is not, so that is an error.
int report_cancellation(Context& context, const DelayedCancellation& all) {
  const std::size_t count = all.cancelled.size();
  if (context.json()) {
    context.out << json_line({{"cancelled", all.cancelled}, {"not_waiting", all.not_waiting}});
  } else {
    context.out << fmt::format("Cancelled {} delayed message{}.", count, count == 1 ? "" : "s");
  }
  context.out << '\n' << std::flush;
  if (!all.not_waiting.empty()) {
    return context.fail(kExitUnavailable,
                        fmt::format("Not waiting, because already due or cancelled: {}",
                                    fmt::join(all.not_waiting, ", ")));
  }
  if (count > 0) return kExitOk;
  return context.fail(kExitUnavailable, fmt::format("No delayed message has the message id '{}'.",
                                                    context.line.value("message-id", "")));
}

int cancel_delayed_messages(Context& context) {
  const std::vector<std::string>& arguments = context.line.arguments;
  const bool searches = context.line.has("message-id");
  if (searches == (arguments.size() > 1)) {
    return context.misused("Give either --message-id or ids from list_delayed_messages.");
  }
  context.banner(fmt::format("Cancelling delayed messages of exchange '{}' in vhost '{}' ...",
                             context.argument(0), context.line.vhost()));
  int code = kExitOk;
  DelayedCancellation all;
  if (searches &&
      !cancel_delayed(context, {{"message_id", context.line.value("message-id", "")}}, all, code)) {
    return code;
  }
  for (std::size_t next = 1; next < arguments.size();) {
    Json ids = Json::array();
    while (next < arguments.size() && ids.size() < kDelayedPerRequest) {
      ids.push_back(arguments[next++]);
    }
    if (!cancel_delayed(context, {{"ids", std::move(ids)}}, all, code)) return code;
  }
  return report_cancellation(context, all);
}

}  // namespace

std::span<const Command> delayed_message_commands() {
  static constexpr std::array kCommands = {
      Command{"Queues", "list_delayed_messages",
              "[--vhost <vhost>] <exchange> [--message-id <id>] [--limit <n>]",
              "Lists the messages that an exchange is delaying", 1, 1, "vhost message-id limit",
              list_delayed_messages,
              "Lists them in the order in which they were published, the first 100 unless --limit "
              "is given. --message-id lists only messages with that message_id property.",
              "reminders --message-id order-17"},
      Command{"Queues", "cancel_delayed_messages",
              "[--vhost <vhost>] <exchange> (--message-id <id> | <listed id> ...)",
              "Removes delayed messages before they are due", 1, kAnyNumber, "vhost message-id",
              cancel_delayed_messages,
              "Takes ids from list_delayed_messages, or cancels all messages with a message_id "
              "property. Fails if nothing matches, or if a message is no longer waiting.",
              "reminders --message-id order-17"},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
