#include "broker/shard/memory_monitor.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/config/config.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/memory_gauge.h"
#include "broker/runtime/os/allocator.h"
#include "broker/session/alarms.h"
#include "broker/session/services.h"
#include "broker/shard/broker_shard.h"
#include "broker/topology/definition_budget.h"
#include "queue/store/store_shard.h"

namespace ringtail::broker {

namespace {

// When nothing has moved for so many checks they come seldom: an idle node shall cost nothing. What
// comes all at once is seen by its shard: raised_by(), and MemoryGauge::take_highest() if it has
// gone again.
constexpr int kIdleChecks = 20;
constexpr std::uint64_t kIdleCheckMs = 500;
// Later ones find what the allocator had kept, and what is not counted and was freed since.
constexpr int kTrims = 4;

}  // namespace

MemoryMonitor::MemoryMonitor(BrokerShard& broker_shard, std::uint16_t shards,
                             std::function<std::uint64_t()> resident)
    : broker_shard_(broker_shard),
      shards_(shards),
      limit_(broker_shard.config().memory_high_watermark),
      fraction_(broker_shard.config().memory_high_watermark_fraction),
      timer_(broker_shard.shard().env().timers().make([this] {
        check();
        const bool idle = quiet_checks_ >= kIdleChecks && !alarm_;
        timer_->start(idle ? kIdleCheckMs : runtime::kMemoryCheckMs);
      })),
      resident_(std::move(resident)) {
  timer_->start(runtime::kMemoryCheckMs);
  broker_shard_.set_memory_monitor(this);
}

MemoryMonitor::~MemoryMonitor() { broker_shard_.set_memory_monitor(nullptr); }

void MemoryMonitor::raised_by(runtime::ShardId shard) {
  check();
  if (alarm_) return;  // told with all the others
  // It has fallen again meanwhile.
  auto letter = std::make_unique<MemoryAlarm>();
  letter->limit = limit_;
  runtime::Shard& here = broker_shard_.shard();
  here.post(broker_address(here.node(), here.id()), broker_address(here.node(), shard),
            std::move(letter));
}

void MemoryMonitor::set_limit(std::uint64_t limit, double fraction) {
  limit_ = limit;
  fraction_ = fraction;
  runtime::log(runtime::LogLevel::kInfo, "memory", "the high watermark is {} bytes now", limit);
  check();
  tell_shards(alarm_);
}

std::uint64_t MemoryMonitor::charge_overhead() {
  const std::int64_t total =
      runtime::MemoryGauge::total() - static_cast<std::int64_t>(overhead_.bytes());
  AllocatorOverhead::Usage usage{.counted = total > 0 ? static_cast<std::uint64_t>(total) : 0,
                                 .watermark = limit_};
  if (resident_ && AllocatorOverhead::matters(usage.counted, limit_)) {
    const std::uint64_t budgeted =
        broker_shard_.definitions().used() + broker_shard_.services().connection_budget.used();
    usage.resident = std::max(resident_(), budgeted) - budgeted;
  }
  overhead_.set(AllocatorOverhead::charge_for(usage));
  return usage.counted;
}

void MemoryMonitor::check() {
  const std::uint64_t overhead_before = overhead_.bytes();
  const std::uint64_t counted = charge_overhead();
  const std::uint64_t used = counted + overhead_.bytes();
  // The alarm ends a little below where it began, so that it does not flutter.
  const bool alarm = used > (alarm_ ? limit_ - limit_ / 20 : limit_);
  trim(counted, overhead_before);
  if (alarm == alarm_) return;
  alarm_ = alarm;
  if (alarm) {
    runtime::log(runtime::LogLevel::kWarning, "memory",
                 "high watermark: {} bytes used, {} allowed; publishers are blocked", used, limit_);
  } else {
    runtime::log(runtime::LogLevel::kInfo, "memory",
                 "{} bytes used, below the high watermark of {}; publishers resume", used, limit_);
  }
  tell_shards(alarm);
}

void MemoryMonitor::trim(std::uint64_t used, std::uint64_t overhead) {
  if (broker_shard_.stores().starting()) return;  // it reads still
  const std::int64_t taken =
      runtime::MemoryGauge::take_highest() - static_cast<std::int64_t>(overhead);
  const auto highest = static_cast<std::uint64_t>(std::max<std::int64_t>(taken, 0));
  peak_ = std::max({peak_, used, highest});
  // What came and went since the last look has moved, too, and may have gone just now.
  const bool quiet = used <= last_used_ + runtime::kTrimQuietBytes &&
                     last_used_ <= used + runtime::kTrimQuietBytes &&
                     highest < used + runtime::kTrimBytes;
  last_used_ = used;
  quiet_checks_ = quiet ? quiet_checks_ + 1 : 0;
  if (trimming_) {
    trim_next();
    return;
  }
  // Near the watermark, what the allocator keeps would come on top of it.
  if (resident_ && !quiet && peak_ > limit_ / 4 * 3 - std::min(overhead, limit_ / 2) &&
      peak_ >= used + runtime::kTrimBytes / 8) {
    trims_left_ = kTrims;
    return begin_trim();
  }
  // Much has gone, or most of what there was: the rest of a queue that is freed slowly, say.
  const bool much = peak_ >= used + runtime::kTrimBytes;
  const bool most = peak_ >= used + runtime::kTrimBytes / 8 && used < peak_ / 2;
  if (much || most) trims_left_ = kTrims;
  // Each waits twice as long as the one before.
  if (trims_left_ == 0 || quiet_checks_ < runtime::kTrimQuietChecks << (kTrims - trims_left_)) {
    return;
  }
  --trims_left_;
  begin_trim();
}

void MemoryMonitor::begin_trim() {
  quiet_checks_ = 0;
  peak_ = last_used_;
  trimming_ = true;
  next_to_trim_ = 0;
  runtime::set_release_at_once(true);
  trim_next();
}

// One shard a check, so that they do not stop all at once.
void MemoryMonitor::trim_next() {
  if (next_to_trim_ == shards_) {
    trimming_ = false;
    runtime::set_release_at_once(false);
    return;
  }
  runtime::Shard& here = broker_shard_.shard();
  here.post(broker_address(here.node(), here.id()),
            broker_address(here.node(), runtime::ShardId{next_to_trim_++}),
            std::make_unique<runtime::Letter>(kTrimMemory));
}

void MemoryMonitor::tell_shards(bool alarm) {
  post_to_all([this, alarm] {
    auto letter = std::make_unique<MemoryAlarm>();
    letter->on = alarm;
    letter->limit = limit_;
    return letter;
  });
}

template <typename MakeLetter>
void MemoryMonitor::post_to_all(MakeLetter make_letter) {
  runtime::Shard& here = broker_shard_.shard();
  for (std::uint16_t shard = 0; shard < shards_; ++shard) {
    here.post(broker_address(here.node(), here.id()),
              broker_address(here.node(), runtime::ShardId{shard}), make_letter());
  }
}

}  // namespace ringtail::broker
