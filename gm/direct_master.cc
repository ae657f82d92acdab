#include "gm/direct_master.h"

#include <algorithm>

#include "gm/node_judge.h"

namespace ringtail::gm {
namespace {

// A master that has just taken over does not hand over again for so long.
constexpr std::uint64_t kTenureMs = 10'000;
constexpr std::uint64_t kHandOverAgainMs = 3000;

}  // namespace

DirectMaster::DirectMaster(const MemberContext& member, Origin& origin)
    : options_(member.options),
      view_(member.view),
      log_(member.log),
      owner_(member.owner),
      origin_(origin),
      commit_(origin.progress()),
      fanout_(options_, view_, log_, member.owner, member.sessions),
      silence_(origin.started_ms()),
      proposer_(options_.ring, view_, member.directory),
      may_hand_over_ms_(origin.first() == 1 ? 0 : origin.started_ms() + kTenureMs) {}

void DirectMaster::view_changed(std::uint64_t now_ms) {
  in_sync_ = view_.in_sync_count();
  admitting_.clear();
  fanout_.view_changed();
  lag_.view_changed(now_ms);
}

void DirectMaster::receive(const MemberId& from, const Report& report, std::uint64_t now_ms) {
  if (!fanout_.answered(from, report, now_ms)) return;
  if (report.matched) note_activity(from, report, now_ms);
  origin_.receive(from, report, now_ms);
}

// An in-sync mirror reports an entry that needs no disk as received and stored at once.
void DirectMaster::note_activity(const MemberId& mirror, const Report& report,
                                 std::uint64_t now_ms) {
  const Commit::Progress& before = *commit_.find(mirror);
  NodeJudge::Activity& node = owner_.judge().activity(mirror.node);
  if (report.at.number > before.matched) node.received_ms = now_ms;
  const bool wrote = before.stored < before.matched && report.stored > before.stored;
  if (wrote && view_.in_sync(mirror) && owner_.uses_disk()) node.wrote_ms = now_ms;
}

void DirectMaster::commit(std::uint64_t now_ms) {
  const Number last = log_.last().number;
  for (const RingMember& one : view_.members) {
    commit_.note_behind(one.id, last, origin_.disk().stored, now_ms);
  }
  silence_.advance(now_ms);
  lag_.observe(last, now_ms);
  // GM12. Entries of earlier epochs commit only with one of this epoch.
  origin_.advance(origin_.first());
}

Number DirectMaster::act(std::uint64_t now_ms) {
  if (view_.led) {
    relieve(now_ms);
    for (std::size_t at = in_sync_; at < view_.members.size(); ++at) {
      admit(view_.members[at].id, now_ms);
    }
  }
  fanout_.send(origin_.committed(), admitting_, now_ms);
  return fanout_.unneeded();
}

std::uint64_t DirectMaster::tick_ms() const {
  const std::uint64_t to_send = fanout_.tick_ms();
  const std::uint64_t to_watch = lag_.tick_ms();
  return to_send == 0 || to_watch == 0 ? to_send + to_watch : std::min(to_send, to_watch);
}

// GM17. A replica on a node that is about to stop is no substitute for a late one.
bool DirectMaster::enough_stay_beside(const MemberId& member) const {
  std::size_t staying = 0;
  for (std::size_t at = 0; at < in_sync_; ++at) {
    const MemberId& other = view_.members[at].id;
    if (other != member && !owner_.is_leaving(other)) ++staying;
  }
  return staying >= std::max<std::size_t>(2, view_.rule.min_in_sync);
}

// GM9, GM16. An admission that raises the slack needs nothing of the member but a log without a
// gap. Otherwise the member is counted first, and proposed once it has caught up.
void DirectMaster::admit(const MemberId& member, std::uint64_t now_ms) {
  const Feed& feed = *fanout_.find(member);
  const Commit::Progress& progress = *commit_.find(member);
  if (std::find(admitting_.begin(), admitting_.end(), member) != admitting_.end()) {
    return proposer_.propose(ViewChange::Kind::kAdmit, member, now_ms);
  }
  const bool raises = view_.rule.wanted_slack(in_sync_ + 1) > view_.rule.slack;
  const bool optional = enough_stay_beside(member);
  if (optional && commit_.counts_too(member) && lag_.is_laggard(member)) {
    lag_.hold_back(member.node);
  }
  const bool follows = feed.is_met() && feed.complete() && progress.complete &&
                       progress.matched >= std::max(origin_.first(), feed.passed()) &&
                       !fanout_.has_gap(feed);
  const bool stalled = progress.is_stalled(now_ms, options_.lag_ms);
  if (origin_.kept() < origin_.first() || !follows || stalled ||
      (optional && lag_.holds_back(member.node, !raises))) {
    return commit_.count_no_more(member);
  }
  if (!raises) {
    commit_.count_too(member);
    if (progress.matched < origin_.committed() || progress.stored < origin_.kept()) return;
  }
  if (proposer_.is_waiting(now_ms)) return;
  admitting_.push_back(member);
  proposer_.propose(ViewChange::Kind::kAdmit, member, now_ms);
}

// GM17. A late member matters only if confirms wait for it.
void DirectMaster::relieve(std::uint64_t now_ms) {
  const bool waits_for_all = origin_.slack() == 0;
  for (std::size_t at = 1; at < in_sync_; ++at) {
    const MemberId& mirror = view_.members[at].id;
    if (fanout_.has_gap(*fanout_.find(mirror)) ||
        (waits_for_all && lag_.is_laggard(mirror) && enough_stay_beside(mirror))) {
      return proposer_.propose(ViewChange::Kind::kDemote, mirror, now_ms);
    }
  }
  if (now_ms < may_hand_over_ms_ || !(waits_for_all || origin_.disk().congested)) return;
  const MemberId* const faster = lag_.faster_than_master();
  if (faster == nullptr || proposer_.is_waiting(now_ms)) return;
  if (waits_for_all && !enough_stay_beside(options_.self)) return;
  may_hand_over_ms_ = now_ms + kHandOverAgainMs;  // the directory may refuse
  proposer_.propose(ViewChange::Kind::kHandOver, *faster, now_ms);
}

// GM18. A node that works for other rings is busy, but only writes show that its disk works.
// Congested mirrors take no entries, which a master that is congested too does not hold against
// them.
bool DirectMaster::is_silent(const MemberId& mirror, std::uint64_t limit_ms,
                             std::uint64_t now_ms) const {
  const Commit::Progress& progress = *commit_.find(mirror);
  if (!progress.is_stalled(now_ms, limit_ms)) return false;
  const NodeJudge::Activity& node = owner_.judge().activity(mirror.node);
  const bool owes_write = progress.stored < std::min(progress.matched, origin_.disk().stored);
  std::uint64_t excused_ms = node.wrote_ms;
  if (!owes_write)
    excused_ms = std::max({excused_ms, node.received_ms, node.answered_ms, congested_ms_});
  return silence_.has_expired(progress.moved_ms, excused_ms, limit_ms);
}

// GM17. If no mirror answers, the fault is more likely the master's, and they may still reach each
// other. The last one is tried, so that repeated handovers try every member.
void DirectMaster::relieve_stalled(std::uint64_t now_ms) {
  silence_.advance(now_ms);
  if (origin_.disk().congested) congested_ms_ = now_ms;
  const MemberId* stalled = nullptr;
  std::size_t unreached = 0;
  for (std::size_t at = 1; at < in_sync_; ++at) {
    const MemberId& mirror = view_.members[at].id;
    if (!is_silent(mirror, options_.lag_ms / 2, now_ms)) continue;
    if (commit_.find(mirror)->matched < log_.last().number) ++unreached;
    if (stalled == nullptr && is_silent(mirror, options_.lag_ms, now_ms)) stalled = &mirror;
  }
  if (stalled == nullptr) return;
  if (unreached >= 2 && unreached + 1 == in_sync_ && !proposer_.has_proposed()) {
    return proposer_.propose(ViewChange::Kind::kHandOver, view_.members[in_sync_ - 1].id, now_ms);
  }
  proposer_.propose(ViewChange::Kind::kDemote, *stalled, now_ms);
}

std::vector<MemberLag> DirectMaster::lag(std::uint64_t now_ms) const {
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
