#include "gm/lag_watch.h"

#include <algorithm>
#include <utility>

#include "gm/node_judge.h"

namespace ringtail::gm {
namespace {

// An entry is late if it takes so much longer than on the reference replica, and so many times as
// long.
constexpr std::uint64_t kLateByMs = 10;
constexpr std::uint64_t kLateFactor = 3;
// How long entries must have been late for a member to be shown as late, and to be demoted.
constexpr std::uint64_t kShownLateMs = 40;
constexpr std::uint64_t kLaggardMs = 120;
constexpr std::uint64_t kUnresponsiveMs = 1000;

constexpr std::uint64_t kWatchTickMs = 40;
constexpr std::uint64_t kStalledTickMs = 250;
// A longer time between two observations means that the master itself has stood still.
constexpr std::uint64_t kOwnPauseMs = 100;
constexpr std::uint64_t kShownAfterMs = 5000;

constexpr std::uint64_t kFirstHoldMs = 1000;
// A queue has one in-sync replica fewer meanwhile, also when the cause has ended.
constexpr std::uint64_t kLongestHoldMs = 5000;
constexpr std::uint64_t kForgivenAfterMs = 600'000;

}  // namespace

void LagWatch::view_changed(std::uint64_t now_ms) {
  if (now_ms_ == 0) now_ms_ = now_ms;
  std::vector<Watched> next;
  next.reserve(view_.members.size());
  for (const RingMember& member : view_.members) {
    const auto known = std::find_if(watched_.begin(), watched_.end(),
                                    [&member](const Watched& one) { return one.id == member.id; });
    Watched& one = next.emplace_back(known == watched_.end() ? Watched{member.id} : *known);
    const bool in_sync = member.standing == Standing::kInSync;
    if (std::exchange(one.in_sync, in_sync) && !in_sync) hold_back(member.id.node);
  }
  watched_ = std::move(next);
}

void LagWatch::observe(Number last, std::uint64_t now_ms) {
  if (tick_ms_ == kWatchTickMs && now_ms > now_ms_ + kOwnPauseMs) skip_pause(now_ms - now_ms_);
  now_ms_ = now_ms;
  if (std::exchange(last_, last) != last) appended_ms_ = now_ms;
  tick_ms_ = 0;
  if (watched_.size() < 2) return;
  for (Watched& one : watched_) {
    const Commit::Progress& progress = *commit_.find(one.id);
    one.measured = one.in_sync || progress.complete;
    if (!one.measured) {
      one = {one.id};
      continue;
    }
    close_probes(one, progress);
    open_probe(one.received, progress.matched);
    open_probe(one.stored, progress.stored);
    if (one.stored.target == 0 || tick_ms_ == kWatchTickMs) continue;
    tick_ms_ = one.stored.age_ms(now_ms) < 2 * kUnresponsiveMs ? kWatchTickMs : kStalledTickMs;
  }
  for (const Watched& one : watched_) {
    if (is_overdue(one)) report_wait(one, true);
  }
  for (Penalty& penalty : penalties_) {
    for (const Watched& one : watched_) {
      if (one.id.node != penalty.node) continue;
      const std::uint64_t late = late_ms(one);
      if (late > one.late_ms && late >= kShownLateMs) penalty.late_ms = now_ms;
    }
  }
}

// Reports that arrived during the pause may not have been read yet.
void LagWatch::skip_pause(std::uint64_t pause_ms) {
  appended_ms_ += pause_ms;
  for (Watched& one : watched_) {
    for (Probe* const probe : {&one.received, &one.stored}) {
      probe->appended_ms += pause_ms;
      probe->opened_ms += pause_ms;
    }
  }
}

void LagWatch::close_probes(Watched& one, const Commit::Progress& progress) {
  if (one.received.target != 0 && progress.matched >= one.received.target) {
    one.received = {.took_ms = one.received.age_ms(now_ms_)};
  }
  if (one.stored.target == 0 || progress.stored < one.stored.target) return;
  const std::uint64_t took_ms = one.stored.age_ms(now_ms_);
  const bool late = is_overdue(one);
  report_wait(one, late);
  if (late) {
    one.late_ms = std::min(one.late_ms + now_ms_ - one.stored.opened_ms, kUnresponsiveMs);
    one.late_by_network = is_network_bound(one);
  } else {
    one.late_ms /= 2;
  }
  one.stored = {.took_ms = took_ms};
  one.usual_ms = std::max(took_ms, (3 * one.usual_ms + took_ms) / 4);
  one.closed_ms = now_ms_;
}

void LagWatch::open_probe(Probe& probe, Number reached) const {
  if (probe.target == 0 && reached < last_) probe = {last_, appended_ms_, now_ms_, probe.took_ms};
}

// A master can be late only by its disk, so a ring that writes nothing must not speak for it.
void LagWatch::report_wait(const Watched& one, bool late) {
  if (&one == &watched_.front() && !owner_.uses_disk()) return;
  judge_.note_wait(one.id.node, one.stored.age_ms(now_ms_), late, now_ms_);
}

bool LagWatch::is_overdue(const Watched& one) const {
  const std::uint64_t age_ms = one.stored.age_ms(now_ms_);
  return age_ms > kLateByMs && age_ms > limit_ms(one);
}

std::uint64_t LagWatch::pace_ms(const Watched& one) const {
  return std::max(one.usual_ms, one.stored.age_ms(now_ms_));
}

// A mirror is compared with the fastest other one. The master writes an entry only when it is
// committed, and is compared with the slowest.
std::uint64_t LagWatch::limit_ms(const Watched& one) const {
  const bool is_master = &one == &watched_.front();
  std::uint64_t reference = pace_ms(watched_.front());
  bool found = false;
  for (std::size_t at = 1; at < watched_.size(); ++at) {
    const Watched& other = watched_[at];
    if (&other == &one || !other.in_sync) continue;
    const std::uint64_t pace = pace_ms(other);
    if (!std::exchange(found, true) || (pace > reference) == is_master) reference = pace;
  }
  return std::max(reference + kLateByMs, reference * kLateFactor);
}

std::uint64_t LagWatch::late_ms(const Watched& one) const {
  return one.late_ms + (is_overdue(one) ? now_ms_ - one.stored.opened_ms : 0);
}

bool LagWatch::is_network_bound(const Watched& one) const {
  const auto latest = [this](const Probe& probe) {
    return std::max(probe.took_ms, probe.age_ms(now_ms_));
  };
  return 2 * latest(one.received) >= latest(one.stored);
}

// Only while it is late with an entry: a member that has recovered from one stall is left alone.
bool LagWatch::is_laggard(const MemberId& mirror) const {
  for (const Watched& one : watched_) {
    if (one.id != mirror) continue;
    if (one.stored.target == 0) return false;
    const std::uint64_t late = late_ms(one);
    if (late < kLaggardMs || late == one.late_ms || !judge_.is_late(mirror.node)) return false;
    // Without it, confirms would still wait for the master's disk.
    return is_network_bound(one) || 2 * pace_ms(watched_.front()) <= pace_ms(one);
  }
  return false;
}

const MemberId* LagWatch::faster_than_master() const {
  const Watched& master = watched_.front();
  if (!is_overdue(master) || !judge_.is_slow(master.id.node)) return nullptr;
  const Watched* best = nullptr;
  for (std::size_t at = 1; at < watched_.size(); ++at) {
    const Watched& one = watched_[at];
    if (one.in_sync && (best == nullptr || pace_ms(one) < pace_ms(*best))) best = &one;
  }
  return best == nullptr ? nullptr : &best->id;
}

void LagWatch::hold_back(runtime::NodeId node) {
  std::erase_if(penalties_,
                [this](const Penalty& one) { return now_ms_ >= one.late_ms + kForgivenAfterMs; });
  for (Penalty& one : penalties_) {
    if (one.node != node) continue;
    one = {node, std::min(2 * one.hold_ms, kLongestHoldMs), now_ms_, now_ms_};
    return;
  }
  penalties_.push_back({node, kFirstHoldMs, now_ms_, now_ms_});
}

bool LagWatch::holds_back(runtime::NodeId node, bool must_keep_up) const {
  return std::any_of(penalties_.begin(), penalties_.end(), [&](const Penalty& one) {
    return one.node == node &&
           now_ms_ < (must_keep_up ? one.late_ms : one.demoted_ms) + one.hold_ms;
  });
}

std::vector<MemberLag> LagWatch::describe(std::uint64_t now_ms) const {
  std::vector<MemberLag> all;
  for (const Watched& one : watched_) {
    if (!one.measured) continue;
    const bool recent = one.stored.target != 0 || now_ms < one.closed_ms + kShownAfterMs;
    MemberLag& lag = all.emplace_back(MemberLag{one.id});
    if (!recent) continue;
    lag.delay_ms = std::max(one.stored.took_ms, one.stored.age_ms(now_ms));
    if (one.received.age_ms(now_ms) >= kUnresponsiveMs) {
      lag.cause = MemberLag::Cause::kUnresponsive;
    } else if (const std::uint64_t late = late_ms(one); late >= kShownLateMs) {
      // Entries that are on time say nothing about the cause.
      const bool network = late > one.late_ms ? is_network_bound(one) : one.late_by_network;
      lag.cause = network ? MemberLag::Cause::kNetwork : MemberLag::Cause::kDisk;
    }
  }
  return all;
}

}  // namespace ringtail::gm
