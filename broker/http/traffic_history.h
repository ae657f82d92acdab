// How the node's totals stood every few seconds for the last ten minutes, so that a page can draw
// at once, whoever looked before.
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
#include "broker/http/queue_rows.h"
#include "broker/json_table.h"
#include "queue/message_counts.h"

namespace ringtail::broker::http {

inline constexpr std::uint64_t kHistoryStepMs = 5000;
inline constexpr std::size_t kHistoryPoints = 120;

// What is kept: the events of messages in their order, seven of churn, ready and unacknowledged
// messages.
inline constexpr std::size_t kHistorySeries = queue::kChannelEvents + 9;

struct HistoryPoint {
  std::uint64_t at_ms = 0;  // since 1970
  std::array<std::uint64_t, kHistorySeries> totals{};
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

 private:
  void work();

  Gateway& gateway_;
  NodeFacts facts_;
  mutable std::mutex mutex_;
  std::condition_variable stopped_;
  bool stopping_ = false;
  std::deque<HistoryPoint> points_;
  std::thread thread_;
};

// How they stand now; at_ms is 0 where a shard did not answer.
HistoryPoint read_point(Call& call, const QueueTotals& in_queues);

// Sets message_stats, churn_rates and queue_totals of an overview: as they are now, how fast they
// change, and the samples that the request asks for (msg_rates_age and msg_rates_incr, lengths_age
// and lengths_incr, in seconds). `past`: oldest first.
void put_history(Json& overview, const Request& request, const HistoryPoint& now,
                 const std::vector<HistoryPoint>& past);
// Adds another node's samples to those of the same times, in one of these members.
void add_samples(Json& section, const Json& more);

}  // namespace ringtail::broker::http
