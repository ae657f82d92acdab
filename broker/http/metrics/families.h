// The families of metrics: names, labels and groups are those of RabbitMQ's rabbitmq_prometheus,
// so that its dashboards and alerts work; what only this broker has begins with "ringtail_".
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/metrics/sample.h"
#include "broker/http/metrics/text.h"

namespace ringtail::broker::http {

// --- objects.cc: a sample for each object, or their sum ---
void write_queues(MetricsText& text, const Traffic& traffic,
                  const std::vector<QueueSample>& queues);
void write_connections(MetricsText& text, const Traffic& traffic,
                       const std::vector<ConnectionSample>& connections);

// --- lag.cc: replicas that are behind their masters ---
void write_replica_lag(MetricsText& text, Call& call, const std::vector<QueueSample>& queues);

// --- quorum_logs.cc: the logs of quorum queues, under the names of RabbitMQ's Raft metrics ---
void write_quorum_logs(MetricsText& text, const std::vector<QueueSample>& queues);

// --- usage.cc: disk, memory and load by vhost and queue, holds and discarded messages ---
// `vhosts`: only these; empty: all.
void write_usage(MetricsText& text, Call& call, const std::vector<QueueSample>& queues,
                 const std::set<std::string, std::less<>>& vhosts);

// --- standby.cc: vhosts that are paired with another site. `vhosts` as above ---
void write_standbys(MetricsText& text, Call& call,
                    const std::set<std::string, std::less<>>& vhosts);

// --- streams.cc ---
void write_streams(MetricsText& text, const std::vector<QueueSample>& queues);

// --- auth_backends.cc: the external back ends that are configured ---
void write_auth_backends(MetricsText& text, Call& call);

// --- node.cc: the node as a whole ---
// In every answer: which node this is.
void write_identity(MetricsText& text, Call& call);
void write_node(MetricsText& text, Call& call, const NodeSample& node, std::size_t queues);
// What clients do, by protocol and by type of queue.
void write_global(MetricsText& text, const NodeSample& node);
// Only where they are asked for: they are the same on every node of the cluster.
void write_cluster(MetricsText& text, Call& call);

// --- tls.cc ---
void write_tls(MetricsText& text);

}  // namespace ringtail::broker::http
