// The cluster: who is in it, who runs, and how a node leaves it.
#include <fmt/format.h>

#include <array>
#include <charconv>
#include <ostream>

#include "cluster/data_directory.h"
#include "tools/ctl/command.h"
#include "tools/ctl/files.h"
#include "tools/ctl/node_facts.h"
#include "tools/ctl/offline/data_directory.h"
#include "tools/ctl/replica_moves.h"
#include "tools/ctl/terms.h"

namespace ringtail::ctl {

namespace {

void print_partitions(Context& context, const Json& cluster) {
  const Json& partitions = field(cluster, "partitions");
  const Json& cut_off = field(cluster, "cut_off");
  if (partitions.empty() && cut_off.empty()) context.out << "(none)\n";
  for (const auto& partition : partitions.items()) {
    context.out << fmt::format("Node {} cannot communicate with {}\n", partition.key(),
                               cell_text(partition.value()));
  }
  for (const Json& node : cut_off) {
    context.out << fmt::format(
        "Node {} reaches no majority of the cluster: it can declare, delete and change nothing\n",
        cell_text(node));
  }
}

// Only what the cluster uses is added, so other clusters' output stays as RabbitMQ's.
void put_roles(Json& cluster, const Json& nodes) {
  for (const Json& node : nodes) {
    const std::string name = cell_text(field(node, "name"));
    if (field(node, "witness") == true) cluster["witness_nodes"].push_back(name);
    if (field(node, "being_decommissioned") == true)
      cluster["decommissioning_nodes"].push_back(name);
    if (field(node, "zone").is_string()) cluster["zones"][name] = field(node, "zone");
  }
}

void print_roles(Context& context, const Json& cluster) {
  for (const auto& [key, title] : {std::pair{"witness_nodes", "Witness Nodes"},
                                   {"decommissioning_nodes", "Nodes Being Decommissioned"}}) {
    if (!cluster.contains(key)) continue;
    section(context, title);
    list_or_none(context, field(cluster, key), "");
  }
  if (!cluster.contains("zones")) return;
  section(context, "Zones");
  for (const auto& zone : field(cluster, "zones").items()) {
    context.out << fmt::format("Node: {}, zone: {}\n", zone.key(), cell_text(zone.value()));
  }
}

// What RabbitMQ printed up to 3.7.
int print_cluster_terms(Context& context, const Json& cluster) {
  Json alarms = Json::object();
  for (const Json& node : field(cluster, "running_nodes")) alarms[cell_text(node)] = Json::array();
  for (const Json& alarm : field(cluster, "alarms")) {
    alarms[cell_text(field(alarm, "node"))].push_back(field(alarm, "resource"));
  }
  const auto atoms = [&](const char* name) {
    return erlang_term(field(cluster, name), Texts::kAtoms);
  };
  return context.done(
      fmt::format("[{{nodes,[{{disc,{}}}]}},\n {{running_nodes,{}}},\n {{cluster_name,{}}},\n "
                  "{{partitions,{}}},\n {{alarms,{}}}]",
                  atoms("disk_nodes"), atoms("running_nodes"),
                  erlang_term(field(cluster, "cluster_name"), Texts::kBinaries),
                  atoms("partitions"), erlang_term(alarms, Texts::kAtoms)));
}

int cluster_status(Context& context) {
  NodeFacts facts;
  int code = kExitOk;
  if (!read_node_facts(context, facts, code)) return code;
  context.banner(fmt::format("Cluster status of node {} ...", facts.name));
  Json cluster = cluster_json(facts, answer_or_null(context, "feature-flags"));
  put_roles(cluster, facts.nodes);
  if (context.json()) {
    context.out << json_line(cluster) << '\n';
    return kExitOk;
  }
  if (context.line.formatter() == Formatter::kErlang) return print_cluster_terms(context, cluster);
  context.out << fmt::format("Basics\n\nCluster name: {}\n",
                             cell_text(field(cluster, "cluster_name")));
  section(context, "Disk Nodes");
  list_or_none(context, field(cluster, "disk_nodes"), "");
  section(context, "Running Nodes");
  list_or_none(context, field(cluster, "running_nodes"), "");
  print_roles(context, cluster);
  section(context, "Versions");
  for (const auto& version : field(cluster, "versions").items()) {
    context.out << fmt::format("{}: {} {} on Erlang {}\n", version.key(),
                               cell_text(field(version.value(), "rabbitmq_name")),
                               cell_text(field(version.value(), "rabbitmq_version")),
                               cell_text(field(version.value(), "erlang_version")));
    if (const Json& own = field(version.value(), "product_version"); own.is_string()) {
      context.out << fmt::format("{}: Ringtail {}\n", version.key(), cell_text(own));
    }
  }
  section(context, "CPU Cores");
  for (const auto& cores : field(cluster, "cpu_cores").items()) {
    context.out << fmt::format("Node: {}, available CPU cores: {}\n", cores.key(),
                               cell_text(cores.value()));
  }
  section(context, "Maintenance status");
  for (const auto& state : field(cluster, "maintenance_status").items()) {
    context.out << fmt::format("Node: {}, status: {}\n", state.key(), cell_text(state.value()));
  }
  section(context, "Alarms");
  print_alarms(context, field(cluster, "alarms"));
  section(context, "Network Partitions");
  print_partitions(context, cluster);
  section(context, "Listeners");
  for (const auto& of_node : field(cluster, "listeners").items()) {
    for (const Json& listener : of_node.value()) {
      std::string text = listener_text(listener);
      text[0] = 'i';
      context.out << fmt::format("Node: {}, {}\n", of_node.key(), text);
    }
  }
  section(context, "Feature flags");
  for (const Json& flag : field(cluster, "feature_flags")) {
    context.out << fmt::format("Flag: {}, state: {}\n", cell_text(field(flag, "name")),
                               cell_text(field(flag, "state")));
  }
  return kExitOk;
}

// The whole list, which a refusal or a warning may abbreviate. Older nodes have no such list.
void print_endangered_queues(Context& context, const std::string& node) {
  const auto reply = context.api.call({"GET", path_of({"nodes", node, "removal"})});
  if (!reply.ok() || !reply.value().good()) return;
  const Json removal = reply.value().json();
  if (field(removal, "unfinished_decommission") == true) {
    context.err << fmt::format("The decommission of {} has not finished.\n", node);
  }
  if (field(removal, "queues").empty()) return;
  context.err << fmt::format("Queues that have no complete replica outside {}:\n", node);
  Table table{{"vhost", "name", "mirrored", "consequence"}, {}};
  for (const Json& queue : field(removal, "queues")) {
    table.add({field(queue, "vhost"), field(queue, "name"), field(queue, "mirrored"),
               field(queue, "consequence")});
  }
  print_table(table, {Formatter::kTable, true}, context.err);
}

int forget_cluster_node(Context& context) {
  const std::string& node = context.argument(0);
  if (context.line.has("offline")) {
    return context.fail(kExitUnavailable,
                        "--offline is not in this version: ask a node of the cluster that runs");
  }
  context.banner(fmt::format("Removing node {} from the cluster", node));
  int code = kExitOk;
  Reply reply;
  print_endangered_queues(context, node);
  const std::string query = context.line.has("force") ? "?force=true" : "";
  if (!context.send({"DELETE", path_of({"nodes", node}) + query}, reply, code)) return code;
  if (!reply.warning.empty()) context.err << "Warning: " << reply.warning << '\n';
  if (reply.good()) return context.done();
  if (reply.status == 404) {
    return context.fail(kExitUnavailable,
                        fmt::format("The node selected is not in the cluster: {}", node));
  }
  return context.refused(reply);
}

int set_cluster_name(Context& context) {
  const std::string& name = context.argument(0);
  context.banner(fmt::format("Setting cluster name to {} ...", name));
  const Json body = {{"name", name}};
  return context.change({"PUT", "cluster-name", json_line(body)});
}

// --- waiting for nodes ---------------------------------------------------------------------------

std::size_t running_nodes(const Json& nodes) {
  std::size_t running = 0;
  for (const Json& node : nodes) running += field(node, "running") == true ? 1 : 0;
  return running;
}

int await_online_nodes(Context& context) {
  const std::string& text = context.argument(0);
  std::size_t wanted = 0;
  const char* const end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, wanted);
  if (error != std::errc() || at != end || wanted == 0) {
    return context.fail(kExitUsage, fmt::format("'{}' is no number of nodes", text));
  }
  context.banner_of_node(
      fmt::format("Will wait for at least {} nodes to join the cluster of ", wanted),
      fmt::format(". Timeout: {} seconds.", context.line.timeout_s().value_or(kTimeoutS)));
  std::string last;
  int code = kExitOk;
  do {
    const auto reply = context.api.call({"GET", "nodes"});
    if (context.is_final(reply, code)) return code;
    if (!reply.ok() || !reply.value().good()) {
      note_failure(reply, last);
    } else {
      const std::size_t running = running_nodes(reply.value().json());
      if (running >= wanted) return context.done();
      last = fmt::format("{} of {} nodes run", running, wanted);
    }
  } while (context.api.pause());
  return context.fail(kExitTimeout, fmt::format("timed out while waiting: {}", last));
}

// --- the app: what serves, while the process stays -----------------------------------------------

// Asks until the app is in that state. What it says meanwhile may be nothing: between two states
// nobody listens for a moment.
int await_app(Context& context, std::string_view wanted) {
  std::string last = "the node does not say";
  do {
    const auto reply = context.api.call({"GET", "app"});
    if (!reply.ok() || !reply.value().good()) {
      note_failure(reply, last);
    } else {
      const Json app = reply.value().json();
      const std::string state = cell_text(field(app, "state"));
      if (state == wanted) return context.done();
      const std::string error = cell_text(field(app, "last_error"));
      if (state == "stopped" && !error.empty()) {
        return context.fail(kExitSoftware, "the app has not started: " + error);
      }
      last = app_text(app);
    }
  } while (context.api.pause());
  return context.fail(kExitTimeout, fmt::format("timed out while waiting: {}", last));
}

int app_state(Context& context, std::string& state) {
  int code = kExitOk;
  Json app;
  if (context.get({"app"}, app, code)) state = cell_text(field(app, "state"));
  return code;
}

int stop_app(Context& context) {
  std::string state;
  if (const int code = app_state(context, state); code != kExitOk) return code;
  context.banner_of_node("Stopping rabbit application on node ", " ...");
  if (state == "stopped") return context.done();
  int code = kExitOk;
  Reply reply;
  if (!context.send({"POST", "app/stop"}, reply, code)) return code;
  return reply.good() ? await_app(context, "stopped") : context.refused(reply);
}

int start_app(Context& context) {
  std::string state;
  if (const int code = app_state(context, state); code != kExitOk) return code;
  context.banner_of_node("Starting node ", " ...");
  if (state == "running") return context.done();
  if (state == "starting") return await_app(context, "running");
  int code = kExitOk;
  Reply reply;
  if (!context.send({"POST", "app/start"}, reply, code)) return code;
  return reply.good() ? await_app(context, "running") : context.refused(reply);
}

// kExitOk unless the app runs, or nobody says; then the error is printed.
int refuse_running_app(Context& context) {
  std::string state;
  const int code = app_state(context, state);
  return state == "running" ? context.needs_app_stopped() : code;
}

// A node that forgot its votes could break what the cluster has agreed on, so there are no RAM
// nodes. Scripts that make one go on all the same, as after join_cluster --ram.
int change_cluster_node_type(Context& context) {
  const std::string& type = context.argument(0);
  if (type != "disc" && type != "disk" && type != "ram") {
    return context.bad_argument("The node type must be either disc or ram.");
  }
  if (const int code = refuse_running_app(context); code != kExitOk) return code;
  context.banner_of_node("Turning ", fmt::format(" into a {} node", type));
  if (type != "ram") return context.done("Node type is already disc");
  context.err << "It stays a disc node: every node keeps its metadata on disk\n";
  return context.done();
}

int reset_with(Context& context, const char* path) {
  if (const int code = refuse_running_app(context); code != kExitOk) return code;
  context.banner_of_node("Resetting node ", " ...");
  int code = kExitOk;
  Reply reply;
  if (!context.send({"POST", path}, reply, code)) return code;
  if (reply.good()) return context.done();
  return context.fail(kExitSoftware, reply.reason());
}

int reset(Context& context) { return reset_with(context, "app/reset"); }
int force_reset(Context& context) { return reset_with(context, "app/force-reset"); }

int join_cluster(Context& context) {
  const std::string& member = context.argument(0);
  if (const int code = refuse_running_app(context); code != kExitOk) return code;
  context.banner_of_node("Clustering node ", " with " + member);
  int code = kExitOk;
  Reply reply;
  const Json body = {{"member", member}};
  if (!context.send({"POST", "app/join", json_line(body)}, reply, code)) return code;
  if (!reply.good()) return context.fail(kExitSoftware, reply.reason());
  if (field(reply.json(), "already_member") == true) {
    return context.done("The node is already a member of this cluster");
  }
  return context.done();
}

// Of a node whose app is stopped; with a directory, of one whose process does not run.
int force_boot(Context& context) {
  if (context.line.arguments.empty()) {
    if (const int code = refuse_running_app(context); code != kExitOk) return code;
    context.banner_of_node("Forcing boot for node ", " ...");
    int code = kExitOk;
    Reply reply;
    if (!context.send({"POST", "app/force-boot"}, reply, code)) return code;
    return reply.good() ? context.done() : context.fail(kExitSoftware, reply.reason());
  }
  const std::string& path = context.argument(0);
  context.banner(fmt::format("Forcing boot for the node of {} ...", path));
  if (read_file(path + cluster::kWitnessFile).ok()) {
    return context.fail(kExitUnavailable, cluster::kWitnessCannotBootAlone);
  }
  DataDirectory data(path);
  runtime::Status status = data.lock();
  if (status.ok()) status = write_file(path + cluster::kForceBootFile, "");
  return status.ok() ? context.done() : context.fail(kExitUnavailable, status.text());
}

constexpr std::string_view kJoinClusterDetails =
    "Run stop_app first. The node joins at the next start_app or restart.\n"
    "<node> may also be host:port. Reset a member of another cluster first. If <node>\n"
    "is unreachable, has another cookie or cannot reach this node, nothing is\n"
    "deleted. --ram has no effect.";

}  // namespace

std::span<const Command> cluster_commands() {
  static constexpr std::string_view kGroup = "Cluster";
  static constexpr std::array kCommands = {
      Command{kGroup, "await_online_nodes", "<count> [--timeout <timeout>]",
              "Waits until at least <count> cluster nodes are running", 1, 1, "",
              await_online_nodes,
              "Retries if the node is not up yet. A returning node may open its listeners\n"
              "slightly later; await_startup waits for those."},
      Command{kGroup, "change_cluster_node_type", "<disc|ram>",
              "Has no effect: every node is a disc node", 1, 1, "", change_cluster_node_type},
      Command{kGroup, "cluster_status", "", "Displays the cluster's nodes, alarms and partitions",
              0, 0, "", cluster_status,
              "Shows the cluster as one node sees it, with any witnesses, zones and nodes being\n"
              "decommissioned. A node that reaches no majority is reported as cut off (cut_off\n"
              "in JSON). While the node waits for its peers, names them and exits with 69."},
      Command{kGroup, "decommission", "<node> [--concurrency <moves>] [--no-wait] [--cancel]",
              "Moves all queues off a node, so that it can be removed", 1, 1,
              "concurrency no-wait cancel", decommission,
              "Unmirrored queues move with their messages, and clients stay connected. At most\n"
              "--concurrency queues (default: 4) move at once. The moves continue if this command\n"
              "is interrupted; run it again to follow them, or with --cancel to stop them. Exits\n"
              "with 69 and lists the queues that cannot move."},
      Command{kGroup, "decommission_status", "<node>",
              "Shows what remains on a node; fails unless it is safe to forget", 1, 1, "",
              decommission_status},
      Command{kGroup, "force_boot", "[<data directory>]",
              "Lets a node start alone after its cluster is permanently lost", 0, 1, "", force_boot,
              "A last resort, for one node only, when a majority of the nodes will never return.\n"
              "Run it after stop_app, or pass the data directory of a stopped node. Do not reset\n"
              "the other survivors: they rejoin by themselves, with their queue files, unless the\n"
              "feature flag disk_fault_recovery is disabled."},
      Command{kGroup, "force_reset", "",
              "Deletes all of the node's data without contacting the cluster", 0, 0, "",
              force_reset,
              "Run stop_app first. Messages that no other node has are lost without a check.\n"
              "Afterwards, run forget_cluster_node on a remaining member."},
      Command{
          kGroup, "forget_cluster_node", "<node> [--force]",
          "Removes a stopped node from the cluster", 1, 1, "offline force", forget_cluster_node,
          "Unmirrored queues on that node are listed, and deleted with their messages. To keep\n"
          "them, run decommission first. If a mirrored queue would lose messages, the command\n"
          "names it and exits with 69; --force accepts the loss.\n"
          "Also exits with 69 if the node is running. --offline is not supported."},
      Command{kGroup, "join_cluster", "<node>",
              "Deletes the node's data and joins the cluster of <node>", 1, 1, "disc disk ram",
              join_cluster, kJoinClusterDetails},
      Command{
          kGroup, "reset", "", "Removes the node from its cluster and deletes all of its data", 0,
          0, "", reset,
          "Run stop_app first. The node's unmirrored queues are deleted with their messages; to\n"
          "keep them, run decommission before. Refuses if a mirrored queue would lose messages.\n"
          "That refusal exits with 70. Keeps the cookie. Needs a majority of the other\n"
          "nodes, unless they have already forgotten this one."},
      Command{kGroup, "set_cluster_name", "<name>", "Sets the cluster name", 1, 1, "",
              set_cluster_name},
      Command{kGroup, "start_app", "", "Starts the broker application after stop_app", 0, 0, "",
              start_app,
              "Waits until the node is ready. If the node still waits for its peers at the\n"
              "timeout, names them and exits with 75. stop_app or shutdown aborts that wait."},
      Command{kGroup, "stop_app", "", "Stops the broker application but leaves the process running",
              0, 0, "", stop_app,
              "Clients are disconnected. The HTTP API stays up for commands such as start_app and "
              "reset.\n"
              "It admits existing administrators, and returns 503 for other commands."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
