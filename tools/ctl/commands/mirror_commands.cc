// Mirrored queues: their synchronisation, and who leads them.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "tools/ctl/command.h"
#include "tools/ctl/maintenance.h"
#include "tools/ctl/replica_moves.h"

namespace ringtail::ctl {

namespace {

std::string queue_in(const std::string& queue, const std::string& vhost) {
  return fmt::format("queue '{}' in vhost '{}'", queue, vhost);
}

Request action_on_queue(const Context& context, const Json& body) {
  const std::string path =
      path_of({"queues", context.line.vhost(), context.argument(0), "actions"});
  return {"POST", path, json_line(body)};
}

bool find_queue(Context& context, Json& queue, int& code) {
  const std::string& name = context.argument(0);
  const std::string vhost = context.line.vhost();
  Reply reply;
  if (!context.send({"GET", path_of({"queues", vhost, name})}, reply, code)) return false;
  if (!reply.good()) {
    code = reply.status == 404 ? context.no_queue(kExitUnavailable, name) : context.refused(reply);
    return false;
  }
  queue = reply.json();
  return true;
}

// The broker shows an epoch of mirrored queues alone.
bool find_mirrored(Context& context, int& code) {
  Json queue;
  if (!find_queue(context, queue, code)) return false;
  if (queue.contains("epoch") || !field(queue, "slave_nodes").empty()) return true;
  code = context.fail(kExitUnavailable,
                      fmt::format("not_mirrored: {} is not mirrored",
                                  queue_in(context.argument(0), context.line.vhost())));
  return false;
}

int sync_action(Context& context, const char* doing, const char* action) {
  int code = kExitOk;
  context.banner(
      fmt::format("{} {} ...", doing, queue_in(context.argument(0), context.line.vhost())));
  if (!find_mirrored(context, code)) return code;
  Reply reply;
  if (!context.send(action_on_queue(context, {{"action", action}}), reply, code)) return code;
  if (!reply.good()) return context.refused(reply);
  // As RabbitMQ's: scripts stop the next node when it returns.
  Json queue;
  do {
    if (!find_queue(context, queue, code)) return code;
    if (field(queue, "state") != "syncing") return context.done();
  } while (context.api.pause());
  return context.fail(kExitTimeout, "time is up, and the queue is being synchronised still");
}

int sync_queue(Context& context) { return sync_action(context, "Synchronising", "sync"); }
int cancel_sync_queue(Context& context) {
  return sync_action(context, "Stopping synchronising", "cancel_sync");
}

int transfer_queue(Context& context) {
  int code = kExitOk;
  context.banner(fmt::format("Handing {} over to node {} ...",
                             queue_in(context.argument(0), context.line.vhost()),
                             context.argument(1)));
  if (!find_mirrored(context, code)) return code;
  return context.change(
      action_on_queue(context, {{"action", "transfer"}, {"node", context.argument(1)}}));
}

// A quorum queue is a mirrored one here. Its epoch stands for the term; places in a log of Raft it
// does not have.
int quorum_status(Context& context) {
  const std::string& name = context.argument(0);
  context.banner_of_node(fmt::format("Status of quorum queue {} on node ", name), " ...");
  int code = kExitOk;
  Json queue;
  if (!find_queue(context, queue, code)) return code;
  if (field(queue, "type") == "stream") {
    return context.fail(kExitUnavailable,
                        "Cannot get quorum status of a stream: use stream_status");
  }
  if (field(queue, "type") != "quorum") {
    return context.fail(kExitUnavailable, "Cannot get quorum status of a classic queue");
  }
  Table table{{"Node Name", "Raft State", "Log Index", "Commit Index", "Snapshot Index", "Term",
               "Machine Version"},
              {}};
  const Json& online = field(queue, "online");
  for (const Json& node : field(queue, "members")) {
    const char* state =
        node == field(queue, "leader") && field(queue, "state") != "down" ? "leader" : "follower";
    if (std::find(online.begin(), online.end(), node) == online.end()) state = "noproc";
    table.add({node, state, nullptr, nullptr, nullptr, field(queue, "epoch"), nullptr});
  }
  return context.print(table);
}

int rebalance_queues(Context& context, const std::string& type) {
  constexpr std::array kTypes = {"all", "classic", "quorum", "stream"};
  if (std::find(kTypes.begin(), kTypes.end(), type) == kTypes.end()) {
    return context.fail(kExitUsage,
                        fmt::format("type {} is none of all, classic, quorum and stream", type));
  }
  if (context.line.has("cancel")) return cancel_rebalance(context, type);
  const Json body = {{"type", type},
                     {"vhost_pattern", context.line.value("vhost-pattern", ".*")},
                     {"queue_pattern", context.line.value("queue-pattern", ".*")}};
  context.banner(fmt::format("Re-balancing leaders of {} queues...", type));
  Reply reply;
  if (const int code = run_rebalance(context, body, reply); code != kExitOk) return code;
  Table table{{"Node name", "Number of quorum queues", "Number of replicated classic queues"}, {}};
  const Json rows = reply.json();
  const bool streams = std::any_of(rows.begin(), rows.end(),
                                   [](const Json& row) { return field(row, "streams") > 0; });
  if (streams) table.columns.emplace_back("Number of streams");
  for (const Json& row : rows) {
    table.add({field(row, "node"), field(row, "quorum_queues"), field(row, "classic_queues")});
    if (streams) table.rows.back().push_back(field(row, "streams"));
  }
  return context.print(table);
}

int rebalance(Context& context) { return rebalance_queues(context, context.argument(0)); }

int post_upgrade(Context& context) {
  context.banner("Executing post upgrade tasks...");
  return rebalance_queues(context, "all");
}

}  // namespace

std::span<const Command> mirror_commands() {
  static constexpr std::string_view kGroup = "Mirrored queues";
  static constexpr std::array kCommands = {
      Command{kGroup, "cancel_sync_queue", "[--vhost <vhost>] <queue>",
              "Cancels the synchronisation of a queue's mirrors", 1, 1, "vhost", cancel_sync_queue},
      Command{kGroup, "drain", "[--grace-period <seconds>] [--timeout <timeout>]",
              "Puts the node into maintenance mode", 0, 0, "grace-period", drain,
              "Transfers the masters of replicated queues to other nodes, closes the client\n"
              "listeners and stops deliveries to the node's clients. Then waits for their\n"
              "acknowledgements, up to --grace-period (default: the node's drain.grace_period),\n"
              "and closes their connections gradually. With --timeout, the waits are shortened\n"
              "to end in time. A master without a synchronised mirror stays on this node.\n"
              "Maintenance mode ends with revive or a restart."},
      Command{kGroup, "post_upgrade", "", "Rebalances queues; same as 'rebalance all'", 0, 0, "",
              post_upgrade},
      Command{kGroup, "quorum_status", "[--vhost <vhost>] <queue>",
              "Displays the members and the leader of a quorum queue", 1, 1, "vhost", quorum_status,
              "Shows the epoch as the term, and leaves the Raft log columns empty."},
      Command{kGroup, "rebalance",
              "<all|classic|quorum|stream> [--vhost-pattern <pattern>] [--queue-pattern <pattern>] "
              "[--masters-only] [--concurrency <moves>] [--no-wait] [--cancel]",
              "Spreads masters and replicas evenly across the nodes and zones", 1, 1,
              "vhost-pattern queue-pattern masters-only concurrency no-wait cancel", rebalance,
              "A replica is removed only after its replacement is synchronised. At most\n"
              "--concurrency queues (default: 4) move at once. The moves continue if this command\n"
              "is interrupted; 'rebalance all --cancel' stops them."},
      Command{kGroup, "revive", "", "Takes the node out of maintenance mode", 0, 0, "", revive},
      Command{kGroup, "sync_queue", "[--vhost <vhost>] <queue>",
              "Synchronises a queue's unsynchronised mirrors", 1, 1, "vhost", sync_queue},
      Command{kGroup, "transfer_queue", "[--vhost <vhost>] <queue> <node>",
              "Moves a queue's master to a node that has a synchronised mirror", 2, 2, "vhost",
              transfer_queue},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
