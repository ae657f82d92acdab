// Samples of the node's totals for the last day and of its queues for the last hour, so that charts
// have a history on the first visit.
#pragma once

#include <array>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/queue_history.h"
#include "broker/http/queue_rows.h"
#include "broker/message/json_table.h"
#include "queue/message_counts.h"

namespace ringtail::broker::http {

inline constexpr std::uint64_t kHistoryStepMs = 5000;

// What is kept: the events of messages in their order, seven of churn, two of the journals, ready
// and unacknowledged messages.
inline constexpr std::size_t kHistorySeries = queue::kChannelEvents + 11;

struct HistoryPoint {
  std::uint64_t at_ms = 0;  // since 1970
  std::array<std::uint64_t, kHistorySeries> totals{};
  std::uint32_t nodes = 1;  // running in the cluster at that time, as this node saw it
};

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
  // Forgets all but the last seconds.
  void reset();

 private:
  void work();
  void take_points(std::uint64_t at_ms);

  Gateway& gateway_;
  NodeFacts facts_;
  mutable std::mutex mutex_;
  std::condition_variable stopped_;
  bool stopping_ = false;
  std::deque<HistoryPoint> points_;
  QueueHistory queues_;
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
// The same of a node's row: churn and writes (node_stats_age and node_stats_incr).
void put_node_history(Json& node, Call& call);
// The samples that the request asks for of these queues, as far as this node serves them: an object
// to which those of other nodes can be added. Null: it asks for none.
Json queue_samples_here(Call& call, std::span<const QueueRow> queues);
// Puts a queue's, if they are among these, into its row.
void put_queue_samples(Json& row, const cluster::metadata::QueueRecord& queue, const Json& samples);

}  // namespace ringtail::broker::http
