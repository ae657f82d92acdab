// Virtual hosts and their limits.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <ostream>

#include "tools/ctl/columns.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

Json metadata_of(const CommandLine& line) {
  Json body = Json::object();
  if (line.has("description")) body["description"] = line.value("description", "");
  if (line.has("tags")) body["tags"] = line.value("tags", "");
  if (line.has("default-queue-type")) {
    body["default_queue_type"] = line.value("default-queue-type", "");
  }
  return body;
}

// The broker gives all permissions in a new vhost to the user that makes it over HTTP. RabbitMQ's
// tools give none: what the user did not have before is taken away again.
int put_vhost(Context& context, const std::string& vhost, const Json& body,
              std::string_view result = {}) {
  int code = kExitOk;
  Json who;
  if (!context.get({"whoami"}, who, code)) return code;
  const std::string permissions = path_of({"permissions", vhost, who.value("name", "")});
  Reply before;
  if (!context.send({"GET", permissions}, before, code)) return code;
  Reply reply;
  if (!context.send({"PUT", path_of({"vhosts", vhost}), json_line(body)}, reply, code)) return code;
  if (!reply.good()) return context.refused(reply);
  if (before.status == 404 && !context.send({"DELETE", permissions}, reply, code)) return code;
  return result.empty() ? context.done() : context.done(result);
}

int add_vhost(Context& context) {
  const std::string& vhost = context.argument(0);
  context.banner(fmt::format("Adding vhost \"{}\" ...", vhost));
  return put_vhost(context, vhost, metadata_of(context.line));
}

// What is not named stays.
int change_vhost(Context& context, const std::string& vhost, const Json& changes,
                 std::string_view result = {}) {
  Json present;
  int code = kExitOk;
  if (!context.vhost_exists(vhost, code)) return code;
  if (!context.get({"vhosts", vhost}, present, code)) return code;
  Json tags = field(present, "tags");
  if (tags.is_array()) {
    tags = fmt::format("{}", fmt::join(tags.get<std::vector<std::string>>(), ","));
  }
  Json body = {{"description", field(present, "description")},
               {"tags", tags},
               {"default_queue_type", field(present, "default_queue_type")}};
  for (auto member = body.begin(); member != body.end();) {
    member = member->is_string() ? std::next(member) : body.erase(member);
  }
  body.update(changes);
  return put_vhost(context, vhost, body, result);
}

// False: the error is printed.
bool set_protection(Context& context, const std::string& vhost, bool enabled, int& code) {
  if (!context.vhost_exists(vhost, code)) return false;
  const std::string path = path_of({"vhosts", vhost, "deletion", "protection"});
  Reply reply;
  if (!context.send({enabled ? "POST" : "DELETE", path}, reply, code)) return false;
  if (!reply.good()) code = context.refused(reply);
  return reply.good();
}

template <bool Enabled>
int set_deletion_protection(Context& context) {
  const std::string& vhost = context.argument(0);
  context.banner(Enabled ? "Protecting virtual host \"" + vhost +
                               "\" from removal by updating its metadata..."
                         : "Removing deletion protection from virtual host \"" + vhost +
                               "\" by updating its metadata...");
  int code = kExitOk;
  return set_protection(context, vhost, Enabled, code) ? context.done() : code;
}

int update_vhost_metadata(Context& context) {
  const std::string& vhost = context.argument(0);
  const std::string protect = context.line.value("protected-from-deletion", "");
  if (context.line.has("protected-from-deletion") && protect != "true" && protect != "false") {
    return context.misused(
        fmt::format("--protected-from-deletion is true or false, not '{}'", protect));
  }
  context.banner(fmt::format("Updating metadata of vhost \"{}\" ...", vhost));
  int code = kExitOk;
  if (!protect.empty() && !set_protection(context, vhost, protect == "true", code)) return code;
  return change_vhost(context, vhost, metadata_of(context.line));
}

int set_vhost_tags(Context& context) {
  const std::string& vhost = context.argument(0);
  const std::vector<std::string> tags(context.line.arguments.begin() + 1,
                                      context.line.arguments.end());
  context.banner(fmt::format("Setting tags for virtual host \"{}\" to [{}] ...", vhost,
                             fmt::join(tags, ", ")));
  return change_vhost(context, vhost, {{"tags", fmt::format("{}", fmt::join(tags, ","))}});
}

// A vhost runs as long as its node does.
int restart_vhost(Context& context) {
  const std::string vhost = context.line.vhost();
  context.banner(
      fmt::format("Trying to restart vhost '{}' on node '{}' ...", vhost, context.node()));
  int code = kExitOk;
  if (!context.vhost_exists(vhost, code)) return code;
  return context.done(
      fmt::format("Vhost '{}' is already running on node '{}'", vhost, context.node()));
}

int set_tracing(Context& context, bool on) {
  const std::string vhost = context.line.vhost();
  context.banner(
      fmt::format("{} tracing for vhost \"{}\" ...", on ? "Starting" : "Stopping", vhost));
  return change_vhost(context, vhost, {{"tracing", on}},
                      fmt::format("Trace {} for vhost {}", on ? "enabled" : "disabled", vhost));
}

int trace_on(Context& context) { return set_tracing(context, true); }
int trace_off(Context& context) { return set_tracing(context, false); }

void warn_of_messages(Context& context, const std::string& vhost) {
  Request request{"GET", path_of({"queues", vhost}) + "?columns=messages"};
  request.timeout_ms = 3000;  // the deletion must not wait for a queue that hangs
  const auto reply = context.api.call(request);
  if (!reply.ok() || !reply.value().good()) return;
  std::uint64_t messages = 0;
  std::size_t uncounted = 0;
  for (const Json& queue : reply.value().json()) {
    if (const Json& count = field(queue, "messages"); count.is_number_unsigned()) {
      messages += count.get<std::uint64_t>();
    } else {
      ++uncounted;
    }
  }
  if (messages > 0) context.err << fmt::format("Warning: its queues hold {} messages\n", messages);
  if (uncounted > 0) {
    context.err << fmt::format("Warning: {} of its queues are down and may hold messages\n",
                               uncounted);
  }
}

int delete_vhost(Context& context) {
  const std::string& vhost = context.argument(0);
  context.banner(fmt::format("Deleting vhost \"{}\" ...", vhost));
  warn_of_messages(context, vhost);
  int code = kExitOk;
  Reply reply;
  if (!context.send({"DELETE", path_of({"vhosts", vhost})}, reply, code)) return code;
  if (reply.status == 404) return context.no_vhost(vhost);
  return reply.good() ? context.done() : context.refused(reply);
}

constexpr std::array kColumns = {
    Column{"name", "name"},
    Column{"description", "description"},
    Column{"tags", "tags"},
    Column{"default_queue_type", "default_queue_type"},
    Column{"protected_from_deletion", "protected_from_deletion"},
    Column{"tracing", "tracing"},
    Column{"cluster_state", "cluster_state",
           [](const Json& vhost) {
             // RabbitMQ's text of it: [{node, state}].
             std::string text = "[";
             if (!vhost.contains("cluster_state")) return Json("[]");
             for (const auto& node : field(vhost, "cluster_state").items()) {
               if (text.size() > 1) text += ", ";
               text += fmt::format("{{{}, {}}}", node.key(), cell_text(node.value()));
             }
             return Json(text + "]");
           }},
};

int list_vhosts(Context& context) {
  Columns columns;
  int code = kExitOk;
  if (!choose_columns(context, kColumns, {"name"}, columns, code)) return code;
  context.banner("Listing vhosts ...");
  Json vhosts;
  if (!context.get({"vhosts"}, vhosts, code)) return code;
  return context.print(table_of(columns, vhosts));
}

// --- limits --------------------------------------------------------------------------------------

// All that are no member of `kept`.
int remove_vhost_limits(Context& context, const std::string& vhost, const Json& kept) {
  int code = kExitOk;
  Reply reply;
  for (const char* limit : {"max-connections", "max-queues", "max-disk-bytes"}) {
    if (kept.contains(limit)) continue;
    if (!context.send({"DELETE", path_of({"vhost-limits", vhost, limit})}, reply, code)) {
      return code;
    }
    if (!reply.good() && reply.status != 404) return context.refused(reply);
  }
  return context.done();
}

int set_vhost_limits(Context& context) {
  const std::string& text = context.argument(0);
  const std::string vhost = context.line.vhost();
  context.banner(fmt::format("Setting vhost limits to \"{}\" for vhost \"{}\" ...", text, vhost));
  const Json limits = Json::parse(text, nullptr, false);
  if (!limits.is_object()) {
    return context.fail(kExitUnavailable, "JSON decoding error: the limits have to be an object");
  }
  int code = kExitOk;
  if (!context.vhost_exists(vhost, code)) return code;
  Reply reply;
  for (const auto& limit : limits.items()) {
    const Json body = {{"value", limit.value()}};
    if (!context.send({"PUT", path_of({"vhost-limits", vhost, limit.key()}), json_line(body)},
                      reply, code)) {
      return code;
    }
    if (!reply.good()) return context.refused(reply);
  }
  return remove_vhost_limits(context, vhost, limits);
}

int clear_vhost_limits(Context& context) {
  const std::string vhost = context.line.vhost();
  context.banner(fmt::format("Clearing vhost \"{}\" limits ...", vhost));
  int code = kExitOk;
  if (!context.vhost_exists(vhost, code)) return code;
  return remove_vhost_limits(context, vhost, Json::object());
}

int list_vhost_limits(Context& context) {
  int code = kExitOk;
  Json limits;
  if (!context.line.has("global")) {
    const std::string vhost = context.line.vhost();
    context.banner(fmt::format("Listing limits for vhost \"{}\" ...", vhost));
    if (!context.vhost_exists(vhost, code)) return code;
    if (!context.get({"vhost-limits", vhost}, limits, code)) return code;
    const std::string text = limits.empty() ? "" : json_line(field(limits[0], "value"));
    context.out << (context.json()
                        ? json_line(
                              Json{{"node", context.node()}, {"result", "ok"}, {"value", text}})
                        : text)
                << '\n';
    return kExitOk;
  }
  context.banner("Listing limits for all vhosts ...");
  if (!context.get({"vhost-limits"}, limits, code)) return code;
  Table table{{"vhost", "limits"}, {}};
  for (const Json& item : limits) {
    table.add({item.value("vhost", ""), json_line(field(item, "value"))});
  }
  return context.print(table);
}

}  // namespace

std::span<const Command> vhost_commands() {
  static constexpr std::string_view kGroup = "Virtual hosts";
  static constexpr std::array kCommands = {
      Command{kGroup, "add_vhost",
              "<vhost> [--description <text>] [--tags <tag>,<tag>] [--default-queue-type <type>]",
              "Creates a virtual host", 1, 1, "description tags default-queue-type", add_vhost},
      Command{kGroup, "clear_vhost_limits", "[--vhost <vhost>]", "Removes a virtual host's limits",
              0, 0, "vhost", clear_vhost_limits},
      Command{kGroup, "delete_vhost", "<vhost>", "Deletes a virtual host and everything in it", 1,
              1, "", delete_vhost},
      Command{kGroup, "disable_vhost_deletion_protection", "<vhost>",
              "Allows a virtual host to be deleted again", 1, 1, "",
              set_deletion_protection<false>},
      Command{kGroup, "enable_vhost_deletion_protection", "<vhost>",
              "Protects a virtual host from deletion", 1, 1, "", set_deletion_protection<true>},
      Command{kGroup, "list_vhost_limits", "[--vhost <vhost>] [--global]",
              "Lists virtual host limits", 0, 0, "vhost global", list_vhost_limits},
      Command{kGroup, "list_vhosts", "[--no-table-headers] [<column> ...]", "Lists virtual hosts",
              0, kAnyNumber, "", list_vhosts},
      Command{kGroup, "restart_vhost", "[--vhost <vhost>]",
              "Has no effect: virtual hosts run as long as the node does", 0, 0, "vhost",
              restart_vhost},
      Command{kGroup, "set_vhost_limits", "[--vhost <vhost>] <definition>",
              "Sets a virtual host's limits on connections, queues and disk space", 1, 1, "vhost",
              set_vhost_limits,
              "The definition is a JSON object: {\"max-connections\": 10, \"max-queues\": 100, "
              "\"max-disk-bytes\": 1000000000}. A negative value sets no limit, and 0 allows "
              "nothing: with max-disk-bytes 0, all queues of the virtual host are held"},
      Command{kGroup, "set_vhost_tags", "<vhost> <tag> [...]", "Replaces a virtual host's tags", 1,
              kAnyNumber, "", set_vhost_tags},
      Command{kGroup, "trace_off", "[--vhost <vhost>]",
              "Disables message tracing in a virtual host", 0, 0, "vhost", trace_off},
      Command{
          kGroup, "trace_on", "[--vhost <vhost>]",
          "Enables message tracing (the firehose) in a virtual host", 0, 0, "vhost", trace_on,
          "All nodes copy published and delivered messages to the amq.rabbitmq.trace exchange."},
      Command{kGroup, "update_vhost_metadata",
              "<vhost> [--description <text>] [--tags <tag>,<tag>] [--default-queue-type <type>] "
              "[--protected-from-deletion <true|false>]",
              "Updates a virtual host's description, tags, default queue type or protection", 1, 1,
              "description tags default-queue-type protected-from-deletion", update_vhost_metadata,
              "Fields that are not given keep their values."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
