// What is done to a queue.
#include <fmt/format.h>

#include <array>
#include <ostream>

#include "queue/store/directory_name.h"
#include "tools/ctl/command.h"
#include "tools/ctl/commands/message_commands.h"

namespace ringtail::ctl {

namespace {

int purge_queue(Context& context) {
  const std::string& queue = context.argument(0);
  const std::string vhost = context.line.vhost();
  context.banner(fmt::format("Purging queue '{}' in vhost '{}' ...", queue, vhost));
  int code = kExitOk;
  Reply reply;
  if (!context.send({"DELETE", path_of({"queues", vhost, queue, "contents"})}, reply, code)) {
    return code;
  }
  if (reply.status == 404) return context.no_queue(kExitUnavailable, queue);
  return reply.good() ? context.done() : context.refused(reply);
}

template <bool Pause>
int set_queue_paused(Context& context) {
  const std::string& queue = context.argument(0);
  const std::string vhost = context.line.vhost();
  context.banner(
      fmt::format("{} queue '{}' in vhost '{}' ...", Pause ? "Pausing" : "Resuming", queue, vhost));
  int code = kExitOk;
  Reply reply;
  const std::string path = path_of({"queues", vhost, queue, Pause ? "pause" : "resume"});
  if (!context.send({"PUT", path}, reply, code)) return code;
  if (reply.status == 404) return context.no_queue(kExitUnavailable, queue);
  return reply.good() ? context.done() : context.refused(reply);
}

int delete_queue(Context& context) {
  const std::string& queue = context.argument(0);
  const std::string vhost = context.line.vhost();
  const bool if_empty = context.line.has("if-empty");
  const bool if_unused = context.line.has("if-unused");
  std::string when = if_empty ? "if queue is empty" : "";
  if (if_unused) when += when.empty() ? "if queue is unused" : " and if queue is unused";
  context.banner(fmt::format("Deleting queue '{}' on vhost '{}' {}...", queue, vhost,
                             when.empty() ? "" : when + " "));
  int code = kExitOk;
  Reply reply;
  const std::string path = path_of({"queues", vhost, queue});
  if (!context.send({"GET", path}, reply, code)) return code;
  if (reply.status == 404) return context.no_queue(kExitUsage, queue);
  if (!reply.good()) return context.refused(reply);
  const Json present = reply.json();
  std::string query;
  if (if_empty) query += "?if-empty=true";
  if (if_unused) query += query.empty() ? "?if-unused=true" : "&if-unused=true";
  if (!context.send({"DELETE", path + query}, reply, code)) return code;
  if (!reply.good()) return context.refused(reply);
  if (field(present, "state") == "down") {
    return context.done(
        "Queue was successfully deleted; it was down, so its messages were not counted");
  }
  if (const Json& held = field(present, "messages_unacknowledged"); held.is_number() && held != 0) {
    context.err << fmt::format("Warning: {} unacknowledged messages were deleted too\n",
                               cell_text(held));
  }
  return context.done(fmt::format("Queue was successfully deleted with {} ready messages",
                                  present.value("messages_ready", 0)));
}

// --- directories ---------------------------------------------------------------------------------

std::string text_of_field(const Json& object, const char* member) {
  const Json& value = field(object, member);
  return value.is_string() ? value.get<std::string>() : "";
}

// Names go into directories one way only, so all queues of the node are tried.
int find_directory(Context& context, const std::string& directory) {
  context.banner(fmt::format("Looking for the queue of directory {} ...", directory));
  int code = kExitOk;
  Reply reply;
  if (!context.send({"GET", "queues?columns=vhost,name"}, reply, code)) return code;
  if (!reply.good()) return context.refused(reply);
  Table table{{"vhost", "name"}, {}};
  for (const Json& queue : reply.json()) {
    const std::string vhost = text_of_field(queue, "vhost");
    const std::string name = text_of_field(queue, "name");
    const auto made = queue::store::directory_name(vhost, name);
    if (made.ok() && made.value() == directory) table.add({vhost, name});
  }
  if (table.rows.empty()) {
    return context.fail(kExitData, fmt::format("no queue here has the directory {}", directory));
  }
  return context.print(table);
}

// Asks nobody unless a queue is to be found.
int queue_directory(Context& context) {
  const bool find = context.line.has("find");
  if (find != context.line.arguments.empty()) {
    return context.fail(kExitUsage, "either a queue or --find and a directory is needed");
  }
  if (find) return find_directory(context, context.line.value("find", ""));
  const auto directory = queue::store::directory_name(context.line.vhost(), context.argument(0));
  if (!directory.ok()) return context.fail(kExitData, directory.status().text());
  return context.done(directory.value());
}

}  // namespace

std::span<const Command> queue_commands() {
  static constexpr std::string_view kGroup = "Queues";
  static constexpr std::array kCommands = {
      Command{kGroup, "delete_queue", "[--vhost <vhost>] <queue> [--if-empty|-e] [--if-unused|-u]",
              "Deletes a queue", 1, 1, "vhost if-empty if-unused", delete_queue,
              "Over HTTP, needs permissions in the virtual host."},
      Command{kGroup, "purge_queue", "[--vhost <vhost>] <queue>",
              "Removes all ready messages from a queue", 1, 1, "vhost", purge_queue,
              "Over HTTP, needs permissions in the virtual host."},
      Command{kGroup, "pause_queue", "[--vhost <vhost>] <queue>", "Stops the deliveries of a queue",
              1, 1, "vhost", set_queue_paused<true>,
              "Consumers stay subscribed and can settle what they hold. Publishing, expiry, "
              "limits, purging, browsing and moves continue. The pause lasts until resume_queue, "
              "also across restarts.\n"
              "Over HTTP, this command and resume_queue need the configure permission.",
              "orders"},
      Command{kGroup, "resume_queue", "[--vhost <vhost>] <queue>",
              "Resumes the deliveries of a paused queue", 1, 1, "vhost", set_queue_paused<false>},
      Command{
          kGroup, "browse_queue",
          "[--vhost <vhost>] <queue> [--limit <n>] [--skip <n>] [--truncate <bytes>] [<column> "
          "...]",
          "Lists ready messages without changing them", 1, kAnyNumber, "vhost limit skip truncate",
          browse_queue,
          "Lists 20 messages unless --limit is given. Payloads are truncated to 200 bytes, or "
          "to 50000 in JSON. Columns: position, exchange, routing_key, payload_bytes, payload, "
          "truncated, properties, payload_encoding, redelivered, delivery_count, expires_in_ms.",
          "orders.dead --limit 5 routing_key properties payload"},
      Command{kGroup, "move_messages",
              "[--vhost <vhost>] <queue> --to <queue> [--limit <n>] [--no-wait]",
              "Moves ready messages to another queue", 1, 1, "vhost to limit no-wait",
              move_messages,
              "Moves the messages that are in the queue now, or the first --limit of them. Each is "
              "removed when the destination has confirmed it. With --no-wait, prints the id of "
              "the move and returns.",
              "orders --to orders.v2"},
      Command{kGroup, "redrive_messages", "[--vhost <vhost>] <queue> [--limit <n>] [--no-wait]",
              "Returns dead letters to the queues they died in", 1, 1, "vhost limit no-wait",
              redrive_messages,
              "A message stays if it has no x-death header or its queue is missing or full. The "
              "command then reports it and exits with 69.",
              "orders.dead --limit 100"},
      Command{kGroup, "list_moves", "[--vhost <vhost>] <queue>",
              "Lists running and recent moves from a queue", 1, 1, "vhost", list_moves},
      Command{kGroup, "cancel_move", "[--vhost <vhost>] <queue>",
              "Stops the move or redrive from a queue", 1, 1, "vhost", cancel_move},
      Command{kGroup, "set_queue_arguments",
              "[--vhost <vhost>] <queue> [<json>] [--unset <name>,...] [--forget-former]",
              "Changes the arguments of a queue", 1, 2, "vhost unset forget-former",
              set_queue_arguments,
              "Changes TTL, length, overflow, dead-letter, mirroring, retry, group and "
              "deduplication arguments and keeps the others. Clients may still declare the queue "
              "with its former arguments, until "
              "--forget-former is given.",
              R"(orders '{"x-max-length": 10000}' --unset x-message-ttl)"},
      Command{kGroup, "queue_directory", "[--vhost <vhost>] <queue> | --find <directory>",
              "Prints the name of a queue's storage directory", 0, 1, "vhost find", queue_directory,
              "With --find, prints the queue that is stored in the given directory.\n"
              "Only --find contacts a node. It exits with 65 if there is no such queue."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
