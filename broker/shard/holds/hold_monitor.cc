#include "broker/shard/holds/hold_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "broker/routing/event_exchange.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/log/log.h"
#include "broker/shard/holds/feeders.h"

namespace ringtail::broker {

namespace {

// Reports of several shards are decided on together.
constexpr std::uint64_t kHoldDecisionDelayMs = 10;
// While there are holds, their figures and feeders are brought up to date this often.
constexpr std::uint64_t kHoldRefreshMs = 1000;
constexpr std::size_t kHoldLogLinesMax = 10;

std::string subject_of_hold(const Hold& hold) {
  if (hold.covers_vhost()) return fmt::format("every queue of vhost '{}' on this node", hold.vhost);
  return fmt::format("queue '{}' in vhost '{}'", hold.queue, hold.vhost);
}

std::string cause_of_hold(const Hold& hold) {
  switch (hold.cause) {
    case HoldCause::kVhostLimit:
      return fmt::format(
          "the vhost stores {} bytes on this node, and its largest queues are held from 90% of its "
          "max-disk-bytes of {}; consume or purge messages, or raise the limit",
          hold.usage, hold.limit);
    case HoldCause::kDiskReserve:
      return fmt::format(
          "the disk has {} bytes free, and disk_free_limit plus disk_free_reserve is {}; consume "
          "or purge messages, or add disk space",
          hold.usage, hold.limit);
    case HoldCause::kMemory:
      return fmt::format(
          "deduplication keys and other memory that cannot be paged out take {} bytes, and queues "
          "are held from 90% of {}; wait "
          "for keys to expire, lower x-cache-size, or raise the memory watermark",
          hold.usage, hold.limit);
  }
  return {};
}

// Consuming does not shrink a stream, so only retention can end its hold.
void warn_of_stream_retention(const Hold& hold, const cluster::metadata::View& view) {
  const auto queue = view.queue(hold.vhost, hold.queue);
  if (hold.cause != HoldCause::kVhostLimit || queue == nullptr || !queue->type().is_log) return;
  const auto options = cluster::metadata::options_in_force(*queue);
  if (options.max_length_bytes && *options.max_length_bytes < hold.limit / 10 * 9) return;
  runtime::log(runtime::LogLevel::kWarning, "holds",
               "stream '{}' in vhost '{}' may keep more than the vhost's max-disk-bytes of {} "
               "allows; set a lower max-length-bytes",
               hold.queue, hold.vhost, hold.limit);
}

amqp::FieldTable event_of_hold(const Hold& hold) {
  const auto number = [](std::uint64_t bytes) {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, INT64_MAX));
  };
  amqp::FieldTable headers;
  headers.set("vhost", hold.vhost).set("cause", name_of(hold.cause));
  if (!hold.covers_vhost()) headers.set("name", hold.queue);
  if (!hold.feeds.empty()) headers.set("feeds", hold.feeds);
  headers.set("usage", number(hold.usage)).set("limit", number(hold.limit));
  return headers;
}

}  // namespace

HoldMonitor::HoldMonitor(const SessionServices& services)
    : services_(services), timer_(services.shard.env().timers().make([this] { decide(); })) {
  limits_.node = services.shard.node();
}

void HoldMonitor::handle(UsageReport& report) {
  for (auto& [qid, replica] : report.replicas) {
    if (!replica.usage.empty()) {
      shards_[qid] = report.from.shard;
    } else if (const auto at = shards_.find(qid);
               at != shards_.end() && at->second == report.from.shard) {
      shards_.erase(at);
    } else {
      continue;
    }
    usage_.set(qid, std::move(replica));
  }
  decide_soon();
}

void HoldMonitor::disk_measured(std::uint64_t free, std::uint64_t total,
                                std::uint64_t disk_free_limit) {
  limits_.free_bytes = free;
  limits_.disk_free_limit = disk_free_limit;
  usage_.disk_reserve =
      services_.config.disk_free_reserve.value_or(std::min(total / 10, kDiskReserveMax));
  if (!decided_.empty() || free < free_bytes_wanted(disk_free_limit)) decide_soon();
}

void HoldMonitor::set_memory_budget(std::uint64_t bytes) {
  if (std::exchange(usage_.pinned_budget, bytes) != bytes && usage_.pinned_bytes > 0) decide_soon();
}

void HoldMonitor::access_changed() {
  limits_are_stale_ = true;
  decide_soon();
}

void HoldMonitor::decide_soon() {
  if (!std::exchange(deciding_soon_, true)) timer_->start(kHoldDecisionDelayMs);
}

void HoldMonitor::read_limits() {
  limits_.vhosts.clear();
  if (services_.config.cluster.witness) return;
  services_.view.for_each_vhost([this](const auto& vhost) {
    // A negative limit is stored as a number that is never reached.
    const std::uint64_t limit = vhost->limits.max_disk_bytes.value_or(UINT64_MAX);
    if (limit <= INT64_MAX) limits_.vhosts.emplace(vhost->name, limit);
  });
}

void HoldMonitor::decide() {
  deciding_soon_ = false;
  if (std::exchange(limits_are_stale_, false)) read_limits();
  std::vector<Hold> holds = decide_holds(usage_, limits_, decided_);
  const bool changed = !hold_same_queues(holds, decided_);
  decided_ = holds;
  if (!holds.empty()) timer_->start(kHoldRefreshMs);
  const std::uint64_t now_ms = services_.shard.env().clock().monotonic_ms();
  if (!changed && (holds.empty() || now_ms < told_at_ms_ + kHoldRefreshMs)) return;
  told_at_ms_ = now_ms;
  add_feeders(holds, changed);
  if (holds == told_) return;
  report(holds, told_, true);
  report(told_, holds, false);
  told_ = holds;
  services_.alarms.set_own_holds(std::move(holds));
}

void HoldMonitor::add_feeders(std::vector<Hold>& holds, bool holds_changed) {
  const std::uint64_t version = services_.view.version();
  if (std::exchange(feeders_version_, version) != version || holds_changed) {
    feeders_ = find_feeders(services_.view, services_.routes, holds);
  }
  // Holds with the same cause in the same vhost have the same figures.
  std::map<std::pair<HoldCause, std::string_view>, const Hold*> figures;
  for (const Hold& hold : holds) figures[{hold.cause, hold.vhost}] = &hold;
  for (Hold& feeder : feeders_) {
    const Hold& target = *figures.at({feeder.cause, feeder.vhost});
    feeder.usage = target.usage;
    feeder.limit = target.limit;
  }
  holds.insert(holds.end(), feeders_.begin(), feeders_.end());
}

// Reports those of `holds` that are not among `others`.
void HoldMonitor::report(const std::vector<Hold>& holds, const std::vector<Hold>& others,
                         bool began) {
  std::set<std::tuple<HoldCause, runtime::Qid, std::string_view>> known;
  for (const Hold& hold : others) known.emplace(hold.cause, hold.qid, hold.vhost);
  const auto level = began ? runtime::LogLevel::kWarning : runtime::LogLevel::kInfo;
  std::size_t count = 0;
  for (const Hold& hold : holds) {
    if (known.contains({hold.cause, hold.qid, hold.vhost})) continue;
    if (services_.events.enabled()) {
      services_.events.publish(began ? "queue.held" : "queue.released", event_of_hold(hold), {});
    }
    if (++count > kHoldLogLinesMax) continue;
    if (!began) {
      runtime::log(level, "holds", "the {} hold on {} has ended", name_of(hold.cause),
                   subject_of_hold(hold));
      continue;
    }
    runtime::log(level, "holds", "publishers to {} are held{}: {}", subject_of_hold(hold),
                 hold.feeds.empty() ? "" : fmt::format(", because it feeds '{}'", hold.feeds),
                 cause_of_hold(hold));
    warn_of_stream_retention(hold, services_.view);
  }
  if (count <= kHoldLogLinesMax) return;
  runtime::log(level, "holds", "{} more holds have {}", count - kHoldLogLinesMax,
               began ? "begun" : "ended");
}

}  // namespace ringtail::broker
