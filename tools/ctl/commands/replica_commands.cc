// Commands for the replicas of mirrored and quorum queues.
#include <fmt/format.h>

#include <array>
#include <ostream>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

std::string string_in(const Json& object, const char* name) {
  const Json& value = field(object, name);
  return value.is_string() ? value.get<std::string>() : json_line(value);
}

// A request about the queue in the first argument. False: the error is printed.
bool ask_of_queue(Context& context, const Request& request, Json& answer, int& code) {
  Reply reply;
  if (!context.send(request, reply, code)) return false;
  answer = reply.json();
  if (reply.good()) return true;
  code = reply.status == 404 ? context.no_queue(kExitData, context.argument(0))
                             : context.refused(reply);
  return false;
}

int promote_replica(Context& context) {
  Json body = Json::object();
  if (context.line.arguments.size() > 1) body["node"] = context.argument(1);
  const std::string path =
      path_of({"queues", context.line.vhost(), context.argument(0), "promote"});
  Json answer;
  int code = kExitOk;
  if (!ask_of_queue(context, {"POST", path, json_line(body)}, answer, code)) return code;
  if (context.json()) return context.print_result({{"promoted", answer}});
  std::string loss = "It was not a readable in-sync replica: any confirmed message may be lost.";
  for (const Json& replica : field(answer, "former_replicas")) {
    if (field(replica, "node") != field(answer, "node") || field(replica, "state") == "damaged")
      continue;
    loss = fmt::format(
        "Its position is {}: messages confirmed after that one may be lost, and acknowledged ones "
        "may be redelivered.",
        string_in(replica, "position"));
  }
  return context.done(
      fmt::format("Promoted the replica on {}.\n{}\nThe other replicas are moved to set_aside/ on "
                  "their nodes; import_messages reads them.\nRun acknowledge_loss when you have "
                  "dealt with the loss.",
                  string_in(answer, "node"), loss));
}

template <bool Add>
int change_member(Context& context) {
  context.banner(fmt::format("{} a replica of queue {} on node {} ...", Add ? "Adding" : "Removing",
                             context.argument(0), context.argument(1)));
  const std::string path = path_of({"queues", "quorum", context.line.vhost(), context.argument(0),
                                    "replicas", Add ? "add" : "delete"});
  const Request request{Add ? "POST" : "DELETE", path,
                        json_line(Json{{"node", context.argument(1)}})};
  Json answer;
  int code = kExitOk;
  return ask_of_queue(context, request, answer, code) ? context.done() : code;
}

bool resizes_streams(const Context& context) {
  return context.line.has("streams") || context.line.program == "rabbitmq-streams";
}

const char* resized_kind(const Context& context) {
  return resizes_streams(context) ? "streams" : "quorum queues";
}

int resize_queues(Context& context, const char* method, const char* action, const Json& body) {
  const std::string path =
      path_of({"queues", "quorum", "replicas", "on", context.argument(0), action}) +
      (resizes_streams(context) ? "?type=stream" : "");
  Json rows;
  int code = kExitOk;
  if (!context.ask({method, path, json_line(body)}, rows, code)) return code;
  Table table;
  table.columns = {"vhost", "name", "size", "result"};
  for (const Json& row : rows) {
    table.add({field(row, "vhost"), field(row, "name"), field(row, "size"), field(row, "result")});
    if (field(row, "result") != "ok") code = kExitUnavailable;
  }
  context.print(table);
  return code;
}

int grow_queues(Context& context) {
  context.banner(fmt::format("Growing {} {} on {} ...", context.argument(1), resized_kind(context),
                             context.argument(0)));
  return resize_queues(context, "POST", "grow",
                       {{"strategy", context.argument(1)},
                        {"vhost_pattern", context.line.value("vhost-pattern", ".*")},
                        {"queue_pattern", context.line.value("queue-pattern", ".*")}});
}

int shrink_queues(Context& context) {
  context.banner(fmt::format("Shrinking {} on {} ...", resized_kind(context), context.argument(0)));
  return resize_queues(context, "DELETE", "shrink", Json::object());
}

int check_queue_health(Context& context) {
  Reply reply;
  int code = kExitOk;
  if (!context.send({"GET", "health/checks/queues"}, reply, code)) return code;
  const Json answer = reply.json();
  for (const Json& row : field(answer, "warnings")) {
    context.err << fmt::format("Warning: queue '{}' in vhost '{}' may have lost messages\n",
                               cell_text(field(row, "name")),
                               cell_text(field(row, "virtual_host")));
  }
  if (reply.good()) return context.done("No queue is down, damaged or under repair");
  if (!field(answer, "queues").is_array()) return context.refused(reply);
  Table table;
  table.columns = {"vhost", "name", "trouble"};
  for (const Json& row : field(answer, "queues")) {
    table.add({field(row, "virtual_host"), field(row, "name"), field(row, "trouble")});
  }
  context.print(table);
  return kExitUnavailable;
}

int acknowledge_loss(Context& context) {
  const bool all = context.line.has("all");
  if (all != context.line.arguments.empty()) return context.misused("Give a queue or --all.");
  if (all && context.line.has("vhost")) {
    return context.misused("--all covers every virtual host, so it takes no --vhost.");
  }
  context.banner("Acknowledging possible message loss ...");
  Json rows;
  int code = kExitOk;
  if (all) {
    if (!context.ask({"POST", "queues/acknowledge-losses"}, rows, code)) return code;
  } else {
    const std::string path =
        path_of({"queues", context.line.vhost(), context.argument(0), "acknowledge-loss"});
    if (!ask_of_queue(context, {"POST", path}, rows, code)) return code;
  }
  Table table{{"vhost", "name", "lossy_epoch"}, {}};
  for (const Json& row : rows) {
    table.add({field(row, "vhost"), field(row, "name"), field(row, "lossy_epoch")});
  }
  return context.print(table);
}

}  // namespace

std::span<const Command> replica_commands() {
  static constexpr std::string_view kGroup = "Mirrored queues";
  static constexpr std::array kCommands = {
      Command{kGroup, "check_queues", "",
              "Lists queues that are down, damaged or under repair; fails if any", 0, 0, "",
              check_queue_health,
              "Also fails for a queue that may have lost messages, until acknowledge_loss,\n"
              "and for a replica that lacks disk space or whose synchronisation is stalled."},
      Command{kGroup, "acknowledge_loss", "[--vhost <vhost>] <queue> | --all",
              "Acknowledges that a queue may have lost messages", 0, 1, "vhost all",
              acknowledge_loss,
              "check_queues passes again and the alert ends; the queue keeps its lossy_epoch.\n"
              "--all covers all queues of all virtual hosts. Lists the queues that it changed."},
      Command{
          kGroup, "promote_replica", "[--vhost <vhost>] <queue> [<node>]",
          "Promotes a replica of a queue that is down; may lose messages", 1, 2, "vhost",
          promote_replica,
          "Without <node>, promotes the readable replica that was synchronised most recently.\n"
          "The other replicas are moved to set_aside/, from where import_messages can read them."},
      Command{kGroup, "add_member", "[--vhost <vhost>] <queue> <node>",
              "Adds a quorum queue replica on a node", 2, 2, "vhost", change_member<true>},
      Command{kGroup, "delete_member", "[--vhost <vhost>] <queue> <node>",
              "Removes a quorum queue replica from a node", 2, 2, "vhost", change_member<false>},
      Command{
          kGroup, "grow",
          "<node> all | even [--vhost-pattern <pattern>] [--queue-pattern <pattern>] [--streams]",
          "Adds replicas of quorum queues on a node", 2, 2, "vhost-pattern queue-pattern streams",
          grow_queues,
          "'all' selects all quorum queues, 'even' those with an even number of replicas.\n"
          "With --streams, or as rabbitmq-streams, it selects streams instead."},
      Command{kGroup, "shrink", "<node> [--streams]",
              "Removes all quorum queue replicas from a node", 1, 1, "streams", shrink_queues,
              "With --streams, or as rabbitmq-streams, it removes those of streams instead."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
