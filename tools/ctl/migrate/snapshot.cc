#include "tools/ctl/migrate/snapshot.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

Status store(Result<Json> result, Json& into) {
  RT_TRY(result.status());
  into = std::move(result).value();
  return {};
}

// Ringtail reports a RabbitMQ version too, and its product name can be configured.
std::optional<Version> rabbitmq_version(const Json& overview) {
  const std::string text = text_at(overview, "rabbitmq_version");
  if (text.empty() || text_at(overview, "erlang_full_version").starts_with("none")) return {};
  Version version = {};
  const char* const end = text.data() + text.size();
  const char* next = text.data();
  for (unsigned& part : version) {
    next = std::from_chars(next, end, part).ptr;
    if (next != end) ++next;
  }
  return version;
}

void remove_temporary(Json& rows) {
  if (!rows.is_array()) return;
  const auto temporary = [](const Json& row) {
    return is_temporary(text_at(row, "name")) || is_temporary(text_at(row, "source")) ||
           is_temporary(text_at(row, "destination"));
  };
  rows.erase(std::remove_if(rows.begin(), rows.end(), temporary), rows.end());
}

Status read_broker(Api& api, BrokerSnapshot& broker) {
  if (Status status =
          store(request(api, "GET", "definitions", {}, kDefinitionsTimeoutMs), broker.definitions);
      !status.ok()) {
    if (status.code() != Code::kInvalid) return status;
    return {status.code(), status.text() + ". The user needs the tag administrator"};
  }
  for (const char* section : {"queues", "exchanges", "bindings"}) {
    if (broker.definitions.contains(section)) remove_temporary(broker.definitions[section]);
  }
  RT_TRY(store(request(api, "GET", "overview"), broker.overview));
  RT_TRY(store(request(api, "GET", "nodes"), broker.nodes));
  const auto id = read_cluster_id(api);
  RT_TRY(id.status());
  broker.cluster_id = id.value();
  broker.rabbitmq = rabbitmq_version(broker.overview);
  broker.on_control_socket = api.local();
  return {};
}

Status log_in(Api& api, BrokerSnapshot& broker) {
  const Result<Json> who = request(api, "GET", "whoami");
  if (who.status().code() == Code::kNotFound) {
    return {Code::kNotFound, who.status().text() +
                                 ". If the broker has a management.path_prefix, add it to the URL"};
  }
  RT_TRY(who.status());
  broker.user = text_at(who.value(), "name");
  return {};
}

}  // namespace

bool BrokerSnapshot::has_plugin(std::string_view part) const {
  for (const Json& node : nodes) {
    for (const Json& plugin : field(node, "enabled_plugins")) {
      if (plugin.is_string() && plugin.get<std::string>().find(part) != std::string::npos) {
        return true;
      }
    }
  }
  return false;
}

Result<std::string> read_cluster_id(Api& broker) {
  Json reply;
  RT_TRY(store(request(broker, "GET", "global-parameters"), reply));
  for (const Json& parameter : reply) {
    if (text_at(parameter, "name") == "internal_cluster_id") return text_at(parameter, "value");
  }
  RT_TRY(store(request(broker, "GET", "overview"), reply));
  return text_at(reply, "cluster_name");
}

Result<Json> count_queues(Api& broker) {
  // RabbitMQ asks one queue after the other, and a busy one takes its time.
  constexpr std::uint32_t kCountTimeoutMs = 120'000;
  Result<Json> rows = request(broker, "GET", "queues?disable_stats=true&enable_queue_totals=true",
                              {}, kCountTimeoutMs);
  if (rows.ok()) remove_temporary(rows.value());
  return rows;
}

Result<Json> describe_queues(Api& broker) {
  Json queues;
  RT_TRY(store(count_queues(broker), queues));
  Json statistics;
  RT_TRY(store(request(broker, "GET",
                       "queues?columns=vhost,name,type,effective_policy_definition,messages,"
                       "message_bytes,message_bytes_ready,consumers,message_stats.deliver_get"),
               statistics));
  remove_temporary(statistics);
  auto rows = by_name(statistics);
  for (Json& queue : queues) {
    const auto row = rows.find(name_of(queue));
    if (row == rows.end()) continue;
    for (const auto& member : row->second->items()) {
      // A queue that did not respond must stay without a count.
      if (member.key() == "messages" && text_at(queue, "type") != "stream") continue;
      if (!queue.contains(member.key())) queue[member.key()] = member.value();
    }
    rows.erase(row);
  }
  // RabbitMQ 4 can leave a stream out of the counts.
  for (const auto& [name, row] : rows) {
    if (text_at(*row, "type") == "stream") queues.push_back(*row);
  }
  return queues;
}

Result<std::set<Name>> consumed_queues(Api& source) {
  const Result<Json> consumers = request(source, "GET", "consumers");
  std::set<Name> queues;
  if (consumers.status().code() == Code::kInvalid) return queues;
  RT_TRY(consumers.status());
  for (const Json& consumer : consumers.value()) queues.insert(name_of(field(consumer, "queue")));
  return queues;
}

Result<Json> delaying_exchanges(Api& source) {
  return request(source, "GET", "exchanges?columns=vhost,name,messages_delayed");
}

Result<Snapshot> take_snapshot(const Brokers& brokers, const Settings& settings) {
  Snapshot snapshot;
  snapshot.outbound = brokers.outbound;
  Api& source = brokers.source();
  RT_TRY(log_in(brokers.destination(), snapshot.destination));
  RT_TRY(log_in(source, snapshot.source));
  RT_TRY(read_broker(brokers.destination(), snapshot.destination));
  RT_TRY(store(request(brokers.home, "GET", "feature-flags"), snapshot.feature_flags));
  // Before the definitions, which then cover every listed queue that still exists.
  RT_TRY(store(describe_queues(source), snapshot.queues));
  RT_TRY(read_broker(source, snapshot.source));
  RT_TRY(store(request(source, "GET", "vhosts"), snapshot.vhosts));
  RT_TRY(store(delaying_exchanges(source), snapshot.exchanges));
  auto consumed = consumed_queues(source);
  RT_TRY(consumed.status());
  snapshot.consumed = std::move(consumed).value();
  auto connections = read_connection_budget(brokers.remote, settings);
  RT_TRY(connections.status());
  snapshot.connections = std::move(connections).value();
  return snapshot;
}

}  // namespace ringtail::ctl::migrate
