#include "tools/ctl/backup/restore.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "tools/ctl/backup/system.h"
#include "tools/ctl/migrate/sections.h"

namespace ringtail::ctl::backup {

using migrate::count_at;
using migrate::counted;
using migrate::describe;
using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

constexpr std::size_t kOccupiedQueuesShown = 10;

Status refuse_occupied(std::vector<std::string> queues) {
  if (queues.empty()) return {};
  const std::size_t count = queues.size();
  queues.resize(std::min(count, kOccupiedQueuesShown));
  return {Code::kExists,
          fmt::format("{} already {} messages, which may be the same as the backup's:\n  {}{}\n"
                      "Purge them (delete a stream), choose other queues, or add --append.",
                      counted(count, "queue"), count == 1 ? "has" : "have",
                      fmt::join(queues, "\n  "), count > queues.size() ? "\n  ..." : "")};
}

}  // namespace

Restore::Restore(Cluster& cluster, const Contents& contents, const RestoreOptions& options)
    : cluster_(cluster),
      contents_(contents),
      options_(options),
      source_(contents.id + options.repeat),
      targets_(contents.queues.size()) {}

Status Restore::prepare() {
  RT_TRY(options_.selection.check(contents_));
  const Result<Json> listing = cluster_.list();
  RT_TRY(listing.status());
  RT_TRY(inspect_queues(listing.value()));
  return plan_definitions(listing.value());
}

Status Restore::inspect_queues(const Json& listing) {
  const auto existing = migrate::by_name(field(listing, "queues"));
  std::vector<std::string> occupied;
  for (std::size_t index = 0; index < targets_.size(); ++index) {
    const SavedQueue& saved = contents_.queues[index];
    Target& target = targets_[index];
    target.selected = options_.selection.includes(saved);
    if (!target.selected) continue;
    ++report_.queues;
    if (saved.messages > 0 && existing.contains(saved.name)) {
      const Result<Reply> reply =
          cluster_.send({"GET", fmt::format("{}?source={}", path_of_queue(saved.name), source_)});
      RT_TRY(reply.status());
      if (!reply.value().good() && reply.value().status != 404) {
        return {Code::kUnavailable,
                fmt::format("queue {}: {}", describe(saved.name), reply.value().reason())};
      }
      const Json state = reply.value().json();
      target.restored = std::min(count_at(state, "restored").value_or(0), saved.messages);
      if (target.restored == 0 && count_at(state, "messages").value_or(0) > 0 && !options_.append) {
        occupied.push_back(describe(saved.name));
      }
    }
    report_.earlier += target.restored;
    report_.left += saved.messages - target.restored;
  }
  return refuse_occupied(std::move(occupied));
}

Status Restore::plan_definitions(const Json& listing) {
  std::vector<std::string> nodes;
  for (const Json& node : field(listing, "nodes")) nodes.push_back(cell_text(node));
  std::sort(nodes.begin(), nodes.end());
  if (nodes.empty()) return {Code::kUnavailable, "the cluster has no node that holds messages"};
  std::vector<std::string> former = contents_.nodes;
  std::sort(former.begin(), former.end());
  std::map<std::string, std::string> chosen = options_.node_map;
  for (const auto& [from, to] : chosen) {
    if (!std::binary_search(former.begin(), former.end(), from)) {
      return {Code::kNotFound,
              fmt::format("--node-map names '{}', but the backup's nodes are {}", from,
                          cell_text(fmt::to_string(fmt::join(former, ", "))))};
    }
    if (std::binary_search(nodes.begin(), nodes.end(), to)) continue;
    return {Code::kNotFound, fmt::format("--node-map names '{}', but the cluster's nodes are {}",
                                         to, fmt::join(nodes, ", "))};
  }
  for (const std::string& node : former) {
    if (std::binary_search(nodes.begin(), nodes.end(), node)) chosen.emplace(node, node);
  }
  migrate::NodeMap map(former, nodes, std::move(chosen));
  const Result<Reply> existing = cluster_.require(
      {.method = "GET", .path = "definitions", .timeout_ms = migrate::kDefinitionsTimeoutMs});
  RT_TRY(existing.status());
  MissingDefinitions missing =
      missing_definitions(contents_, options_.selection, existing.value().json(), map);
  missing_ = std::move(missing.sections);
  report_.notes = std::move(missing.notes);
  return {};
}

std::vector<std::string> Restore::missing_definition_names() const {
  std::vector<std::string> names;
  for (const migrate::Section* section : migrate::kSectionsInOrder) {
    for (const Json& object : field(missing_, section->key)) {
      names.push_back(migrate::subject_of(*section, object));
    }
  }
  return names;
}

Status Restore::run(std::istream& file) {
  RT_TRY(create_definitions());
  RT_TRY(prepare_streams());
  const Result<Contents> again =
      read_contents(file, [this](const SavedPage& page) { return send_page(page); });
  RT_TRY(again.status());
  if (again.value().id == contents_.id) return {};
  return {Code::kCorrupt, "it was overwritten during the restore"};
}

Status Restore::create_definitions() {
  if (!missing_["vhosts"].empty()) RT_TRY(import({{"vhosts", missing_["vhosts"]}}));
  // Before the import, which would create those of them that it has without their replicas.
  for (std::size_t index = 0; index < targets_.size(); ++index) {
    const SavedQueue& saved = contents_.queues[index];
    if (!targets_[index].selected || !saved.mqtt_arguments) continue;
    const Json body = {{"mqtt_arguments", *saved.mqtt_arguments}};
    const Result<Reply> reply = cluster_.send({"PUT", path_of_queue(saved.name), json_line(body)});
    RT_TRY(reply.status());
    if (reply.value().good()) continue;
    targets_[index].stopped = true;
    report_.problems.push_back(
        fmt::format("queue {}: {}", describe(saved.name), reply.value().reason()));
  }
  for (const Json& section : missing_) report_.definitions += section.size();
  const auto links = static_cast<std::uint64_t>(
      std::count_if(missing_["parameters"].begin(), missing_["parameters"].end(),
                    [](const Json& one) { return migrate::flag_at(one, "paused"); }));
  if (links > 0) {
    report_.notes.push_back(fmt::format(
        "Shovels and federation upstreams are restored paused ({}). Start them when this cluster "
        "is to take over.",
        links));
  }
  return report_.definitions == 0 ? Status() : import(missing_);
}

// Without all of its definitions, the cluster might drop messages that are due or have expired.
Status Restore::import(const Json& definitions) {
  const Result<Reply> reply = cluster_.require({.method = "POST",
                                                .path = "definitions",
                                                .body = json_line(definitions),
                                                .timeout_ms = migrate::kDefinitionsTimeoutMs});
  RT_TRY(reply.status());
  if (!reply.value().warning.empty()) report_.notes.push_back(reply.value().warning);
  return {};
}

Status Restore::prepare_streams() {
  bool has_messages = false;
  bool has_publishers = false;
  for (std::size_t index = 0; index < targets_.size(); ++index) {
    const SavedQueue& saved = contents_.queues[index];
    if (!targets_[index].selected || !saved.stream || saved.stream->next_offset == 0) continue;
    has_messages |= saved.messages > 0;
    has_publishers |= saved.stream->publishers > 0;
    const Result<Reply> reply =
        cluster_.send({"PUT",
                       fmt::format("{}/stream?source={}&first_offset={}", path_of_queue(saved.name),
                                   source_, saved.stream->next_offset - saved.messages),
                       json_line({{"offsets", saved.stream->offsets}})});
    RT_TRY(reply.status());
    const Reply& answer = reply.value();
    if (answer.status >= 500 || answer.status == 401) {
      return {Code::kUnavailable,
              fmt::format("stream {}: {}", describe(saved.name), answer.reason())};
    }
    if (migrate::flag_at(answer.json(), "offsets_kept")) continue;
    report_.notes.push_back(fmt::format(
        "Stream {} does not get the backup's offsets, nor those that its consumers had stored: {}.",
        describe(saved.name), answer.good() ? "it has had other messages" : answer.reason()));
  }
  if (has_messages) {
    report_.notes.emplace_back(
        "Messages in streams get the time of the restore, which max-age and consumers that start "
        "at a time go by. Filter values that were published over the stream protocol are lost.");
  }
  if (has_publishers) {
    report_.notes.emplace_back(
        "The publishing ids of named stream publishers are not restored, so a stream does not "
        "recognise a message from before the backup that is published again.");
  }
  return {};
}

Status Restore::send_page(const SavedPage& page) {
  if (page.queue >= targets_.size()) return {Code::kCorrupt, "it changed during the restore"};
  Target& target = targets_[page.queue];
  const SavedQueue& saved = contents_.queues[page.queue];
  // The page with the last number taken is sent again: that may not have been confirmed.
  const std::uint64_t last = page.first_number + page.messages.size() - 1;
  if (!target.selected || target.stopped || last < target.restored) return {};
  const std::uint64_t now_ms = wall_clock_ms();
  const std::uint64_t elapsed_ms =
      options_.keep_time_left ? 0 : now_ms - std::min(now_ms, page.read_at_ms);
  const Result<Reply> reply =
      cluster_.send({"POST",
                     fmt::format("{}/messages?source={}&first={}&elapsed_ms={}",
                                 path_of_queue(saved.name), source_, page.first_number, elapsed_ms),
                     std::string(page.bytes),
                     {{"Content-Type", "application/octet-stream"}}});
  RT_TRY(reply.status());
  const std::uint64_t taken = count_at(reply.value().json(), "restored").value_or(0);
  count_restored(page, std::min(taken, last), elapsed_ms);
  cluster_.progress("Restored", report_.restored, migrate::grouped(report_.left) + " to go");
  if (target.restored >= last && reply.value().good()) return {};
  const std::string problem =
      fmt::format("queue {} lacks {}: {}", describe(saved.name),
                  counted(saved.messages - target.restored, "message"), reply.value().reason());
  // Every other queue would wait as long, if the cause is an alarm or the node.
  if (reply.value().status >= 500 || reply.value().status == 401) {
    return {Code::kUnavailable, problem};
  }
  target.stopped = true;
  report_.problems.push_back(problem);
  return {};
}

void Restore::count_restored(const SavedPage& page, std::uint64_t up_to, std::uint64_t elapsed_ms) {
  const bool delayed = contents_.queues[page.queue].delayed_exchange.has_value();
  for (std::uint64_t& number = targets_[page.queue].restored; number < up_to; ++number) {
    const auto& time_left_ms = page.messages[number + 1 - page.first_number].time_left_ms;
    if (!delayed && time_left_ms && *time_left_ms <= elapsed_ms) ++report_.expired;
    ++report_.restored;
    --report_.left;
  }
}

}  // namespace ringtail::ctl::backup
