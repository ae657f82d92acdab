#include "broker/http/history/queue_history.h"

#include <algorithm>
#include <iterator>

namespace ringtail::broker::http {

namespace {

struct RetentionTier {
  std::uint64_t age_s;
  std::uint64_t step_s;
};
// Each tier reaches a little beyond its range, so that the oldest sample in range has a rate.
constexpr std::array<RetentionTier, 4> kRetentionTiers = {
    {{620, 5}, {3720, 60}, {30'000, 600}, {90'000, 1800}}};
constexpr std::uint64_t kQueueRetentionMs = kRetentionTiers[1].age_s * 1000;

QueuePoint queue_sample(std::uint64_t at_ms, const queue::QueueStats& stats) {
  return {at_ms, stats.counts, stats.messages_ready, stats.messages_unacknowledged};
}

bool same_values(const QueuePoint& left, const QueuePoint& right) {
  return left.counts == right.counts && left.ready == right.ready &&
         left.unacknowledged == right.unacknowledged;
}

}  // namespace

bool is_sample_retained(std::uint64_t at_ms, std::uint64_t now_ms) {
  return std::any_of(kRetentionTiers.begin(), kRetentionTiers.end(), [&](RetentionTier tier) {
    return now_ms <= at_ms + tier.age_s * 1000 && at_ms % (tier.step_s * 1000) == 0;
  });
}

void QueueHistory::record(runtime::Qid queue, std::uint64_t at_ms, const queue::QueueStats& stats) {
  if (queues_.size() >= kSampledQueuesMax && !queues_.contains(queue)) return;
  Series& series = queues_[queue];
  if (at_ms <= series.sampled_ms) return;
  series.sampled_ms = at_ms;
  const QueuePoint sample = queue_sample(at_ms, stats);
  if (!series.changes.empty() && same_values(series.changes.back(), sample)) return;
  drop_unused_changes(series);
  series.changes.push_back(sample);
}

void QueueHistory::end_round(std::uint64_t at_ms) {
  if (!rounds_.empty() && at_ms < rounds_.back()) clear();  // the clock was set back
  if (rounds_.empty() || at_ms > rounds_.back()) rounds_.push_back(at_ms);
  std::erase_if(rounds_, [at_ms](std::uint64_t round) {
    return round + kQueueRetentionMs < at_ms || !is_sample_retained(round, at_ms);
  });
  std::erase_if(queues_, [at_ms](const auto& entry) {
    return entry.second.sampled_ms < at_ms || entry.second.expires_ms < at_ms;
  });
}

std::vector<QueuePoint> QueueHistory::watch(runtime::Qid queue, std::uint64_t at_ms,
                                            const queue::QueueStats& stats) {
  const auto found = queues_.find(queue);
  if (found == queues_.end()) {
    Series series{.sampled_ms = at_ms, .changes = {queue_sample(at_ms, stats)}};
    if (queues_.size() >= kSampledQueuesMax) series.expires_ms = at_ms + kWatchedForMs;
    if (queues_.size() < kSampledQueuesMax + kWatchedQueuesMax) queues_.emplace(queue, series);
    return series.changes;
  }
  Series& series = found->second;
  series.expires_ms = std::max(series.expires_ms, at_ms + kWatchedForMs);
  auto change = series.changes.begin();
  std::vector<QueuePoint> samples = {*change};
  for (const std::uint64_t round : rounds_) {
    if (round <= samples.front().at_ms || round > series.sampled_ms) continue;
    while (std::next(change) != series.changes.end() && std::next(change)->at_ms <= round) ++change;
    samples.emplace_back(*change).at_ms = round;
  }
  return samples;
}

void QueueHistory::clear() {
  rounds_.clear();
  queues_.clear();
}

// A change is in use if a retained round lies between it and the next change.
void QueueHistory::drop_unused_changes(Series& series) const {
  std::vector<QueuePoint>& changes = series.changes;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const auto round = std::lower_bound(rounds_.begin(), rounds_.end(), changes[i].at_ms);
    const bool is_last = i + 1 == changes.size();
    if (is_last || (round != rounds_.end() && *round < changes[i + 1].at_ms)) {
      changes[kept++] = changes[i];
    }
  }
  changes.resize(kept);
}

}  // namespace ringtail::broker::http
