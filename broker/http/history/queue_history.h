// Recent samples of the queues that this node serves.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "broker/http/views/queue_rows.h"
#include "queue/common/message_counts.h"

namespace ringtail::broker::http {

// The first kSampledQueuesMax queues of a node are always sampled. Further queues are sampled from
// a request for their samples until kWatchedForMs after the last one, up to kWatchedQueuesMax.
inline constexpr std::size_t kSampledQueuesMax = 1000;
inline constexpr std::size_t kWatchedQueuesMax = 1000;
inline constexpr std::uint64_t kWatchedForMs = 3'600'000;

// Whether a sample taken at `at_ms` is still retained at `now_ms`. Older samples are thinned out:
// every 5 s for ten minutes, every minute for an hour, every 10 minutes for 8 hours, and every
// 30 minutes for a day.
bool is_sample_retained(std::uint64_t at_ms, std::uint64_t now_ms);

struct QueuePoint {
  std::uint64_t at_ms = 0;  // since 1970
  queue::QueueCounts counts;
  std::uint64_t ready = 0;
  std::uint64_t unacknowledged = 0;
};

// Holds an hour of samples per queue. A sample equal to the previous one is not stored, so an idle
// queue takes about 200 bytes and a busy one about 20 KB. Owned and locked by TrafficHistory.
class QueueHistory {
 public:
  // Records a queue's sample in the round at `at_ms`.
  void record(runtime::Qid queue, std::uint64_t at_ms, const queue::QueueStats& stats);
  // Completes that round and forgets the queues that it did not record.
  void end_round(std::uint64_t at_ms);
  // Returns the queue's samples, oldest first and never empty. A queue that was not sampled yet
  // gets `stats` as its sample at `at_ms`, and is sampled from now on if there is room.
  std::vector<QueuePoint> watch(runtime::Qid queue, std::uint64_t at_ms,
                                const queue::QueueStats& stats);
  void clear();

 private:
  struct Series {
    std::uint64_t sampled_ms = 0;
    std::uint64_t expires_ms = UINT64_MAX;
    std::vector<QueuePoint> changes;  // oldest first; each holds until the next
  };

  void drop_unused_changes(Series& series) const;

  std::vector<std::uint64_t> rounds_;  // times of the retained rounds, oldest first
  std::map<runtime::Qid, Series> queues_;
};

}  // namespace ringtail::broker::http
