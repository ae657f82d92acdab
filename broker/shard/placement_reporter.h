// Keeps the metadata's placement ledger current. Every shard reports the sizes of the queues that
// it leads. Shard 0 also reports the node's disk space, and the end of other nodes' grace periods.
// Nothing is proposed while the ledger is about right, or in a cluster with one data node.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/runtime/timer.h"
#include "cluster/metadata/commands.h"
#include "cluster/metadata/placement/absence_clock.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

class BrokerShard;

class PlacementReporter final : public cluster::metadata::Observer {
 public:
  explicit PlacementReporter(BrokerShard& shard);

  // For shard 0, from the end of the boot on. `limit` is that of the disk alarm.
  void disk_measured(std::uint64_t free, std::uint64_t limit);

  void node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>&) override;
  void feature_level_changed(runtime::FeatureLevel) override;

 private:
  using Report = cluster::metadata::ReportPlacement;

  void tick();
  bool is_deferred_by_alarm(const Report& report) const;
  bool capacity_is_due(cluster::metadata::Life life) const;
  std::vector<Report::Absence> overdue_nodes();
  std::vector<Report::Size> changed_sizes();
  void warn_of_no_room(const cluster::metadata::QueueRecord& queue);

  BrokerShard& shard_;
  std::optional<cluster::metadata::NodeCapacity> capacity_;
  std::uint64_t copied_at_last_measurement_ = 0;
  std::map<runtime::NodeId, cluster::metadata::AbsenceClock> absences_;
  runtime::Qid scanned_to_{};
  std::uint64_t next_warning_ms_ = 0;
  bool disk_is_full_ = false;
  bool proposing_ = false;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
