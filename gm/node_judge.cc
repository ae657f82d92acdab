#include "gm/node_judge.h"

#include <algorithm>

namespace ringtail::gm {
namespace {

constexpr std::uint64_t kJudgedPeriodMs = 100;
// A period lasts until the next wait. Only this much of it counts against a node, so that neither
// idle time nor a pause of this process does.
constexpr std::uint64_t kLatePeriodMaxMs = 250;
// The score falls faster than it rises, so stalls add up only if they fill most of the time.
constexpr std::uint64_t kRecoveryFactor = 2;
// A node is slow from when its score reaches this value until the score is 0 again.
constexpr std::uint64_t kSlowScoreMs = 3000;
constexpr std::uint64_t kScoreExpiryMs = 60'000;

}  // namespace

NodeJudge::Record& NodeJudge::record_of(runtime::NodeId node) {
  for (Record& record : records_) {
    if (record.node == node) return record;
  }
  return records_.emplace_back(Record{node});
}

void NodeJudge::note_wait(runtime::NodeId node, std::uint64_t wait_ms, bool late,
                          std::uint64_t now_ms) {
  Record& record = record_of(node);
  if (now_ms >= record.period.began_ms + kJudgedPeriodMs) end_period(record, now_ms);
  std::uint64_t& longest_ms = late ? record.period.late_ms : record.period.on_time_ms;
  longest_ms = std::max(longest_ms, wait_ms);
}

void NodeJudge::end_period(Record& record, std::uint64_t now_ms) {
  const std::uint64_t length_ms = now_ms - record.period.began_ms;
  std::uint64_t& score_ms = record.score_ms;
  if (record.period.is_late() && length_ms < kScoreExpiryMs) {
    score_ms = std::min(score_ms + std::min(length_ms, kLatePeriodMaxMs), kSlowScoreMs);
  } else {
    score_ms -= std::min(score_ms, kRecoveryFactor * length_ms);
  }
  record.slow = record.slow ? score_ms > 0 : score_ms == kSlowScoreMs;
  record.period = {now_ms};
}

bool NodeJudge::is_late(runtime::NodeId node) const {
  return std::ranges::any_of(
      records_, [node](const Record& one) { return one.node == node && one.period.is_late(); });
}

bool NodeJudge::is_slow(runtime::NodeId node) const {
  return std::ranges::any_of(records_,
                             [node](const Record& one) { return one.node == node && one.slow; });
}

}  // namespace ringtail::gm
