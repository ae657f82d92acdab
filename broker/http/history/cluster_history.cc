#include "broker/http/history/cluster_history.h"

#include <algorithm>

#include "broker/http/history/queue_history.h"

namespace ringtail::broker::http {

void ClusterHistory::advance(std::uint64_t now_ms) {
  now_ms_ = now_ms;
  cleared_ms_ = std::min(cleared_ms_, now_ms);  // the clock may have been set back
  std::erase_if(sums_, [this](const auto& entry) { return !is_open(entry.first); });
  std::erase_if(totals_, [this](const auto& entry) { return !is_retained(entry.first); });
}

void ClusterHistory::add_sample(runtime::NodeId node, const HistoryPoint& sample) {
  if (!is_open(sample.at_ms)) return;
  Sum& sum = sums_[sample.at_ms];
  if (!sum.nodes.insert(node).second) return;
  sum.point.at_ms = sample.at_ms;
  sum.point.nodes = std::max(sum.point.nodes, sample.nodes);
  for (std::size_t i = 0; i < kHistorySeries; ++i) sum.point.totals[i] += sample.totals[i];
  if (sum.nodes.size() < sum.point.nodes) return;
  sum.point.nodes = static_cast<std::uint32_t>(sum.nodes.size());
  add_total(sum.point);
}

void ClusterHistory::add_total(const HistoryPoint& total) {
  if (!is_retained(total.at_ms)) return;
  HistoryPoint& kept = totals_.try_emplace(total.at_ms, total).first->second;
  if (kept.nodes < total.nodes) kept = total;
}

void ClusterHistory::clear() {
  cleared_ms_ = now_ms_;
  advance(now_ms_);
}

std::vector<HistoryPoint> ClusterHistory::totals_after(std::uint64_t after_ms) const {
  std::vector<HistoryPoint> totals;
  for (auto total = totals_.upper_bound(after_ms); total != totals_.end(); ++total) {
    totals.push_back(total->second);
  }
  return totals;
}

bool ClusterHistory::is_retained(std::uint64_t at_ms) const {
  return at_ms > cleared_ms_ && at_ms <= now_ms_ + kSampleWindowMs &&
         is_sample_retained(at_ms, now_ms_);
}

bool ClusterHistory::is_open(std::uint64_t at_ms) const {
  return is_retained(at_ms) && at_ms + kSampleWindowMs >= now_ms_;
}

}  // namespace ringtail::broker::http
