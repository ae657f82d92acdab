#include "broker/http/views/replica_lag.h"

#include <deque>
#include <string>
#include <utility>

#include "broker/http/views/queue_rows.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

Json replica_lag_json(const std::vector<ReplicaStatus>& replicas) {
  if (replicas.empty()) return {};
  Json rows = Json::array();
  for (const ReplicaStatus& replica : replicas) {
    rows.push_back({{"node", replica.node},
                    {"role", replica.master ? "master" : "mirror"},
                    {"in_sync", replica.in_sync},
                    {"delay_ms", replica.lag.delay_ms},
                    {"bytes", replica.lag.bytes},
                    {"cause", replica.cause_name()}});
  }
  return rows;
}

}  // namespace

std::vector<ReplicaStatus> replica_statuses(const cluster::metadata::QueueRecord& queue,
                                            std::span<const queue::ReplicaLag> measured,
                                            const ClusterNodes& nodes) {
  std::vector<ReplicaStatus> replicas;
  if (queue.view == nullptr) return replicas;
  for (const queue::ReplicaLag& lag : measured) {
    const ClusterNode* const node = nodes.find(lag.node);
    const auto* const member = queue.view->member_on(lag.node);
    if (node == nullptr || member == nullptr) continue;
    replicas.push_back({node->name, lag.node == queue.home, member->in_sync, lag});
  }
  return replicas;
}

Json replica_lag_here(Call& call, const cluster::metadata::QueueRecord& queue) {
  if (queue.view == nullptr) return {};
  const ClusterNodes nodes(call);
  if (queue.home != nodes.own().id) return {};
  std::vector<queue::ReplicaLag> measured;
  call.on_shard(call.nearest_shard(queue), [&](BrokerShard& shard) {
    const queue::ServedQueue* const served = served_queue(shard, queue.qid);
    if (served != nullptr) measured = served->flow_facts().replicas;
  });
  return replica_lag_json(replica_statuses(queue, measured, nodes));
}

Json replica_lag_by_queue(Call& call, std::string_view vhost) {
  std::deque<std::pair<Call::QueuePtr, std::vector<queue::ReplicaLag>>> measured;
  visit_served_queues(call, [&](const queue::ServedQueue& served) {
    const cluster::metadata::QueueRecord& record = served.record();
    if (record.view == nullptr || (!vhost.empty() && record.vhost != vhost)) return;
    measured.emplace_back(served.shared_record(), served.flow_facts().replicas);
  });
  const ClusterNodes nodes(call);
  Json queues = Json::object();
  for (const auto& [record, lags] : measured) {
    Json rows = replica_lag_json(replica_statuses(*record, lags, nodes));
    if (!rows.is_null()) queues[std::to_string(record->qid.value)] = std::move(rows);
  }
  return queues;
}

}  // namespace ringtail::broker::http
