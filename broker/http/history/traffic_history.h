// Samples of the node's and the cluster's totals for the last day and of the node's queues for the
// last hour, so that charts have a history on the first visit.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/history/cluster_history.h"
#include "broker/http/history/history_point.h"
#include "broker/http/history/node_outages.h"
#include "broker/http/history/queue_history.h"
#include "broker/http/history/sample_exchange.h"
#include "broker/http/views/queue_rows.h"
#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// Made, started and stopped by the node; has a thread of its own that sleeps most of the time.
class TrafficHistory {
 public:
  // Both outlive it.
  TrafficHistory(Gateway& gateway, const runtime::Config& config);
  ~TrafficHistory();

  runtime::Status start();
  // While the shards run. Idempotent.
  void stop();
  // Oldest first; from any thread.
  std::vector<HistoryPoint> points() const;
  // The same for a queue that this node serves: see QueueHistory::watch().
  std::vector<HistoryPoint> watch(const QueueRow& queue);
  // The newest of points(), and the cluster's totals after `after_ms`; from any thread.
  SharedSamples shared_samples(std::uint64_t after_ms) const;
  const NodeOutages& outages() const { return outages_; }
  // Forgets all but the last seconds.
  void reset();

 private:
  void work();
  void tick(std::uint64_t now_ms);
  void take_points(Call& call, const ClusterNodes& nodes, std::uint64_t at_ms);
  void ask_for_samples(Call& call, const ClusterNodes& nodes);

  Gateway& gateway_;
  NodeFacts facts_;
  mutable std::mutex mutex_;
  std::condition_variable stopped_;
  bool stopping_ = false;
  std::deque<HistoryPoint> points_;
  QueueHistory queues_;
  ClusterHistory cluster_;
  NodeOutages outages_;
  // Only the thread uses these four.
  SampleExchange exchange_;
  std::uint64_t sampled_round_ms_ = 0;
  std::uint64_t asked_round_ms_ = 0;
  std::uint32_t asked_nodes_ = 0;  // how many were running then
  std::thread thread_;
};

// How they stand now; at_ms is 0 where a shard did not answer.
HistoryPoint read_point(Call& call, const QueueTotals& in_queues);

// Sets message_stats, churn_rates and queue_totals of an overview: as they are now, how fast they
// change, and the samples that the request asks for (msg_rates_age and msg_rates_incr, lengths_age
// and lengths_incr, in seconds). `past`: oldest first. The samples are this node's part, as
// put_summed_samples() takes them.
void put_history(Json& overview, const Request& request, const HistoryPoint& now,
                 const std::vector<HistoryPoint>& past);
// The samples that the request asks for of the cluster's saved totals, by section of the overview.
Json saved_cluster_samples(Call& call);
// Like put_history(), for a node's row: churn, writes and the samples of its gauges (node_stats_age
// and node_stats_incr).
void put_node_history(Json& node, Call& call);
// The samples that the request asks for of these queues, as far as this node serves them: an object
// to which those of other nodes can be added. Null: it asks for none.
Json queue_samples_here(Call& call, std::span<const QueueRow> queues);
// Puts a queue's, if they are among these, into its row.
void put_queue_samples(Json& row, const cluster::metadata::QueueRecord& queue, const Json& samples);

}  // namespace ringtail::broker::http
