#include "tools/ctl/replica_moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <ostream>
#include <utility>

#include "tools/ctl/table.h"

namespace ringtail::ctl {

namespace {

constexpr const char* kRebalancePath = "rebalance/queues";

std::uint64_t count_at(const Json& object, const char* name) {
  const Json& value = field(object, name);
  return value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
}

std::string queue_of_row(const Json& row) {
  return fmt::format("queue '{}' in vhost '{}'", cell_text(field(row, "name")),
                     cell_text(field(row, "vhost")));
}

// False: the error is printed.
bool put_concurrency(Context& context, Json& body, int& code) {
  std::uint32_t concurrency = 0;
  if (!context.number("concurrency", concurrency, code)) return false;
  if (context.line.has("concurrency")) body["concurrency"] = concurrency;
  return true;
}

// Prints a line whenever the moves have advanced, and paces the requests for their state.
class MoveProgress {
 public:
  MoveProgress(Context& context, std::uint64_t total) : context_(context), total_(total) {}

  // False: the time is up.
  bool report_and_pause(std::uint64_t remaining, const Json& running) {
    total_ = std::max(total_, remaining);
    std::string line =
        fmt::format("{} of {} queues moved, {} moving", total_ - remaining, total_, running.size());
    for (const Json& move : running) {
      if (field(move, "paused") == true)
        line += "; " + queue_of_row(move) + " waits for sync_queue";
    }
    if (line != last_line_) context_.banner(line);
    last_line_ = std::move(line);
    // The node's work for each request grows with the number of queues.
    constexpr std::uint64_t kQueuesPerPause = 1000;
    for (std::uint64_t pause = 0; pause <= remaining / kQueuesPerPause; ++pause) {
      if (!context_.api.pause()) return false;
    }
    return true;
  }

  int timed_out() {
    return context_.fail(kExitTimeout,
                         fmt::format("time is up with {}. The moves continue.", last_line_));
  }

 private:
  Context& context_;
  std::uint64_t total_;
  std::string last_line_;
};

int post_rebalance(Context& context, const Json& body, Reply& reply) {
  int code = kExitOk;
  if (!context.send({"POST", kRebalancePath, json_line(body)}, reply, code)) return code;
  if (!reply.warning.empty()) context.err << "Warning: " << reply.warning << '\n';
  return reply.good() ? kExitOk : context.refused(reply);
}

int await_rebalance(Context& context, std::uint64_t moves) {
  MoveProgress progress(context, moves);
  while (true) {
    Json state;
    int code = kExitOk;
    if (!context.ask({"GET", kRebalancePath}, state, code)) return code;
    const Json& running = field(state, "running");
    const std::uint64_t remaining = running.size() + count_at(state, "waiting");
    if (remaining == 0) return kExitOk;
    if (!progress.report_and_pause(remaining, running)) return progress.timed_out();
  }
}

// A request about the node in the first argument. False: the error is printed.
bool ask_decommission(Context& context, Request request, Json& state, int& code) {
  request.path = path_of({"nodes", context.argument(0), "decommission"});
  Reply reply;
  if (!context.send(request, reply, code)) return false;
  state = reply.json();
  if (reply.good()) return true;
  code = reply.status == 404
             ? context.fail(kExitUnavailable,
                            "The node selected is not in the cluster: " + context.argument(0))
             : context.refused(reply);
  return false;
}

std::string decommission_text(const Json& state) {
  const std::string node = cell_text(field(state, "node"));
  if (field(state, "safe_to_forget") == true) {
    return fmt::format(
        "Node {0} holds no queues and is safe to forget. Stop it, then run on another node:\n"
        "  ringtailctl forget_cluster_node {0}",
        node);
  }
  const std::uint64_t blocked = count_at(state, "blocked");
  const bool active = field(state, "being_decommissioned") == true;
  std::string text = fmt::format(
      "Node {} is {}. Queues that need it: {}, of which {} are moving and {} cannot move.", node,
      active ? "not yet safe to forget" : "not being decommissioned", count_at(state, "remaining"),
      field(state, "running").size(), blocked);
  const Json& listed = field(state, "blocked_queues");
  for (const Json& row : listed) {
    text += fmt::format("\n  {}: {}", queue_of_row(row), cell_text(field(row, "advice")));
  }
  if (blocked > listed.size()) text += fmt::format("\n  and {} more", blocked - listed.size());
  if (active && blocked > 0) {
    text += fmt::format(
        "\nEach queue moves as soon as it can. To stop, use 'decommission {} --cancel'.", node);
  }
  return text;
}

int report_decommission(Context& context, const Json& state, bool succeeded) {
  if (context.json()) {
    context.out << json_line(state) << '\n';
    return succeeded ? kExitOk : kExitUnavailable;
  }
  const std::string text = decommission_text(state);
  return succeeded ? context.done(text) : context.fail(kExitUnavailable, text);
}

}  // namespace

int run_rebalance(Context& context, const Json& selection, Reply& reply) {
  Json body = selection;
  int code = kExitOk;
  if (!put_concurrency(context, body, code)) return code;
  const bool masters_only = context.line.has("masters-only");
  if (masters_only) body["masters_only"] = true;
  code = post_rebalance(context, body, reply);
  if (code != kExitOk) return code;
  std::uint64_t moves = 0;
  for (const Json& row : reply.json()) moves += count_at(row, "pending_moves");
  if (moves == 0 || masters_only) return kExitOk;
  if (context.line.has("no-wait")) {
    context.banner(fmt::format("The replicas of {} queues are moving in the background.", moves));
    return kExitOk;
  }
  code = await_rebalance(context, moves);
  if (code != kExitOk) return code;
  // Not a full rebalance, which would restart moves that an operator has cancelled.
  body = selection;
  body["masters_only"] = true;
  return post_rebalance(context, body, reply);
}

int cancel_rebalance(Context& context, const std::string& type) {
  if (type != "all" || context.line.has("vhost-pattern") || context.line.has("queue-pattern")) {
    return context.misused("--cancel stops the moves of all queues: use 'rebalance all --cancel'.");
  }
  context.banner("Cancelling the replica moves of rebalance ...");
  return context.change({"DELETE", kRebalancePath});
}

int decommission(Context& context) {
  Json state;
  int code = kExitOk;
  if (context.line.has("cancel")) {
    if (!ask_decommission(context, {"DELETE", ""}, state, code)) return code;
    return context.done(
        fmt::format("Node {} is in service again. Queues that have moved stay where they are.",
                    context.argument(0)));
  }
  Json body = Json::object();
  if (!put_concurrency(context, body, code)) return code;
  context.banner(fmt::format("Moving all queues off node {} ...", context.argument(0)));
  if (!ask_decommission(context, {"PUT", "", json_line(body)}, state, code)) return code;
  if (context.line.has("no-wait")) return report_decommission(context, state, true);
  MoveProgress progress(context, 0);
  while (field(state, "being_decommissioned") == true &&
         count_at(state, "remaining") > count_at(state, "blocked")) {
    if (!progress.report_and_pause(count_at(state, "remaining"), field(state, "running"))) {
      return progress.timed_out();
    }
    if (!ask_decommission(context, {"GET", ""}, state, code)) return code;
  }
  return report_decommission(context, state, field(state, "safe_to_forget") == true);
}

int decommission_status(Context& context) {
  Json state;
  int code = kExitOk;
  if (!ask_decommission(context, {"GET", ""}, state, code)) return code;
  return report_decommission(context, state, field(state, "safe_to_forget") == true);
}

}  // namespace ringtail::ctl
