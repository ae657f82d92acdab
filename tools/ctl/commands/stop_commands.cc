// Commands that ask whether a node may stop, or wait until it may. The node applies the rule.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <vector>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

constexpr const char* kMayStopCheck = "node-may-stop";

// Asks again while the check fails, `keeps_waiting` holds for its answer and time remains. Returns
// false after reporting an error. Otherwise `code` is the command's exit code.
bool poll_stop_check(Context& context, const char* check, bool (*keeps_waiting)(const Json&),
                     Json& answer, int& code) {
  do {
    const auto reply = context.api.call({"GET", path_of({"health", "checks", check})});
    if (!reply.ok() && reply.status().code() == runtime::Code::kTimeout) continue;
    if (!reply.ok() || (!reply.value().good() && reply.value().status != 503)) {
      code = reply.ok() ? context.refused(reply.value()) : context.fail(reply.status());
      return false;
    }
    answer = reply.value().json();
    code = reply.value().good() ? kExitOk : kExitUnavailable;
    if (code == kExitOk || !keeps_waiting(answer)) return true;
  } while (context.api.pause());
  code = kExitTimeout;
  return true;
}

bool ask_stop_check(Context& context, const char* check, Json& answer, int& code) {
  Reply reply;
  if (!context.send({"GET", path_of({"health", "checks", check})}, reply, code)) return false;
  answer = reply.json();
  if (!reply.good() && (reply.status != 503 || !field(answer, "queues").is_array())) {
    code = context.refused(reply);
    return false;
  }
  code = reply.good() ? kExitOk : kExitUnavailable;
  return true;
}

// Nodes before 0.4.0 give only a queue's name.
std::string stop_obstacle_text(const Json& item) {
  std::string text = item.contains("readable_name") ? cell_text(item["readable_name"]) : "";
  if (!item.contains("problem")) return text;
  return fmt::format("{}{}{}. {}", text, text.empty() ? "" : " ", cell_text(item["problem"]),
                     cell_text(field(item, "advice")));
}

std::string unmirrored_warning_text(const Json& queue) {
  return fmt::format("Warning: {} has no mirror, and {}", cell_text(field(queue, "readable_name")),
                     field(queue, "durable") == true ? "is unavailable until the node returns"
                                                     : "is deleted when the node stops");
}

// Each line starts with a line break. Thousands of them would hide the verdict.
std::string first_queue_lines(const Json& queues, std::string (*line_of)(const Json&)) {
  constexpr std::size_t kLinesMax = 20;
  std::string text;
  std::size_t lines = 0;
  for (const Json& queue : queues) {
    if (lines++ < kLinesMax) text += "\n" + line_of(queue);
  }
  if (lines <= kLinesMax) return text;
  return fmt::format("{}\nand {} more; --formatter json lists all", text, lines - kLinesMax);
}

// Each line starts with a line break.
std::string stop_obstacle_lines(const Json& answer) {
  std::string text;
  if (answer.contains("cluster")) {
    text = "\n" + stop_obstacle_text(answer["cluster"]);
  } else if (field(answer, "queues").empty() && answer.contains("reason")) {
    text = "\n" + cell_text(answer["reason"]);
  }
  return text + first_queue_lines(field(answer, "queues"), stop_obstacle_text);
}

bool waiting_helps_stop(const Json& answer) { return field(answer, "waiting_helps") != false; }

int report_stop(Context& context, const std::string& node, Json answer, int code) {
  std::string text = fmt::format("Node {} may stop", node);
  if (code != kExitOk) {
    text = fmt::format("Node {} may not stop{}{}", node,
                       !waiting_helps_stop(answer) ? ", and waiting will not change that"
                       : code == kExitTimeout      ? " yet, and time is up"
                                                   : " yet",
                       stop_obstacle_lines(answer));
  }
  text += first_queue_lines(field(answer, "unmirrored_queues"), unmirrored_warning_text);
  if (!context.json() || !answer.is_object()) {
    return code == kExitOk ? context.done(text) : context.fail(code, text);
  }
  answer["node"] = node;
  answer["result"] = code == kExitOk ? "ok" : "error";
  answer["message"] = text.substr(0, text.find('\n'));
  (code == kExitOk ? context.out : context.err) << json_line(answer) << '\n';
  return code;
}

int check_may_stop(Context& context) {
  const std::string node = context.node();
  context.banner(fmt::format("Checking if node {} may stop ...", node));
  Json answer;
  int code = kExitOk;
  if (!ask_stop_check(context, kMayStopCheck, answer, code)) return code;
  return report_stop(context, node, answer, code);
}

int await_may_stop(Context& context) {
  const std::string node = context.node();
  context.banner(fmt::format("Waiting until node {} may stop ...", node));
  Json answer;
  int code = kExitOk;
  if (!poll_stop_check(context, kMayStopCheck, waiting_helps_stop, answer, code)) return code;
  return report_stop(context, node, answer, code);
}

// --- RabbitMQ's commands ---

// What may happen to queues of one kind when the node stops, in the words of RabbitMQ's tools.
struct Danger {
  const char* check;
  const char* checking;  // "Checking if node x is critical for ..."
  const char* good;      // "Node x reported no ..."
  const char* loss;      // "queue 'q' in vhost '/' would lose ..."
  const char* waiting;
  const char* late;
};

constexpr Danger kMirrored = {
    "node-is-mirror-sync-critical",
    "data safety of any classic mirrored queues",
    "classic mirrored queues without online synchronised mirrors",
    "its only synchronised replica (master)",
    "Will wait for a synchronised mirror be online for all classic mirrored queues",
    "time is up, no synchronised mirror came online for at least some classic mirrored queues",
};
constexpr Danger kQuorum = {
    "node-is-quorum-critical",
    "quorum of any quorum queues",
    "quorum queues with minimum quorum",
    "quorum",
    "Will wait for a quorum + 1 of nodes to be online for all quorum queues",
    "time is up, no quorum + 1 online replicas came online for at least some quorum queues",
};

std::string critical_queue_text(const Json& queue, const Danger& kind, const std::string& node) {
  const Json& obstacle = field(queue, "obstacle");
  if (obstacle.is_string() && obstacle != "last_replica" && obstacle != "majority") {
    return stop_obstacle_text(queue);
  }
  return fmt::format("{} would lose {} if node {} is stopped",
                     cell_text(field(queue, "readable_name")),
                     field(queue, "loses_majority") == true ? "its majority" : kind.loss, node);
}

int check_critical(Context& context, const Danger& kind) {
  const std::string node = context.node();
  context.banner(fmt::format("Checking if node {} is critical for {} ...", node, kind.checking));
  Json answer;
  int code = kExitOk;
  if (!ask_stop_check(context, kind.check, answer, code)) return code;
  const std::string reason = cell_text(field(answer, "reason"));
  if (code == kExitOk && reason == "single node cluster") {
    return context.done(
        "Target node seems to be the only one in a single node cluster, the check does not apply");
  }
  if (code == kExitOk) return context.done(fmt::format("Node {} reported no {}", node, kind.good));
  const Json& queues = field(answer, "queues");
  std::vector<std::string> lines;
  if (queues.empty() || answer.contains("cluster")) lines.push_back(reason);
  for (const Json& queue : queues) lines.push_back(critical_queue_text(queue, kind, node));
  return context.fail(code, fmt::format("{}", fmt::join(lines, "\n")));
}

// Stop hooks give these commands up to a week. They wait for a last replica or a majority even if
// only an operator can help, as RabbitMQ's do, but not for a minimum that can never be met.
bool holds_stop_hook(const Json& answer) {
  const Json& queues = field(answer, "queues");
  return waiting_helps_stop(answer) ||
         std::any_of(queues.begin(), queues.end(),
                     [](const Json& queue) { return field(queue, "obstacle") != "min_in_sync"; });
}

int await_safe(Context& context, const Danger& kind) {
  context.banner(fmt::format("{} for {} seconds...", kind.waiting,
                             context.line.timeout_s().value_or(kTimeoutS)));
  Json answer;
  int code = kExitOk;
  if (!poll_stop_check(context, kind.check, holds_stop_hook, answer, code)) return code;
  if (code == kExitOk) return context.done();
  return context.fail(
      code, (code == kExitTimeout ? kind.late : "waiting cannot make it safe to stop the node") +
                stop_obstacle_lines(answer));
}

int check_mirror_sync(Context& context) { return check_critical(context, kMirrored); }
int check_quorum(Context& context) { return check_critical(context, kQuorum); }
int await_mirror_sync(Context& context) { return await_safe(context, kMirrored); }
int await_quorum(Context& context) { return await_safe(context, kQuorum); }

}  // namespace

std::span<const Command> stop_commands() {
  static constexpr std::string_view kGroup = "Before stopping a node";
  static constexpr std::array kCommands = {
      Command{kGroup, "await_node_may_stop", "[--timeout <timeout>]",
              "Waits until check_if_node_may_stop passes", 0, 0, "", await_may_stop,
              "Exits with 75 when time is up (default: 120 s), and with 69 as soon as waiting\n"
              "cannot help because a queue is configured with too few replicas."},
      Command{kGroup, "await_online_quorum_plus_one", "[--timeout <timeout>]",
              "Waits until all quorum queues keep their quorum without this node", 0, 0, "",
              await_quorum},
      Command{kGroup, "await_online_synchronized_mirror", "[--timeout <timeout>]",
              "Waits until no mirrored classic queue needs this node", 0, 0, "", await_mirror_sync},
      Command{kGroup, "check_if_node_is_mirror_sync_critical", "",
              "Fails if a mirrored classic queue needs this node", 0, 0, "", check_mirror_sync,
              "The part of check_if_node_may_stop for classic queues. Exits with 69."},
      Command{kGroup, "check_if_node_is_quorum_critical", "",
              "Fails if stopping this node would break a quorum", 0, 0, "", check_quorum,
              "The part of check_if_node_may_stop for quorum queues, streams and the cluster's\n"
              "own majority. Exits with 69."},
      Command{kGroup, "check_if_node_may_stop", "",
              "Fails if the cluster or a replicated queue needs this node now", 0, 0, "",
              check_may_stop,
              "Covers majorities, ha-min-in-sync, last replicas, elections and catch-ups. Other\n"
              "nodes in maintenance mode count as stopped. Exits with 69 and says what to do.\n"
              "Names the node's unmirrored queues, which do not fail the check."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
