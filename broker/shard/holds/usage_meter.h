// Measures the replicas of one shard and reports the changes to shard 0. It looks only at replicas
// that have been active, so an idle shard costs nothing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <unordered_set>
#include <utility>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/timer.h"
#include "broker/session/holds/hold_table.h"
#include "broker/shard/holds/node_usage.h"

namespace ringtail::queue {
class QueueRegistry;
}

namespace ringtail::broker {

// From a change of a replica to its report, at most.
inline constexpr std::uint64_t kUsageReportMs = 100;

// Each entry replaces the last one of that replica from the same shard.
struct UsageReport : runtime::Letter {
  UsageReport() : Letter(kUsageReport) {}
  std::vector<std::pair<runtime::Qid, MeasuredReplica>> replicas;
};

// One per shard, on its thread.
class UsageMeter {
 public:
  UsageMeter(runtime::Shard& shard, const HoldTable& holds);

  // Before any timer runs.
  void watch(queue::QueueRegistry& queues) { queues_ = &queues; }
  // The replica's usage may have changed, or the replica has come or gone.
  void changed(runtime::Qid qid) {
    changed_.insert(qid);
    schedule();
  }
  // While this node holds queues, the meter also asks the replicas of their vhosts to free disk.
  void holds_changed() { schedule(); }

 private:
  void schedule();
  void tick();
  void sweep();

  runtime::Shard& shard_;
  const HoldTable& holds_;
  queue::QueueRegistry* queues_ = nullptr;
  std::unordered_set<runtime::Qid> changed_;
  std::map<runtime::Qid, queue::ReplicaUsage> reported_;  // those that take something
  runtime::Qid swept_up_to_;
  std::unique_ptr<runtime::Timer> timer_;
  bool scheduled_ = false;
};

}  // namespace ringtail::broker
