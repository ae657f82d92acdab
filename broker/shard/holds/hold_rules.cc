#include "broker/shard/holds/hold_rules.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

namespace ringtail::broker {

namespace {

// Of a limit: where the largest queues are held, and how much lower a stage ends.
constexpr std::uint64_t kFirstStagePercent = 90;
constexpr std::uint64_t kHysteresisPercent = 5;

std::uint64_t percent_of(std::uint64_t bytes, std::uint64_t percent) {
  return bytes / 100 * percent + bytes % 100 * percent / 100;
}

bool reaches(std::uint64_t usage, std::uint64_t limit, std::uint64_t percent, bool had_reached) {
  return usage >= percent_of(limit, had_reached ? percent - kHysteresisPercent : percent);
}

std::uint64_t saturated_sum(std::uint64_t a, std::uint64_t b) {
  return std::min(a, UINT64_MAX - b) + b;
}

// One run of decide_holds().
class HoldDecision {
 public:
  HoldDecision(const NodeUsage& usage, const HoldLimits& limits, const std::vector<Hold>& previous)
      : usage_(usage), limits_(limits) {
    for (const Hold& hold : previous) {
      had_cause_.insert(hold.cause);
      if (hold.cause == HoldCause::kVhostLimit) had_vhost_[hold.vhost] |= hold.covers_vhost();
      had_queue_.emplace(hold.cause, hold.qid);
    }
  }

  std::vector<Hold> decide() && {
    apply_vhost_limits();
    apply_reserve();
    apply_memory_budget();
    return std::move(holds_);
  }

 private:
  struct Candidate {
    runtime::Qid qid;
    const MeasuredReplica* replica;
    std::uint64_t bytes;
  };
  using Candidates = std::vector<Candidate>;

  // The size of the smallest of the fewest candidates that make up half of `total`.
  static std::uint64_t smallest_of_largest(Candidates& candidates, std::uint64_t total) {
    std::stable_sort(candidates.begin(), candidates.end(),
                     [](const Candidate& a, const Candidate& b) { return a.bytes > b.bytes; });
    std::uint64_t sum = 0;
    for (const Candidate& one : candidates) {
      sum += one.bytes;
      if (sum >= total - total / 2) return one.bytes;
    }
    return 0;
  }

  // Holds the candidates of `least` bytes or more. One that was held may be a little smaller, so
  // that queues of about the same size do not take turns.
  void hold_from(std::uint64_t least, const Candidates& candidates, Hold hold) {
    for (const Candidate& one : candidates) {
      if (!reaches(one.bytes, least, 100, had_queue_.contains({hold.cause, one.qid}))) continue;
      hold.qid = one.qid;
      hold.vhost = one.replica->vhost;
      hold.queue = one.replica->name;
      holds_.push_back(hold);
    }
  }

  void apply_vhost_limits() {
    std::map<std::string_view, std::pair<Hold, Candidates>> near;
    for (const auto& [vhost, limit] : limits_.vhosts) {
      const auto found = usage_.vhosts.find(vhost);
      const std::uint64_t used = found == usage_.vhosts.end() ? 0 : found->second.disk_bytes;
      const auto had = had_vhost_.find(vhost);
      Hold hold{HoldCause::kVhostLimit, limits_.node, vhost, {}, {}, {}, used, limit};
      if (reaches(used, limit, 100, had != had_vhost_.end() && had->second) &&
          (used > 0 || limit == 0)) {
        holds_.push_back(std::move(hold));
      } else if (reaches(used, limit, kFirstStagePercent, had != had_vhost_.end())) {
        near[vhost].first = std::move(hold);
      }
    }
    if (near.empty()) return;
    for (const auto& [qid, replica] : usage_.replicas) {
      const auto found = near.find(replica.vhost);
      if (found == near.end() || replica.usage.disk_bytes == 0) continue;
      found->second.second.push_back({qid, &replica, replica.usage.disk_bytes});
    }
    for (auto& [vhost, stage] : near) {
      auto& [hold, candidates] = stage;
      hold_from(smallest_of_largest(candidates, hold.usage), candidates, hold);
    }
  }

  // The second stage begins when half of the reserve is used. Both end a quarter of it higher.
  void apply_reserve() {
    const std::uint64_t reserve = usage_.disk_reserve;
    if (reserve == 0 || !limits_.free_bytes) return;
    const std::uint64_t free = *limits_.free_bytes;
    const std::uint64_t threshold = saturated_sum(limits_.disk_free_limit, reserve);
    const bool had = had_cause_.contains(HoldCause::kDiskReserve);
    if (free >= saturated_sum(threshold, had ? reserve / 4 : 0)) return;
    Candidates candidates;
    std::uint64_t total = 0;
    for (const auto& [qid, replica] : usage_.replicas) {
      total += replica.usage.disk_bytes;
      if (replica.usage.disk_bytes > 0)
        candidates.push_back({qid, &replica, replica.usage.disk_bytes});
    }
    const std::uint64_t largest = smallest_of_largest(candidates, total);
    std::erase_if(candidates, [&](const Candidate& one) {
      const bool was_held = had_queue_.contains({HoldCause::kDiskReserve, one.qid});
      const bool all = free < threshold - (was_held ? reserve / 4 : reserve / 2);
      return !all && !reaches(one.bytes, largest, 100, was_held);
    });
    hold_from(reserve, candidates,
              {HoldCause::kDiskReserve, limits_.node, {}, {}, {}, {}, free, threshold});
  }

  // The second stage spares small queues that cannot add up to more than a quarter of the budget.
  void apply_memory_budget() {
    const std::uint64_t budget = usage_.pinned_budget;
    const std::uint64_t used = usage_.pinned_bytes;
    if (budget == 0 ||
        !reaches(used, budget, kFirstStagePercent, had_cause_.contains(HoldCause::kMemory))) {
      return;
    }
    Candidates candidates;
    std::uint64_t total = 0;
    for (const auto& [qid, replica] : usage_.replicas) {
      if (replica.usage.pinned_bytes == 0 || replica.usage.pinned_is_bounded) continue;
      candidates.push_back({qid, &replica, replica.usage.pinned_bytes});
      total += replica.usage.pinned_bytes;
    }
    if (candidates.empty()) return;
    const std::uint64_t small = budget / 4 / candidates.size();
    const std::uint64_t largest = smallest_of_largest(candidates, total);
    std::erase_if(candidates, [&](const Candidate& one) {
      const bool was_held = had_queue_.contains({HoldCause::kMemory, one.qid});
      return !reaches(used, budget, 100, was_held) && !reaches(one.bytes, largest, 100, was_held);
    });
    hold_from(small, candidates, {HoldCause::kMemory, limits_.node, {}, {}, {}, {}, used, budget});
  }

  const NodeUsage& usage_;
  const HoldLimits& limits_;
  std::set<HoldCause> had_cause_;
  std::map<std::string_view, bool> had_vhost_;  // true: as a whole
  std::set<std::pair<HoldCause, runtime::Qid>> had_queue_;
  std::vector<Hold> holds_;
};

}  // namespace

std::vector<Hold> decide_holds(const NodeUsage& usage, const HoldLimits& limits,
                               const std::vector<Hold>& previous) {
  std::vector<Hold> holds = HoldDecision(usage, limits, previous).decide();
  // An order that does not depend on sizes, so that equal decisions compare equal.
  std::stable_sort(holds.begin(), holds.end(), [](const Hold& a, const Hold& b) {
    return std::pair(a.cause, a.qid) < std::pair(b.cause, b.qid);
  });
  return holds;
}

std::uint64_t free_bytes_without_holds(const NodeUsage& usage, std::uint64_t disk_free_limit) {
  const std::uint64_t reserve = usage.disk_reserve;
  const auto is_large = [reserve](const queue::ReplicaUsage& one) {
    return reaches(one.disk_bytes, reserve, 100, true);
  };
  // The sums of the vhosts usually settle it, and are far fewer.
  const bool any = reserve > 0 &&
                   std::any_of(usage.vhosts.begin(), usage.vhosts.end(),
                               [&](const auto& vhost) { return is_large(vhost.second); }) &&
                   std::any_of(usage.replicas.begin(), usage.replicas.end(),
                               [&](const auto& replica) { return is_large(replica.second.usage); });
  return any ? saturated_sum(saturated_sum(disk_free_limit, reserve), reserve / 4) : 0;
}

}  // namespace ringtail::broker
