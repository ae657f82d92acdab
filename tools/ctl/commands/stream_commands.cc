// Commands for streams, with the names that rabbitmq-streams has.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "broker/runtime/config/config_settings.h"
#include "broker/runtime/text/parse_number.h"
#include "tools/ctl/command.h"
#include "tools/ctl/stream_age.h"

namespace ringtail::ctl {

namespace {

// Reads the stream's row. False: the error is printed.
bool find_stream(Context& context, const std::string& name, Json& stream, int& code) {
  const std::string vhost = context.line.vhost();
  Reply reply;
  if (!context.send({"GET", path_of({"queues", vhost, name})}, reply, code)) return false;
  if (!reply.good()) {
    code = reply.status == 404 ? context.no_queue(kExitData, name) : context.refused(reply);
    return false;
  }
  stream = reply.json();
  if (field(stream, "type") == "stream") return true;
  code = context.fail(kExitData, fmt::format("'{}' in vhost '{}' is a {} queue, not a stream", name,
                                             vhost, cell_text(field(stream, "type"))));
  return false;
}

// Context::change() would take a missing super stream or offset for a missing route. False: the
// error is printed.
bool change_stream_object(Context& context, const Request& request, int& code) {
  Reply reply;
  if (!context.send(request, reply, code)) return false;
  if (reply.good()) return true;
  if (reply.status != 404) {
    code = context.refused(reply);
  } else if (context.vhost_exists(context.line.vhost(), code)) {
    const Json answer = reply.json();
    code = field(answer, "error") == "not_found"
               ? context.fail(kExitData, cell_text(field(answer, "reason")))
               : context.refused(reply);
  }
  return false;
}

bool names_node(const Json& nodes, const Json& node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

// --- replicas ---

template <bool Add>
int change_stream_replica(Context& context) {
  const std::string& name = context.argument(0);
  context.banner(fmt::format("{} a replica of stream {} on node {} ...",
                             Add ? "Adding" : "Removing", name, context.argument(1)));
  Json stream;
  int code = kExitOk;
  if (!find_stream(context, name, stream, code)) return code;
  return context.change({Add ? "POST" : "DELETE",
                         path_of({"queues", "quorum", context.line.vhost(), name, "replicas",
                                  Add ? "add" : "delete"}),
                         json_line(Json{{"node", context.argument(1)}})});
}

// Only the master reports offsets. An in-sync replica has everything that is committed, or is about
// to.
int stream_status(Context& context) {
  context.banner_of_node(fmt::format("Status of stream {} on node ", context.argument(0)), " ...");
  Json stream;
  int code = kExitOk;
  if (!find_stream(context, context.argument(0), stream, code)) return code;
  const Json& next = field(stream, "next_offset");
  const Json last = next.is_number() ? Json(next.get<std::int64_t>() - 1) : Json();
  Table table{{"role", "node", "epoch", "offset", "committed_chunk_id", "first_offset", "readers",
               "segments", "state"},
              {}};
  for (const Json& node : field(stream, "members")) {
    const Json& epoch = field(stream, "epoch");
    const bool online = names_node(field(stream, "online"), node);
    if (online && node == field(stream, "leader") && field(stream, "state") != "down") {
      table.add({"writer", node, epoch, last, field(stream, "committed_chunk_id"),
                 field(stream, "first_offset"), field(stream, "consumers"),
                 field(stream, "segments"), "in_sync"});
      continue;
    }
    const char* const state =
        names_node(field(stream, "synchronised_slave_nodes"), node) ? "in_sync" : "behind";
    table.add(
        {"replica", node, epoch, nullptr, nullptr, nullptr, 0, nullptr, online ? state : "down"});
  }
  return context.print(table);
}

// A new master answers 503 until its replicas have confirmed it.
bool hand_stream_over(Context& context, const Json& node, int& code) {
  const Request request{"POST",
                        path_of({"queues", context.line.vhost(), context.argument(0), "actions"}),
                        json_line(Json{{"action", "transfer"}, {"node", node}})};
  Reply reply;
  do {
    if (!context.send(request, reply, code)) return false;
  } while (reply.status == 503 && context.api.pause());
  if (!reply.good()) code = context.refused(reply);
  return reply.good();
}

int transfer_leadership(Context& context) {
  context.banner(fmt::format("Transferring leadership of stream {} to node {} ...",
                             context.argument(0), context.argument(1)));
  Json stream;
  int code = kExitOk;
  if (!find_stream(context, context.argument(0), stream, code)) return code;
  return hand_stream_over(context, context.argument(1), code) ? context.done() : code;
}

// Waits until the stream, whose master has just changed, has an in-sync replica on that node.
bool await_stream_replica(Context& context, const Json& node, int& code) {
  Json stream;
  do {
    if (!find_stream(context, context.argument(0), stream, code)) return false;
    if (names_node(field(stream, "synchronised_slave_nodes"), node)) return true;
  } while (context.api.pause());
  code = context.fail(kExitTimeout, fmt::format("time is up, and the replica on {} is not in sync; "
                                                "the master is on {}",
                                                cell_text(node), cell_text(stream["leader"])));
  return false;
}

// A hand-over starts a new master in a new epoch. To stay on its node, the master goes and returns.
int restart_stream(Context& context) {
  context.banner(fmt::format("Restarting stream {} ...", context.argument(0)));
  Json stream;
  int code = kExitOk;
  if (!find_stream(context, context.argument(0), stream, code)) return code;
  const Json& replicas = field(stream, "synchronised_slave_nodes");
  if (field(stream, "state") == "down" || replicas.empty()) {
    return context.fail(kExitUnavailable,
                        "a restart hands the stream over to another in-sync replica, and there is "
                        "none; explain_queue says what the stream needs");
  }
  const Json wanted = context.line.value("preferred-leader-node", cell_text(replicas.front()));
  if (wanted == field(stream, "leader") && (!hand_stream_over(context, replicas.front(), code) ||
                                            !await_stream_replica(context, wanted, code))) {
    return code;
  }
  return hand_stream_over(context, wanted, code) ? context.done() : code;
}

// --- super streams ---

// False: the error is printed.
bool read_partition_options(Context& context, Json& arguments, int& code) {
  const CommandLine& line = context.line;
  const auto refuse = [&](const char* option, const char* rule) {
    code = context.misused(
        fmt::format("--{} takes {}, not '{}'.", option, rule, line.value(option, "")));
    return false;
  };
  for (const char* option : {"max-length-bytes", "stream-max-segment-size-bytes"}) {
    if (!line.has(option)) continue;
    std::uint64_t bytes = 0;
    if (!runtime::parse_size(line.value(option, ""), bytes)) {
      return refuse(option, "a size such as 500mb or 20gb");
    }
    arguments[option] = bytes;
  }
  if (line.has("max-age")) {
    const std::optional<std::string> age = stream_age(line.value("max-age", ""));
    if (!age) return refuse("max-age", "an ISO 8601 duration such as P5DT8H, or an age such as 7D");
    arguments["max-age"] = *age;
  }
  std::uint32_t replicas = 0;
  if (!context.number("initial-cluster-size", replicas, code)) return false;
  if (line.has("initial-cluster-size")) arguments["initial-cluster-size"] = replicas;
  if (line.has("leader-locator")) {
    arguments["queue-leader-locator"] = line.value("leader-locator", "");
  }
  return true;
}

std::string super_stream_path(const Context& context) {
  return path_of({"stream", "super-streams", context.line.vhost(), context.argument(0)});
}

int change_super_stream(Context& context, const Request& request, const char* result) {
  int code = kExitOk;
  if (!change_stream_object(context, request, code)) return code;
  return context.done(fmt::format("Super stream {} has been {}", context.argument(0), result));
}

int add_super_stream(Context& context) {
  const CommandLine& line = context.line;
  const std::array<const char*, 3> choices = {"partitions", "binding-keys", "routing-keys"};
  if (std::ranges::count_if(choices, [&line](const char* one) { return line.has(one); }) > 1) {
    return context.misused("Give --partitions or --binding-keys, not both.");
  }
  Json body = {{"arguments", Json::object()}};
  std::uint32_t partitions = 3;
  int code = kExitOk;
  if (!context.number("partitions", partitions, code)) return code;
  if (!read_partition_options(context, body["arguments"], code)) return code;
  if (line.has("binding-keys") || line.has("routing-keys")) {
    body["binding-keys"] = line.value("binding-keys", line.value("routing-keys", ""));
  } else {
    body["partitions"] = partitions;
  }
  context.banner("Adding a super stream ...");
  return change_super_stream(context, {"PUT", super_stream_path(context), json_line(body)},
                             "created");
}

int delete_super_stream(Context& context) {
  context.banner("Deleting a super stream ...");
  return change_super_stream(context, {"DELETE", super_stream_path(context)}, "deleted");
}

// --- stored offsets and publishing ids ---

int list_stream_tracking(Context& context) {
  const CommandLine& line = context.line;
  const std::array<const char*, 3> choices = {"all", "offset", "writer"};
  if (std::ranges::count_if(choices, [&line](const char* one) { return line.has(one); }) > 1) {
    return context.misused("Give only one of --all, --offset and --writer.");
  }
  const std::string& name = context.argument(0);
  context.banner(fmt::format("Listing tracking information for stream {} ...", name));
  Json tracking;
  int code = kExitOk;
  if (Json stream; !find_stream(context, name, stream, code)) return code;
  if (!context.get({"stream", line.vhost(), name, "tracking"}, tracking, code)) return code;
  Table table{{"type", "name", "tracking_value"}, {}};
  const auto add = [&](const char* type, const char* key) {
    for (const auto& one : field(tracking, key).items()) table.add({type, one.key(), one.value()});
  };
  if (!line.has("writer")) add("offset", "offsets");
  if (!line.has("offset")) add("writer", "writers");
  return context.print(table);
}

int reset_offset(Context& context) {
  const CommandLine& line = context.line;
  const std::string name = line.value("stream", "");
  const std::string reference = line.value("reference", "");
  if (name.empty() || reference.empty()) return context.misused("Give --stream and --reference.");
  if (line.has("to") && line.has("forget"))
    return context.misused("Give --to or --forget, not both.");
  std::int64_t offset = 0;
  if (!runtime::parse_number(line.value("to", "0"), offset)) {
    return context.misused(fmt::format("--to takes an offset, not '{}'.", line.value("to", "")));
  }
  context.banner("Resetting stored offset ...");
  int code = kExitOk;
  if (Json stream; !find_stream(context, name, stream, code)) return code;
  const std::string path =
      path_of({"stream", line.vhost(), name, "tracking", "offsets", reference});
  const Request request = line.has("forget")
                              ? Request{"DELETE", path}
                              : Request{"PUT", path, json_line({{"offset", offset}})};
  return change_stream_object(context, request, code) ? context.done() : code;
}

}  // namespace

std::span<const Command> stream_commands() {
  static constexpr std::string_view kGroup = "Streams";
  static constexpr std::array kCommands = {
      Command{kGroup, "stream_status", "[--vhost <vhost>] <stream>",
              "Displays the replicas and offsets of a stream", 1, 1, "vhost", stream_status,
              "A replica's state is in_sync, behind or down. Only the master, the writer, has\n"
              "offsets and readers."},
      Command{kGroup, "add_replica", "[--vhost <vhost>] <stream> <node>",
              "Adds a stream replica on a node", 2, 2, "vhost", change_stream_replica<true>},
      Command{kGroup, "delete_replica", "[--vhost <vhost>] <stream> <node>",
              "Removes a stream replica from a node", 2, 2, "vhost", change_stream_replica<false>},
      Command{kGroup, "transfer_leadership", "[--vhost <vhost>] <stream> <node>",
              "Makes the in-sync replica on a node the stream's master", 2, 2, "vhost",
              transfer_leadership},
      Command{kGroup, "restart_stream",
              "[--vhost <vhost>] <stream> [--preferred-leader-node <node>]",
              "Gives a stream a new master", 1, 1, "vhost preferred-leader-node", restart_stream,
              "Needs a second in-sync replica. Clients stay connected and lose nothing.\n"
              "If --preferred-leader-node names the master's node, the stream is handed back to\n"
              "it."},
      Command{kGroup, "add_super_stream",
              "[--vhost <vhost>] <name> [--partitions <n> | --binding-keys <key,...>] [options]",
              "Creates a super stream", 1, 1,
              "vhost partitions binding-keys routing-keys max-length-bytes max-age "
              "stream-max-segment-size-bytes leader-locator initial-cluster-size",
              add_super_stream,
              "Creates an exchange and 3 partitions, unless told otherwise. For each partition:\n"
              "--max-length-bytes               the size to retain, such as 20gb\n"
              "--max-age                        the age to retain, such as P5DT8H or 7D\n"
              "--stream-max-segment-size-bytes  the size of a segment, such as 8mb\n"
              "--leader-locator                 client-local or balanced\n"
              "--initial-cluster-size           the number of replicas",
              "invoices --partitions 6 --max-age 7D"},
      Command{kGroup, "delete_super_stream", "[--vhost <vhost>] <name>",
              "Deletes a super stream and its partitions", 1, 1, "vhost", delete_super_stream,
              "Other queues that are bound to its exchange stay."},
      Command{kGroup, "list_stream_tracking",
              "[--vhost <vhost>] <stream> [--all | --offset | --writer]",
              "Lists a stream's stored offsets and publishing ids", 1, 1, "vhost all offset writer",
              list_stream_tracking},
      Command{kGroup, "reset_offset",
              "[--vhost <vhost>] --stream <stream> --reference <name> [--to <offset> | --forget]",
              "Changes the offset that is stored under a name", 0, 0,
              "vhost stream reference to forget", reset_offset,
              "Sets it to 0, or to --to; a consumer continues after that offset. --forget deletes\n"
              "it, and --to -1 replays everything. Stop the consumer first, or it stores its own\n"
              "offset again.",
              "--stream events --reference billing --to 1200"},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
