// Keeps the node's usage, decides which queues the node holds (hold_rules.h), and tells Alarms, the
// log and the event exchange. Lives on shard 0.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/runtime/timer.h"
#include "broker/session/services.h"
#include "broker/shard/holds/hold_rules.h"
#include "broker/shard/holds/usage_meter.h"

namespace ringtail::broker {

class HoldMonitor final : public cluster::metadata::Observer {
 public:
  explicit HoldMonitor(const SessionServices& services);

  const NodeUsage& usage() const { return usage_; }
  // See free_bytes_without_holds().
  std::uint64_t free_bytes_wanted(std::uint64_t disk_free_limit) const {
    return free_bytes_without_holds(usage_, disk_free_limit);
  }

  void handle(UsageReport& report);
  // `total` is the size of the disk; 0: unknown.
  void disk_measured(std::uint64_t free, std::uint64_t total, std::uint64_t disk_free_limit);
  void set_memory_budget(std::uint64_t bytes);

  // --- Observer ---
  void access_changed() override;
  void state_restored() override { access_changed(); }
  void vhost_removed(const cluster::metadata::VhostRecord&) override { access_changed(); }

 private:
  void decide_soon();
  void decide();
  void read_limits();
  void add_feeders(std::vector<Hold>& holds, bool holds_changed);
  void report(const std::vector<Hold>& holds, const std::vector<Hold>& others, bool began);

  const SessionServices& services_;
  NodeUsage usage_;
  // The shard of each replica in usage_. One that moves is reported by two, in any order.
  std::map<runtime::Qid, runtime::ShardId> shards_;
  HoldLimits limits_;
  bool limits_are_stale_ = true;
  std::vector<Hold> decided_;  // without the feeders
  std::vector<Hold> feeders_;
  std::uint64_t feeders_version_ = 0;  // of the metadata that they were found in
  std::vector<Hold> told_;
  std::uint64_t told_at_ms_ = 0;
  std::unique_ptr<runtime::Timer> timer_;
  bool deciding_soon_ = false;
};

}  // namespace ringtail::broker
