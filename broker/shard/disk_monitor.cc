#include "broker/shard/disk_monitor.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/config/config.h"
#include "broker/runtime/log/log.h"
#include "broker/session/alarms.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/holds/hold_monitor.h"
#include "broker/shard/placement_reporter.h"
#include "broker/shard/shard_letters.h"
#include "queue/store/deleted/deleted_queues.h"
#include "queue/store/store_shard.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;

namespace {

// With this much for each shard, no journal is limited.
constexpr std::uint64_t kAmpleHeadroom = std::uint64_t{4} * 1024 * 1024 * 1024;
// On a disk that is this full, the journals need their files to keep writing.
constexpr std::uint64_t kNoRoomToShrinkBytes = 8 * 1024 * 1024;

}  // namespace

DiskMonitor::DiskMonitor(BrokerShard& broker_shard, std::uint16_t shards)
    : broker_shard_(broker_shard),
      shards_(shards),
      limit_(broker_shard.config().disk_free_limit),
      total_(broker_shard.shard().env().disk().total_bytes(broker_shard.config().data_dir)),
      headroom_(kAmpleHeadroom),
      timer_(broker_shard.shard().env().timers().make([this] { check(); })) {
  broker_shard_.set_disk_monitor(this);
  broker_shard_.stores().deleted_queues()->on_added([this] { check(); });
  checked(broker_shard_.shard().env().disk().free_bytes(broker_shard_.config().data_dir));
}

DiskMonitor::~DiskMonitor() {
  broker_shard_.stores().deleted_queues()->on_added(nullptr);
  broker_shard_.set_disk_monitor(nullptr);
}

void DiskMonitor::set_limit(std::uint64_t limit) {
  limit_ = limit;
  log(LogLevel::kInfo, "disk", "disk_free_limit is {} bytes now", limit);
  if (free_) judge(*free_);
  tell_shards();
  check();
}

void DiskMonitor::check() {
  if (!calls_.none()) return;
  const auto free = runtime::make_lane_state<runtime::Result<std::uint64_t>>(std::uint64_t{0});
  const auto total = runtime::make_lane_state<std::uint64_t>(std::uint64_t{0});
  const std::uint64_t freed = broker_shard_.stores().deleted_queues()->freed_bytes();
  calls_.run(
      broker_shard_.shard().env().disk(), {"free space", true}, alive_,
      [free, total, folder = broker_shard_.config().data_dir](runtime::Disk& disk) {
        *free = disk.free_bytes(folder);
        *total = disk.total_bytes(folder);
        return runtime::Status();
      },
      [this, free, total, freed](const runtime::Status&) {
        if (*total != 0) total_ = *total;
        freed_before_ = freed;
        checked(*free);
      });
}

void DiskMonitor::checked(const runtime::Result<std::uint64_t>& free) {
  if (free.ok()) {
    blind_ = false;
    free_ = free.value();
    judge(free.value());
    // The messages of deleted queues give way to replicas.
    const std::uint64_t kept = broker_shard_.stores().deleted_queues()->totals().disk_bytes;
    broker_shard_.placement().disk_measured(std::min(free.value(), UINT64_MAX - kept) + kept,
                                            limit_);
    timer_->start(next_check_ms(free.value()));
    return;
  }
  if (!blind_) {
    log(LogLevel::kWarning, "disk", "{}; the disk alarm stays {}", free.status().text(),
        alarm_ ? "on" : "off");
  }
  // A disk that was never measured raises no alarm, and must not hold up placement either.
  if (!free_) broker_shard_.placement().disk_measured(UINT64_MAX, 0);
  blind_ = true;
  timer_->start(runtime::kDiskCheckMs);
}

// Returns the free space including what is being removed.
std::uint64_t DiskMonitor::make_room(std::uint64_t free) {
  queue::store::DeletedQueues& deleted = *broker_shard_.stores().deleted_queues();
  const auto expected = [&] { return free + (deleted.released_bytes() - freed_before_); };
  const std::uint64_t wanted = std::max(queue::store::free_bytes_wanted(limit_),
                                        broker_shard_.hold_monitor()->free_bytes_wanted(limit_));
  if (expected() < wanted) deleted.make_room(wanted - expected());
  return expected();
}

void DiskMonitor::judge(std::uint64_t free) {
  const std::uint64_t expected = make_room(free);
  tell_headroom(free);
  broker_shard_.hold_monitor()->disk_measured(expected, total_, limit_);
  const bool alarm = expected < limit_;
  if (alarm == alarm_) return;
  alarm_ = alarm;
  if (alarm) {
    log(LogLevel::kWarning, "disk",
        "free space is low: {} bytes, the limit is {}; publishers are blocked", free, limit_);
  } else {
    log(LogLevel::kInfo, "disk", "free space: {} bytes, the limit is {}; publishers resume", free,
        limit_);
  }
  tell_shards();
}

void DiskMonitor::tell_shards() {
  runtime::Shard& here = broker_shard_.shard();
  for (std::uint16_t shard = 0; shard < shards_; ++shard) {
    auto letter = std::make_unique<DiskAlarm>();
    letter->on = alarm_;
    letter->limit = limit_;
    here.post(broker_address(here.node(), here.id()),
              broker_address(here.node(), runtime::ShardId{shard}), std::move(letter));
  }
}

void DiskMonitor::tell_headroom(std::uint64_t free) {
  if (free < kNoRoomToShrinkBytes) return;
  const std::uint64_t share = std::min((free - std::min(free, limit_)) / shards_, kAmpleHeadroom);
  const auto [less, more] = std::minmax(share, headroom_);
  if (more - less <= more / 8) return;
  headroom_ = share;
  post_to_shards<DiskHeadroom>(broker_shard_.shard(), shards_, share);
}

// In the time that a fast disk takes to reach the limit, or the point of holding queues. While the
// alarm is on, not more often than ever, so that it does not flutter.
std::uint64_t DiskMonitor::next_check_ms(std::uint64_t free) const {
  if (alarm_) return runtime::kDiskCheckMs;
  const std::uint64_t floor =
      std::max(limit_, broker_shard_.hold_monitor()->free_bytes_wanted(limit_));
  return std::clamp((free - std::min(free, floor)) / runtime::kDiskFillBytesPerMs,
                    runtime::kDiskCheckNearMs, runtime::kDiskCheckMs);
}

}  // namespace ringtail::broker
