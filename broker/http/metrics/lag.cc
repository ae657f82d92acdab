// Metrics of replicas that are behind their masters. A node reports the queues that it leads.
#include <algorithm>
#include <array>
#include <map>
#include <string>

#include "broker/http/metrics/families.h"
#include "broker/http/views/replica_lag.h"

namespace ringtail::broker::http {

namespace {

struct LagTotal {
  std::uint64_t replicas = 0;
  std::uint64_t longest_delay_ms = 0;
};
// By the replica's node, and then by cause.
using LagTotals = std::map<std::string, std::array<LagTotal, kLagCauseNames.size()>>;

double lag_seconds(std::uint64_t ms) { return static_cast<double>(ms) / 1000; }

// Every data node has an entry, so that its series exist before a replica lags.
LagTotals sum_lag(const ClusterNodes& nodes, const std::vector<QueueSample>& queues) {
  LagTotals totals;
  for (const ClusterNode& node : nodes.all()) {
    if (!node.witness) totals.try_emplace(node.name);
  }
  for (const QueueSample& queue : queues) {
    for (const ReplicaStatus& replica : replica_statuses(*queue.row.record, queue.lag, nodes)) {
      if (!replica.is_lagging()) continue;
      LagTotal& total = totals[replica.node].at(static_cast<std::size_t>(replica.lag.cause));
      ++total.replicas;
      total.longest_delay_ms = std::max(total.longest_delay_ms, replica.lag.delay_ms);
    }
  }
  return totals;
}

void write_lag_totals(MetricsText& text, const LagTotals& totals) {
  const auto write = [&](const char* name, const char* help, double (*value)(const LagTotal&)) {
    text.begin_detailed(name, help, prometheus::MetricType::Gauge);
    for (const auto& [node, by_cause] : totals) {
      for (std::size_t cause = 0; cause < by_cause.size(); ++cause) {
        text.add(value(by_cause.at(cause)),
                 {{"replica_node", node}, {"cause", std::string(kLagCauseNames.at(cause))}});
      }
    }
  };
  write("ringtail_replicas_lagging",
        "Lagging replicas of queues with their master on this node; the cause none counts mirrors "
        "that have recovered and are not yet back in sync",
        [](const LagTotal& total) { return static_cast<double>(total.replicas); });
  write("ringtail_replicas_lag_max_seconds", "The longest delay of those lagging replicas",
        [](const LagTotal& total) { return lag_seconds(total.longest_delay_ms); });
}

void write_lag_of_queues(MetricsText& text, const ClusterNodes& nodes,
                         const std::vector<QueueSample>& queues) {
  const auto write = [&](const char* name, const char* help,
                         double (*value)(const queue::ReplicaLag&)) {
    text.begin_detailed(name, help, prometheus::MetricType::Gauge);
    for (const QueueSample& queue : queues) {
      const cluster::metadata::QueueRecord& record = *queue.row.record;
      for (const ReplicaStatus& replica : replica_statuses(record, queue.lag, nodes)) {
        text.add(value(replica.lag), {{"vhost", record.vhost},
                                      {"queue", record.name},
                                      {"replica_node", replica.node},
                                      {"cause", std::string(replica.cause_name())}});
      }
    }
  };
  write("ringtail_queue_replica_lag_seconds",
        "Time that the replica took to receive and write a recent entry",
        [](const queue::ReplicaLag& lag) { return lag_seconds(lag.delay_ms); });
  write("ringtail_queue_replica_lag_bytes",
        "Bytes that the master keeps because the replica has not received them",
        [](const queue::ReplicaLag& lag) { return static_cast<double>(lag.bytes); });
}

}  // namespace

void write_replica_lag(MetricsText& text, Call& call, const std::vector<QueueSample>& queues) {
  if (!text.wants("mirror_metrics")) return;
  const ClusterNodes nodes(call);
  if (text.per_object()) write_lag_of_queues(text, nodes, queues);
  write_lag_totals(text, sum_lag(nodes, queues));
}

}  // namespace ringtail::broker::http
