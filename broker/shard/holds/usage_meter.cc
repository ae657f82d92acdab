#include "broker/shard/holds/usage_meter.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "broker/shard/shard_letters.h"
#include "queue/registry/queue_registry.h"

namespace ringtail::broker {

UsageMeter::UsageMeter(runtime::Shard& shard, const HoldTable& holds)
    : shard_(shard), holds_(holds), timer_(shard.env().timers().make([this] { tick(); })) {}

void UsageMeter::schedule() {
  if (!std::exchange(scheduled_, true)) timer_->start(kUsageReportMs);
}

void UsageMeter::tick() {
  const bool holds_queues = !holds_.of_node(shard_.node()).empty();
  if (holds_queues) sweep();
  scheduled_ = false;
  std::vector<runtime::Qid> qids(changed_.begin(), changed_.end());
  changed_ = {};
  std::sort(qids.begin(), qids.end());
  auto report = std::make_unique<UsageReport>();
  for (const runtime::Qid qid : qids) {
    const queue::ReplicaUsage usage = queues_->usage_of(qid);
    const auto last = reported_.find(qid);
    if (last == reported_.end() ? usage.empty() : last->second == usage) continue;
    if (usage.empty()) {
      reported_.erase(last);
      report->replicas.emplace_back(qid, MeasuredReplica());
      continue;
    }
    reported_[qid] = usage;
    const cluster::metadata::QueueRecord& record = *queues_->record_of(qid);
    report->replicas.emplace_back(qid, MeasuredReplica{record.vhost, record.name, usage});
  }
  if (!report->replicas.empty()) post_to_shard(shard_, runtime::ShardId{0}, std::move(report));
  if (holds_queues) schedule();
}

// Measuring them again also means that no hold can rest on a stale figure.
void UsageMeter::sweep() {
  constexpr int kReplicasPerSweep = 256;
  std::set<std::string_view> short_of_disk;
  for (const Hold& hold : holds_.of_node(shard_.node())) {
    if (hold.cause != HoldCause::kMemory) short_of_disk.insert(hold.vhost);
  }
  auto at = reported_.upper_bound(swept_up_to_);
  for (int swept = 0; swept < kReplicasPerSweep && at != reported_.end(); ++swept, ++at) {
    swept_up_to_ = at->first;
    changed_.insert(at->first);
    const cluster::metadata::QueueRecord* const record = queues_->record_of(at->first);
    if (record != nullptr && short_of_disk.contains(record->vhost))
      queues_->release_disk(at->first);
  }
  if (at == reported_.end()) swept_up_to_ = {};
}

}  // namespace ringtail::broker
