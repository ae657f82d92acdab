// Who uses what: the queues and vhosts that take the most disk, memory or load, and the clients
// that hold unacknowledged messages.
//
// Each node ranks its own replicas. The node that was asked merges the rankings, and then asks
// again for the chosen queues, because a node may have left out a replica that is small there.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/client_names.h"
#include "broker/http/views/usage_rows.h"
#include "broker/runtime/text/parse_number.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kRankedDefault = 20;
constexpr std::size_t kRankedMax = 1000;
// In a request of another node: the qids whose rows it wants, with commas between them.
constexpr const char* kRankedQueuesParameter = "qids";

std::optional<Response> read_ranked_count(const Request& request, std::size_t& count) {
  count = kRankedDefault;
  const std::string_view text = request.parameter("count");
  if (!request.query.contains("count") ||
      (runtime::parse_number(text, count) && count > 0 && count <= kRankedMax)) {
    return std::nullopt;
  }
  return bad_request(fmt::format("count must be from 1 to {}, not '{}'", kRankedMax, text));
}

std::set<std::string> vhosts_to_rank(Call& call, const std::string& vhost) {
  if (!vhost.empty()) return {vhost};
  const std::vector<std::string> names = visible_vhosts(call);
  return {names.begin(), names.end()};
}

// --- disk, memory and load ---

struct Ranking {
  const char* figure = "disk_bytes";  // the member of the rows that orders them
  std::size_t count = 0;

  double value_of(const ResourceUse& use) const {
    if (std::string_view(figure) == "load") return use.load();
    return static_cast<double>(std::string_view(figure) == "disk_bytes" ? use.disk_bytes
                                                                        : use.memory_bytes);
  }
};

std::optional<Response> read_ranking(const Request& request, Ranking& ranking) {
  const std::string_view by = request.query.contains("by") ? request.parameter("by") : "disk";
  if (by != "disk" && by != "memory" && by != "load") {
    return bad_request(fmt::format("by must be disk, memory or load, not '{}'", by));
  }
  ranking.figure = by == "disk" ? "disk_bytes" : by == "memory" ? "memory_bytes" : "load";
  return read_ranked_count(request, ranking.count);
}

Json use_json(const ResourceUse& use, const std::string& node) {
  return {{"disk_bytes", use.disk_bytes},
          {"disk_node", node},
          {"memory_bytes", use.memory_bytes},
          {"memory_node", node},
          {"publish_rate", use.publish_rate},
          {"deliver_rate", use.deliver_rate},
          {"load", use.load()}};
}

// One node's part of the answer: rows by qid and by vhost.
class UsageReport {
 public:
  UsageReport(Call& call, const std::string& vhost)
      : survey_(call), node_(call.config().node_name), visible_(vhosts_to_rank(call, vhost)) {
    for_each_queue_row(call, [this](const QueueRow& row) { survey_.add_master(row); });
    if (!vhost.empty()) monitored_ = visible_;
    call.read([&](const cluster::metadata::View& view) {
      view.for_each_vhost([&](const auto& one) {
        if (vhost.empty() && call.may_monitor(view, one->name)) monitored_.insert(one->name);
      });
    });
  }

  const std::set<std::string>& visible() const { return visible_; }

  Json largest(const Ranking& ranking) const {
    std::vector<std::pair<runtime::Qid, const QueueUse*>> ranked;
    for (const auto& [qid, queue] : survey_.queues()) {
      if (visible_.contains(queue.vhost)) ranked.emplace_back(qid, &queue);
    }
    const auto end =
        ranked.begin() + static_cast<std::ptrdiff_t>(std::min(ranked.size(), ranking.count));
    std::ranges::partial_sort(ranked, end, {}, [&ranking](const auto& one) {
      return std::tuple(-ranking.value_of(one.second->use), std::string_view(one.second->vhost),
                        std::string_view(one.second->name));
    });
    Json queues = Json::object();
    for (auto at = ranked.begin(); at != end; ++at) put_queue(queues, at->first, *at->second);
    return {{"queues", std::move(queues)}, {"vhosts", vhost_rows()}};
  }

  Json chosen(std::string_view qids) const {
    Json queues = Json::object();
    while (!qids.empty()) {
      const std::size_t end = std::min(qids.find(','), qids.size());
      runtime::Qid qid{};
      const auto found = runtime::parse_number(qids.substr(0, end), qid.value)
                             ? survey_.queues().find(qid)
                             : survey_.queues().end();
      if (found != survey_.queues().end() && visible_.contains(found->second.vhost)) {
        put_queue(queues, qid, found->second);
      }
      qids.remove_prefix(std::min(end + 1, qids.size()));
    }
    return {{"queues", std::move(queues)}};
  }

 private:
  void put_queue(Json& queues, runtime::Qid qid, const QueueUse& queue) const {
    Json& row = queues[std::to_string(qid.value)] = use_json(queue.use, node_);
    row["vhost"] = queue.vhost;
    row["name"] = queue.name;
  }

  Json vhost_rows() const {
    Json rows = Json::object();
    for (const auto& [name, vhost] : survey_.vhosts()) {
      if (!monitored_.contains(name)) continue;
      Json& row = rows[name] = use_json(vhost.use, node_);
      row["name"] = name;
      row["disk_limit"] = vhost.disk_limit ? Json(*vhost.disk_limit) : Json();
    }
    return rows;
  }

  UsageSurvey survey_;
  const std::string node_;
  const std::set<std::string> visible_;
  std::set<std::string> monitored_;  // whose totals the user may see
};

// Sizes are those of the node where they are largest, because limits apply to each node.
void merge_usage(Json& rows, const Json& more) {
  for (const auto& [key, other] : more.items()) {
    if (!rows.contains(key)) {
      rows[key] = other;
      continue;
    }
    Json& row = rows[key];
    for (const std::string resource : {"disk", "memory"}) {
      if (other.at(resource + "_bytes") <= row.at(resource + "_bytes")) continue;
      row[resource + "_bytes"] = other.at(resource + "_bytes");
      row[resource + "_node"] = other.at(resource + "_node");
    }
    for (const char* const rate : {"publish_rate", "deliver_rate", "load"}) {
      row[rate] = row.value(rate, 0.0) + other.value(rate, 0.0);
    }
  }
}

std::vector<std::string> ranked_keys(const Json& rows, const Ranking& ranking) {
  std::vector<std::tuple<double, std::string, std::string, std::string>> ranked;
  for (const auto& [key, row] : rows.items()) {
    ranked.emplace_back(-row.value(ranking.figure, 0.0), row.value("vhost", ""),
                        row.value("name", ""), key);
  }
  std::ranges::sort(ranked);
  ranked.resize(std::min(ranked.size(), ranking.count));
  std::vector<std::string> keys;
  keys.reserve(ranked.size());
  for (auto& one : ranked) keys.push_back(std::move(std::get<3>(one)));
  return keys;
}

Json ranked_rows(const Json& rows, const Ranking& ranking) {
  Json list = Json::array();
  for (const std::string& key : ranked_keys(rows, ranking)) list.push_back(rows.at(key));
  return list;
}

bool is_usage_report(const Call::Share& share) {
  return share.status == 200 && share.json.contains("queues");
}

Response usage_response(Call& call, const std::string& vhost) {
  Ranking ranking;
  if (auto fault = read_ranking(call.request(), ranking)) return *fault;
  const UsageReport own(call, vhost);
  if (call.for_peer()) {
    const std::string_view qids = call.request().parameter(kRankedQueuesParameter);
    return json_response(qids.empty() ? own.largest(ranking) : own.chosen(qids));
  }
  const ClusterNodes nodes(call);
  Json all = own.largest(ranking);
  std::set<std::string> reporters = {nodes.own().name};
  for (const Call::Share& share : call.ask_others()) {
    if (!is_usage_report(share) || !share.json.contains("vhosts")) continue;
    for (const char* const kind : {"queues", "vhosts"}) merge_usage(all[kind], share.json.at(kind));
    reporters.insert(share.node);
  }
  // A silent node would be awaited a second time.
  if (reporters.size() > 1 && call.silent_nodes().empty() && !all["queues"].empty()) {
    const std::string qids = fmt::format("{}", fmt::join(ranked_keys(all["queues"], ranking), ","));
    all["queues"] = own.chosen(qids)["queues"];
    for (const Call::Share& share : call.ask_others({{kRankedQueuesParameter, qids}})) {
      if (is_usage_report(share)) merge_usage(all["queues"], share.json.at("queues"));
    }
  }
  Json answer = {{"queues", ranked_rows(all["queues"], ranking)},
                 {"vhosts", ranked_rows(all["vhosts"], ranking)},
                 {"complete", have_all_reported(nodes, reporters) && call.silent_nodes().empty()}};
  put_holds(answer, read_holds(call, nodes), own.visible());
  return json_response(answer);
}

Response list_usage(Call& call) { return usage_response(call, ""); }

Response usage_of_vhost(Call& call) { return usage_response(call, call.part(0)); }

// --- unacknowledged messages ---

const char* holder_kind(queue::HolderState state) {
  if (state == queue::HolderState::kCancelled) return "cancelled_consumer";
  if (state == queue::HolderState::kGetting) return "get";
  return state == queue::HolderState::kMoving ? "move" : "consumer";
}

void keep_oldest_holders(std::vector<Json>& rows, std::size_t count) {
  std::ranges::stable_sort(rows, std::greater<>(), [](const Json& row) {
    const Json& age = row.at("oldest_ms");
    return age.is_number() ? age.get<std::uint64_t>() : 0;
  });
  rows.resize(std::min(rows.size(), count));
}

std::vector<Json> unacknowledged_here(Call& call, const std::set<std::string>& vhosts,
                                      std::size_t count) {
  std::deque<std::pair<Call::QueuePtr, queue::ConsumerStats>> holders;
  visit_served_queues(call, [&](const queue::ServedQueue& served) {
    // MQTT keeps its retained messages unacknowledged for good.
    if (served.record().internal() || !vhosts.contains(served.record().vhost)) return;
    for (queue::ConsumerStats& one : served.holders()) {
      if (one.unacked > 0) holders.emplace_back(served.shared_record(), std::move(one));
    }
  });
  std::ranges::stable_sort(holders, std::greater<>(),
                           [](const auto& one) { return one.second.oldest_ms.value_or(0); });
  holders.resize(std::min(holders.size(), count));
  std::vector<Json> rows;
  rows.reserve(holders.size());
  for (const auto& [record, holder] : holders) {
    rows.push_back({{"vhost", record->vhost},
                    {"queue", record->name},
                    {"held_by", holder_kind(holder.state)},
                    {"consumer_tag", holder.tag},
                    {"messages", holder.unacked},
                    {"prefetch", holder.prefetch},
                    {"oldest_ms", holder.oldest_ms ? Json(*holder.oldest_ms) : Json()},
                    {"session", session_key(holder.channel)}});
  }
  return rows;
}

Response unacknowledged_response(Call& call, const std::string& vhost) {
  if (call.for_peer() && call.request().query.contains(kSessionsParameter)) {
    return json_response(clients_here(call));
  }
  std::size_t count = 0;
  if (auto fault = read_ranked_count(call.request(), count)) return *fault;
  std::vector<Json> rows = unacknowledged_here(call, vhosts_to_rank(call, vhost), count);
  if (call.for_peer()) return json_response({{"holders", rows}});
  const ClusterNodes nodes(call);
  std::set<std::string> reporters = {nodes.own().name};
  for (Call::Share& share : call.ask_others()) {
    if (share.status != 200 || !share.json.contains("holders")) continue;
    for (Json& row : share.json["holders"]) rows.push_back(std::move(row));
    reporters.insert(share.node);
  }
  keep_oldest_holders(rows, count);
  std::set<std::string> sessions;
  for (const Json& row : rows) sessions.insert(row.value("session", ""));
  const ClientNames names(call, sessions);
  for (Json& row : rows) {
    row["connection"] = names.connection(row.value("session", ""));
    // Like the list of consumers, this shows no tags of other users' clients.
    if (row["connection"].is_null() && !call.is_monitor()) row["consumer_tag"] = Json();
    row.erase("session");
  }
  return json_response({{"holders", rows}, {"complete", have_all_reported(nodes, reporters)}});
}

Response list_unacknowledged(Call& call) { return unacknowledged_response(call, ""); }

Response unacknowledged_of_vhost(Call& call) { return unacknowledged_response(call, call.part(0)); }

}  // namespace

void add_usage_routes(Router& router) {
  router.add_listing(
      {"GET", "/api/usage", Access::kManagement, list_usage,
       own_route("Ranks [queues and virtual hosts by disk, memory or load](#usage)",
                 "Parameters: `by` (`disk`, the default, `memory` or `load`) and `count` "
                 "(default 20, at most 1,000).")});
  router.add_listing(
      {"GET", "/api/usage/{vhost}", Access::kVhostVisible, usage_of_vhost,
       own_route("Ranks the queues of a virtual host", "Parameters: `by` and `count`.")});
  router.add_listing(
      {"GET", "/api/unacknowledged", Access::kManagement, list_unacknowledged,
       own_route("Lists [who holds unacknowledged messages](#usage), the oldest first",
                 "Parameter: `count` (default 20, at most 1,000).")});
  router.add_listing({"GET", "/api/unacknowledged/{vhost}", Access::kVhostVisible,
                      unacknowledged_of_vhost,
                      own_route("Lists who holds unacknowledged messages in a virtual host",
                                "Parameter: `count`.")});
}

}  // namespace ringtail::broker::http
