#include "tools/ctl/migrate/snapshot.h"

#include <functional>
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

Status read_broker(const std::function<Result<Json>(const char*, std::uint32_t)>& get,
                   BrokerSnapshot& broker) {
  Json who;
  RT_TRY(store(get("whoami", kRequestTimeoutMs), who));
  broker.user = text_at(who, "name");
  if (Status status = store(get("definitions", kDefinitionsTimeoutMs), broker.definitions);
      !status.ok()) {
    if (status.code() != Code::kInvalid) return status;
    return {status.code(), status.text() + ". The user needs the tag administrator"};
  }
  RT_TRY(store(get("overview", kRequestTimeoutMs), broker.overview));
  RT_TRY(store(get("nodes", kRequestTimeoutMs), broker.nodes));
  Json parameters;
  RT_TRY(store(get("global-parameters", kRequestTimeoutMs), parameters));
  broker.cluster_id = text_at(broker.overview, "cluster_name");
  for (const Json& parameter : parameters) {
    if (text_at(parameter, "name") != "internal_cluster_id") continue;
    broker.cluster_id = text_at(parameter, "value");
  }
  return {};
}

Status add_statistics(Source& source, Json& queues) {
  Json statistics;
  RT_TRY(store(source.get("queues?columns=vhost,name,effective_policy_definition,message_bytes"),
               statistics));
  const auto rows = by_name(statistics);
  for (Json& queue : queues) {
    const auto row = rows.find(name_of(queue));
    if (row != rows.end()) queue.update(*row->second);
  }
  return {};
}

}  // namespace

Result<std::set<Name>> consumed_queues(Source& source) {
  const Result<Json> consumers = source.get("consumers");
  std::set<Name> queues;
  if (consumers.status().code() == Code::kInvalid) return queues;
  RT_TRY(consumers.status());
  for (const Json& consumer : consumers.value()) queues.insert(name_of(field(consumer, "queue")));
  return queues;
}

Result<Json> delaying_exchanges(Source& source) {
  return source.get("exchanges?columns=vhost,name,messages_delayed");
}

Result<Snapshot> take_snapshot(Source& source, Api& destination) {
  Snapshot snapshot;
  RT_TRY(read_broker(
      [&](const char* path, std::uint32_t ms) { return request(destination, "GET", path, {}, ms); },
      snapshot.destination));
  RT_TRY(store(request(destination, "GET", "feature-flags"), snapshot.feature_flags));
  snapshot.on_control_socket = destination.local();
  // Before the definitions, which then cover every listed queue that still exists.
  RT_TRY(store(source.queues(), snapshot.queues));
  RT_TRY(read_broker([&](const char* path, std::uint32_t ms) { return source.get(path, ms); },
                     snapshot.source));
  RT_TRY(store(source.get("vhosts"), snapshot.vhosts));
  RT_TRY(add_statistics(source, snapshot.queues));
  RT_TRY(store(delaying_exchanges(source), snapshot.exchanges));
  auto consumed = consumed_queues(source);
  RT_TRY(consumed.status());
  snapshot.consumed = std::move(consumed).value();
  return snapshot;
}

}  // namespace ringtail::ctl::migrate
