#include "broker/shard/placement_reporter.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/config/config.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/shard.h"
#include "broker/session/alarms.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/placement/room_text.h"
#include "cluster/metadata/service.h"
#include "queue/registry/queue_registry.h"

namespace ringtail::broker {

using cluster::metadata::PlacementLedger;

namespace {

constexpr std::uint64_t kPlacementTickMs = 1000;
constexpr std::uint64_t kNoRoomWarningMs = 60'000;
constexpr std::size_t kQueuesSizedPerTick = 1000;
// Smaller changes are not worth an entry in the metadata log.
constexpr std::uint64_t kReportedDriftMin = 1'000'000;
// Copies leave half of disk_free_limit free above the alarm, but at most this.
constexpr std::uint64_t kCopyMarginMax = 1'000'000'000;
// With less free space, the node may be unable to store its own report.
constexpr std::uint64_t kFullDiskBytes = 1'000'000;
// An allowance for a queued message's record header, routing key and properties.
constexpr std::uint64_t kStoredMessageOverhead = 128;

// 0 if the difference is within the ledger's precision.
std::uint64_t ledger_drift(std::uint64_t recorded, std::uint64_t actual) {
  const std::uint64_t difference = std::max(recorded, actual) - std::min(recorded, actual);
  return difference > recorded / PlacementLedger::kPrecision ? difference : 0;
}

// Transient messages count too, because a replica pages them to disk.
std::uint64_t replica_bytes(const queue::ServedQueue& served) {
  const queue::QueueStats stats = served.stats();
  if (served.record().type().is_log) return stats.message_bytes_persistent;
  const std::uint64_t messages =
      stats.messages_ready + stats.messages_unacknowledged + stats.messages_dlx;
  const std::uint64_t bodies =
      stats.message_bytes_ready + stats.message_bytes_unacknowledged + stats.message_bytes_dlx;
  return std::max(bodies, stats.message_bytes_persistent) +
         std::max(messages, stats.messages_persistent) * kStoredMessageOverhead;
}

std::vector<cluster::metadata::PlacementNode> data_nodes_in(const cluster::metadata::View& view) {
  std::vector<cluster::metadata::PlacementNode> nodes;
  view.for_each_node([&nodes](const auto& node) {
    if (!node->witness) nodes.push_back(placement_node(*node, 0, 0));
  });
  return nodes;
}

bool any_lacks_room(const PlacementLedger& ledger) {
  return std::ranges::any_of(ledger.queues(),
                             [](const auto& one) { return one.second.lacks_room; });
}

}  // namespace

PlacementReporter::PlacementReporter(BrokerShard& shard)
    : shard_(shard), timer_(shard.shard().env().timers().make([this] { tick(); })) {
  shard_.metadata().store().add_observer(*this);
}

void PlacementReporter::node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>&) {
  timer_->start(0);
}

void PlacementReporter::feature_level_changed(runtime::FeatureLevel) { timer_->start(0); }

void PlacementReporter::disk_measured(std::uint64_t free, std::uint64_t limit) {
  disk_is_full_ = free < kFullDiskBytes;
  std::uint64_t room = free - std::min(free, limit);
  room -= std::min({room, limit / 2, kCopyMarginMax});
  const bool urgent = !capacity_ || (room == 0) != (capacity_->room == 0);
  // A copy that has finished since the previous measurement may be missing from this one.
  const std::uint64_t copied = std::exchange(
      copied_at_last_measurement_, shard_.view().ledger().node(shard_.shard().node()).copied);
  capacity_ = {room, copied, shard_.config().cluster.replica_grace_period_s * 1000};
  if (urgent) timer_->start(0);
}

void PlacementReporter::tick() {
  const auto& view = shard_.view();
  if (view.feature_level() < runtime::kDeliverySafetyLevel || data_nodes_in(view).size() < 2)
    return;
  timer_->start(kPlacementTickMs);
  const auto own = view.node(shard_.shard().node());
  if (own == nullptr || !own->up || own->witness) return;
  Report report{own->id, own->life};
  if (capacity_) report.overdue = overdue_nodes();
  if (proposing_ || disk_is_full_ || !shard_.holds_lease()) return;
  const PlacementLedger::Node& known = view.ledger().node(own->id);
  if (capacity_is_due(own->life)) report.capacity = capacity_;
  // Before the node's first report, its queues may still be loading.
  if (known.reported_in == own->life) report.sizes = changed_sizes();
  if (is_deferred_by_alarm(report)) return;
  if (!report.capacity && report.sizes.empty() && report.overdue.empty()) return;
  proposing_ = true;
  shard_.propose(std::move(report), [this](const auto&) { proposing_ = false; });
}

// A node exits if it cannot store a log entry, so routine reports pause during a disk alarm. Nearly
// all do if a node in alarm has not reported its lack of room, because its disk may be full.
bool PlacementReporter::is_deferred_by_alarm(const Report& report) const {
  const PlacementLedger& ledger = shard_.view().ledger();
  const bool ran_out = report.capacity && report.capacity->room == 0;
  if (ran_out || ledger.node(report.node).reported_in != report.life) return false;
  bool alarm = false;
  for (const auto& [id, node] : ledger.nodes()) {
    if (!(id == report.node ? shard_.alarms().disk() : shard_.peers().shortage_of(id).disk))
      continue;
    if (node.capacity.room != 0) return true;
    alarm = true;
  }
  const bool grown = std::ranges::any_of(report.sizes, [&ledger](const Report::Size& size) {
    return size.bytes > ledger.queue(size.qid).bytes;
  });
  return alarm && !grown && report.overdue.empty() && !any_lacks_room(ledger);
}

bool PlacementReporter::capacity_is_due(cluster::metadata::Life life) const {
  if (!capacity_) return false;
  const PlacementLedger& ledger = shard_.view().ledger();
  const runtime::NodeId self = shard_.shard().node();
  const PlacementLedger::Node& known = ledger.node(self);
  if (known.reported_in != life || known.capacity.copied < capacity_->copied) return true;
  if ((known.capacity.room == 0) != (capacity_->room == 0)) return true;
  if (ledger_drift(known.capacity.room, capacity_->room) >= kReportedDriftMin) return true;
  // A small gain may be just what a waiting queue needs.
  return capacity_->room - std::min(capacity_->room, known.capacity.room) >= kReportedDriftMin &&
         any_lacks_room(ledger);
}

std::vector<PlacementReporter::Report::Absence> PlacementReporter::overdue_nodes() {
  const auto& view = shard_.view();
  const std::uint64_t now_ms = shard_.shard().env().clock().boot_ms();
  std::erase_if(absences_, [&view](const auto& one) { return view.node(one.first) == nullptr; });
  std::vector<Report::Absence> overdue;
  for (const auto& node : data_nodes_in(view)) {
    const std::uint64_t grace_ms = view.ledger().node(node.id).capacity.grace_ms;
    if (absences_[node.id].observe(node.up, now_ms, grace_ms) &&
        view.ledger().awaits(node.id, node.life)) {
      overdue.push_back({node.id, node.life});
    }
  }
  return overdue;
}

std::vector<PlacementReporter::Report::Size> PlacementReporter::changed_sizes() {
  std::vector<Report::Size> sizes;
  std::uint64_t total_drift = 0;
  bool awaited = false;
  scanned_to_ = shard_.queues().visit_some(
      scanned_to_, kQueuesSizedPerTick, [&](const queue::ServedQueue& served) {
        const auto& record = served.record();
        if (record.exclusive() || record.home != shard_.shard().node()) return;
        const PlacementLedger::Queue& known = shard_.view().ledger().queue(record.qid);
        if (known.lacks_room) warn_of_no_room(record);
        const std::uint64_t bytes = replica_bytes(served);
        const std::uint64_t drift = ledger_drift(known.bytes, bytes);
        if (drift == 0) return;
        sizes.push_back({record.qid, bytes});
        total_drift += drift;
        awaited = awaited || known.lacks_room;
      });
  if (total_drift < kReportedDriftMin && !awaited) sizes.clear();
  return sizes;
}

void PlacementReporter::warn_of_no_room(const cluster::metadata::QueueRecord& queue) {
  const std::uint64_t now_ms = shard_.shard().env().clock().boot_ms();
  if (now_ms < next_warning_ms_) return;
  next_warning_ms_ = now_ms + kNoRoomWarningMs;
  runtime::log(
      runtime::LogLevel::kWarning, "mirror",
      "queue '{}' in vhost '{}' waits for disk space: {}; check_queues lists all such queues",
      queue.name, queue.vhost,
      describe_room(shard_.view().ledger(), queue, data_nodes_in(shard_.view())));
}

}  // namespace ringtail::broker
