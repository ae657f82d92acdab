#include "queue/stream/stream_shard.h"

#include <algorithm>
#include <map>
#include <string>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/store/disk_retry.h"
#include "queue/stream/log/chunk_log.h"

namespace ringtail::queue::stream {

namespace {

// As for queues: a node that restarts more often than the interval is scrubbed too.
constexpr std::uint64_t kFirstStreamScrubMs = 600'000;
constexpr std::uint64_t kStreamScrubPauseMs = 5;
constexpr std::uint64_t kRevisitHeldMs = 1000;
// For all busy streams of a shard, and the bounds for one of them.
constexpr std::int64_t kShardReadBudget = std::int64_t{512} * 1024;
constexpr std::int64_t kReadBudgetMax = std::int64_t{256} * 1024;
constexpr std::int64_t kReadBudgetMin = std::int64_t{8} * 1024;

}  // namespace

StreamShard::StreamShard(const ReplicaServices& replicas, Removals& removals)
    : replicas_(replicas), removals_(removals), logs_(*replicas.stores) {
  logs_.stores.on_closing([this] {
    for (const auto& [id, log] : logs_.logs) log->close();
  });
  const std::uint64_t interval_ms = logs_.stores.options().scrub_interval_ms;
  if (interval_ms == 0) return;
  scrub_timer_ = logs_.env().timers().make([this] { scrub(); });
  scrub_timer_->start(std::min(interval_ms, kFirstStreamScrubMs));
}

StreamShard::~StreamShard() { logs_.stores.on_closing(nullptr); }

std::int64_t StreamShard::read_budget() const {
  return std::clamp(kShardReadBudget / std::max(busy_streams_, 1), kReadBudgetMin, kReadBudgetMax);
}

// A log reports the damage that its check finds.
void StreamShard::scrub() {
  store::StoreShard& stores = logs_.stores;
  if (stores.closing()) return;
  if (stores.starting()) return scrub_timer_->start(store::kDiskRetryMs);
  const auto is_fit = [](const auto& one) {
    return one.second->is_ready() && one.second->damage().ok();
  };
  std::uint64_t bytes = 0;
  if (const auto at = logs_.logs.find(scrubbed_log_); at != logs_.logs.end() && is_fit(*at)) {
    const std::uint64_t reached = at->second->checked();
    bytes = reached - std::min(reached, std::exchange(scrubbed_up_to_, reached));
    stores.count_scrubbed(bytes);
    if (at->second->check() == ChunkLog::Check::kBusy) {
      return scrub_timer_->start(kStreamScrubPauseMs +
                                 bytes * 1000 / stores.options().scrub_bytes_per_s);
    }
  }
  const auto next = std::find_if(logs_.logs.upper_bound(scrubbed_log_), logs_.logs.end(), is_fit);
  if (next == logs_.logs.end()) {
    scrubbed_log_ = 0;
    return scrub_timer_->start(stores.options().scrub_interval_ms);
  }
  scrubbed_log_ = next->first;
  scrubbed_up_to_ = next->second->first().position;
  next->second->begin_check(scrubbed_up_to_);
  scrub_timer_->start(kStreamScrubPauseMs + bytes * 1000 / stores.options().scrub_bytes_per_s);
}

void StreamShard::remove_unused() {
  const cluster::metadata::View& view = replicas_.view;
  runtime::Disk& disk = logs_.env().disk();
  const auto names = disk.list(logs_.stores.queues());
  if (!names.ok()) return;
  std::multimap<runtime::Qid, std::string> unused;
  for (const std::string& name : names.value()) {
    if (name.find('.') != std::string::npos) continue;
    const std::string path = logs_.stores.queues() + "/" + name;
    if (const auto owner = read_owner(disk, path); owner.ok())
      unused.emplace(owner.value().qid, path);
  }
  if (unused.empty()) return;
  const runtime::NodeId node = replicas_.shard.node();
  view.for_each_queue([&](const QueueRecordPtr& record) {
    const auto& placed = record->view;
    if (placed == nullptr) return;
    if (placed->member_on(node) == nullptr && placed->former_on(node) == nullptr) {
      if (!placed->vacant()) return;
      // Without a master, any replica's files may be all that is left.
      const auto [first, end] = unused.equal_range(record->qid);
      for (auto at = first; at != end; ++at) hold(*record, at->second);
    }
    unused.erase(record->qid);
  });
  for (const auto& [qid, path] : unused) {
    if (qid < view.next_qid()) {
      logs_.stores.remove_directory_now(path);
      continue;
    }
    // The metadata is older than the stream, as after force_boot.
    const std::string aside = logs_.aside_for({path, {qid, {}, {}}, {}});
    runtime::Status moved = disk.make_directory(logs_.stores.set_aside());
    if (moved.ok()) moved = disk.rename(path, aside);
    runtime::log(runtime::LogLevel::kWarning, "storage",
                 "directory {} is set aside as {}: the metadata does not know its stream{}", path,
                 aside, moved.ok() ? "" : "; that failed: " + moved.text());
  }
}

// Another shard may get a replica of the stream before this one hears of it. The changed owner
// lets the removal see that the directory was claimed.
void StreamShard::hold(const cluster::metadata::QueueRecord& stream, const std::string& path) {
  const runtime::Status marked = logs_.env().disk().replace(
      path + "/" + kOwnerFile, encode_owner({stream.qid, kNoOwnerShard}));
  if (!marked.ok()) {
    runtime::log(runtime::LogLevel::kWarning, "storage",
                 "directory {} has no replica, and is kept until the next start: {}", path,
                 marked.text());
    return;
  }
  held_.push_back({path, {stream.qid, stream.vhost, stream.name}, kNoOwnerShard});
  if (held_timer_ == nullptr) held_timer_ = logs_.env().timers().make([this] { revisit_held(); });
  held_timer_->start(kRevisitHeldMs);
}

void StreamShard::revisit_held() {
  if (logs_.stores.closing()) return;
  const runtime::NodeId node = replicas_.shard.node();
  std::erase_if(held_, [&](const Directory& directory) {
    const store::QueueIdentity& stream = directory.identity;
    const QueueRecordPtr record = replicas_.view.queue(stream.vhost, stream.name);
    const bool exists = record != nullptr && record->qid == stream.qid;
    if (exists && record->view->vacant()) return false;
    const bool is_used = exists && (record->view->member_on(node) != nullptr ||
                                    record->view->former_on(node) != nullptr);
    if (!is_used) logs_.erase(directory, true, exists && record->view->has_unacknowledged_loss());
    return true;
  });
  if (!held_.empty()) held_timer_->start(kRevisitHeldMs);
}

}  // namespace ringtail::queue::stream
