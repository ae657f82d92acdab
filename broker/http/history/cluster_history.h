// The cluster's totals for the last day. Every node keeps them, so they survive a node's failure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "broker/http/history/history_point.h"
#include "broker/runtime/ids.h"

namespace ringtail::broker::http {

// How long a sum waits for a node's sample, and how far another node's clock may be ahead.
inline constexpr std::uint64_t kSampleWindowMs = 60'000;
// The retention (is_sample_retained()) keeps the totals below this, whatever other nodes send.
inline constexpr std::size_t kClusterHistoryBytesMax = 80 * 1024;

// Owned and locked by TrafficHistory.
class ClusterHistory {
 public:
  // Sets the time, and forgets what is no longer retained.
  void advance(std::uint64_t now_ms);
  // Adds a node's sample to the sum of its time. That becomes a total once it has the samples of as
  // many nodes as were running. A repeated sample is ignored.
  void add_sample(runtime::NodeId node, const HistoryPoint& sample);
  // Adds a total that another node has. Of two for one time, which a partition causes, the one that
  // covers more nodes is kept.
  void add_total(const HistoryPoint& total);
  // Forgets the totals until now, and does not take them back from other nodes.
  void clear();

  // Oldest first.
  std::vector<HistoryPoint> totals_after(std::uint64_t after_ms) const;
  // 0: there is no total.
  std::uint64_t newest_ms() const { return totals_.empty() ? 0 : totals_.rbegin()->first; }

 private:
  struct Sum {
    HistoryPoint point;
    std::set<runtime::NodeId> nodes;
  };

  bool is_retained(std::uint64_t at_ms) const;
  bool is_open(std::uint64_t at_ms) const;

  std::uint64_t now_ms_ = 0;
  std::uint64_t cleared_ms_ = 0;
  std::map<std::uint64_t, Sum> sums_;
  std::map<std::uint64_t, HistoryPoint> totals_;
};

}  // namespace ringtail::broker::http
