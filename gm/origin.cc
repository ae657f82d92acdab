#include "gm/origin.h"

#include <algorithm>

namespace ringtail::gm {
namespace {

// A master that has just taken over does not hand over again for so long.
constexpr std::uint64_t kTenureMs = 10'000;
constexpr std::uint64_t kHandOverAgainMs = 3000;

}  // namespace

Origin::Origin(const MemberOptions& options, const RingView& view, const Log& log,
               MemberOwner& owner, Directory& directory, std::uint64_t& sessions, Number committed)
    : options_(options),
      view_(view),
      log_(log),
      owner_(owner),
      directory_(directory),
      first_(log.last().number),
      fanout_(options, view, log, owner, sessions),
      proposer_(options.ring, view, directory),
      committed_(committed) {}

void Origin::view_changed(std::uint64_t now_ms) {
  if (may_hand_over_ms_ == 0) may_hand_over_ms_ = first_ == 1 ? 1 : now_ms + kTenureMs;
  in_sync_ = view_.in_sync_count();
  admitting_.clear();
  commit_.settle();
  commit_.view_changed(now_ms);
  if (!view_.rule.direct) return;
  fanout_.view_changed();
  lag_.view_changed(now_ms);
}

void Origin::receive(const MemberId& from, const Report& report, std::uint64_t now_ms) {
  if (view_.rule.direct && !fanout_.answered(from, report, now_ms)) return;
  if (!report.matched) return;
  commit_.report(from, {report.at.number, report.stored, report.complete, now_ms}, now_ms);
}

// --- committing ----------------------------------------------------------------------------------

void Origin::count(const Disk& disk, std::uint64_t now_ms) {
  disk_ = disk;
  const Number last = log_.last().number;
  commit_.report(options_.self, {last, disk.stored, true, now_ms}, now_ms);
  commit_.note_behind(last, disk.stored, now_ms);
  if (view_.rule.direct) lag_.observe(last, now_ms);
  // GM11
  if (!view_.led) return;
  // GM12. Entries of earlier epochs commit only with one of this epoch.
  const Number committed = commit_.committed(slack());
  if (view_.rule.direct && committed < first_) return;
  committed_ = std::max(committed_, committed);
  const Number kept = commit_.kept(slack());
  kept_ = std::max(kept_, disk.congested ? std::min(kept, disk.stored) : kept);
}

// GM16. It has committed by the lower value since it saw this view.
std::optional<std::uint32_t> Origin::lower_slack() const {
  const std::uint32_t lower = slack();
  if (lower == view_.rule.slack || !view_.led || kept_ < first_) return std::nullopt;
  if (commit_.committed(lower) < committed_ || commit_.kept(lower) < kept_) return std::nullopt;
  return lower;
}

// --- who is in sync ------------------------------------------------------------------------------

void Origin::act(std::uint64_t now_ms) {
  if (!view_.rule.direct) return admit_along_ring();
  if (view_.led) {
    relieve(now_ms);
    for (std::size_t at = in_sync_; at < view_.members.size(); ++at) {
      admit(view_.members[at].id, now_ms);
    }
  }
  fanout_.send(committed_, admitting_, now_ms);
}

void Origin::tick(std::uint64_t now_ms) {
  // GM17. One entry can take longer than lag_ms on a slow link.
  for (const RingMember& one : view_.members) {
    if (commit_.find(one.id)->matched == log_.last().number) continue;
    commit_.note_progress(one.id, owner_.link_busy_ms(one.id));
  }
  if (view_.rule.direct) return relieve_stalled(now_ms);
  for (const MemberId& one : commit_.counted_too()) propose_now(ViewChange::Kind::kAdmit, one);
  // GM10
  const MemberId* laggard = commit_.laggard(now_ms, options_.lag_ms);
  if (laggard != nullptr && view_.in_sync(*laggard)) {
    propose_now(ViewChange::Kind::kEvict, *laggard);
  }
}

std::uint64_t Origin::tick_ms() const {
  const std::uint64_t to_send = fanout_.tick_ms();
  const std::uint64_t to_watch = lag_.tick_ms();
  return to_send == 0 || to_watch == 0 ? to_send + to_watch : std::min(to_send, to_watch);
}

void Origin::propose_now(ViewChange::Kind kind, const MemberId& member) {
  directory_.propose({options_.ring, view_.epoch, view_.revision, kind, member});
}

// GM9. The member counts from before the proposal, so that it has every committed entry whenever
// the proposal takes effect.
//
// A new master may not know how much its predecessor has committed, so it admits no member before
// an entry of its own epoch is committed. The member's disk must have what the master's has, which
// may have been confirmed.
void Origin::admit_along_ring() {
  if (!view_.led || committed_ < first_) return;
  for (const RingMember& member : view_.members) {
    if (member.standing != Standing::kJoining || commit_.counts_too(member.id)) continue;
    const Commit::Progress* progress = commit_.find(member.id);
    if (progress == nullptr || !progress->complete || progress->matched < committed_) continue;
    if (progress->stored < disk_.stored) continue;
    commit_.count_too(member.id);
    propose_now(ViewChange::Kind::kAdmit, member.id);
  }
}

bool Origin::can_spare_member() const {
  return in_sync_ > std::max<std::size_t>(2, view_.rule.min_in_sync);
}

// GM9, GM16. An admission that raises the slack needs nothing of the member but a log without a
// gap. Otherwise the member is counted first, and proposed once it has caught up.
void Origin::admit(const MemberId& member, std::uint64_t now_ms) {
  const Feed& feed = *fanout_.find(member);
  const Commit::Progress& progress = *commit_.find(member);
  if (std::find(admitting_.begin(), admitting_.end(), member) != admitting_.end()) {
    return proposer_.propose(ViewChange::Kind::kAdmit, member, now_ms);
  }
  const bool raises = view_.rule.wanted_slack(in_sync_ + 1) > view_.rule.slack;
  const bool optional = in_sync_ >= std::max<std::size_t>(2, view_.rule.min_in_sync);
  if (optional && commit_.counts_too(member) && lag_.is_laggard(member)) {
    lag_.hold_back(member.node);
  }
  const bool follows = feed.is_met() && feed.complete() && progress.complete &&
                       progress.matched >= std::max(first_, feed.passed()) &&
                       !fanout_.has_gap(feed);
  const bool stalled = progress.behind && now_ms >= progress.moved_ms + options_.lag_ms;
  if (kept_ < first_ || !follows || stalled ||
      (optional && lag_.holds_back(member.node, !raises))) {
    return commit_.count_no_more(member);
  }
  if (!raises) {
    commit_.count_too(member);
    if (progress.matched < committed_ || progress.stored < kept_) return;
  }
  if (proposer_.is_waiting(now_ms)) return;
  admitting_.push_back(member);
  proposer_.propose(ViewChange::Kind::kAdmit, member, now_ms);
}

// GM17. A late member matters only if confirms wait for it.
void Origin::relieve(std::uint64_t now_ms) {
  const bool waits_for_all = slack() == 0 && can_spare_member();
  for (std::size_t at = 1; at < in_sync_; ++at) {
    const MemberId& mirror = view_.members[at].id;
    if (fanout_.has_gap(*fanout_.find(mirror)) || (waits_for_all && lag_.is_laggard(mirror))) {
      return proposer_.propose(ViewChange::Kind::kDemote, mirror, now_ms);
    }
  }
  if (now_ms < may_hand_over_ms_ || !(waits_for_all || (slack() > 0 && disk_.congested))) return;
  const MemberId* const faster = lag_.faster_than_master();
  if (faster == nullptr || proposer_.is_waiting(now_ms)) return;
  may_hand_over_ms_ = now_ms + kHandOverAgainMs;  // the directory may refuse
  proposer_.propose(ViewChange::Kind::kHandOver, *faster, now_ms);
}

// GM17. If no mirror answers, the fault is more likely the master's, and they may still reach each
// other. The last one is tried, so that repeated handovers try every member.
void Origin::relieve_stalled(std::uint64_t now_ms) {
  const MemberId* stalled = nullptr;
  std::size_t unreached = 0;
  for (std::size_t at = 1; at < in_sync_; ++at) {
    const Commit::Progress& progress = *commit_.find(view_.members[at].id);
    if (progress.matched < log_.last().number &&
        now_ms >= progress.moved_ms + options_.lag_ms / 2) {
      ++unreached;
    }
    if (stalled == nullptr && progress.behind && now_ms >= progress.moved_ms + options_.lag_ms) {
      stalled = &view_.members[at].id;
    }
  }
  if (stalled == nullptr) return;
  if (unreached >= 2 && unreached + 1 == in_sync_ && !proposer_.has_proposed()) {
    return proposer_.propose(ViewChange::Kind::kHandOver, view_.members[in_sync_ - 1].id, now_ms);
  }
  proposer_.propose(ViewChange::Kind::kDemote, *stalled, now_ms);
}

std::vector<MemberLag> Origin::lag(std::uint64_t now_ms) const {
  std::vector<MemberLag> all = lag_.describe(now_ms);
  for (MemberLag& one : all) {
    const Feed* const feed = fanout_.find(one.id);
    if (feed == nullptr) continue;
    for (Number at = std::max(feed->passed() + 1, log_.first_kept()); at <= log_.last().number;
         ++at) {
      one.bytes += log_.find(at)->size();
    }
  }
  return all;
}

}  // namespace ringtail::gm
