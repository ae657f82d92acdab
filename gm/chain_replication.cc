#include "gm/chain_replication.h"

#include <algorithm>
#include <utility>

#include "gm/origin.h"

namespace ringtail::gm {

// --- the left neighbour --------------------------------------------------------------------------

std::optional<MemberId> ChainReplication::source() const {
  return member_.view.left_of(member_.options.self);
}

// GM2
bool ChainReplication::accepts_from(const MemberId& sender) const { return source() == sender; }

void ChainReplication::send_report(Report report, const LogEnd& /*end*/) {
  const MemberId& master = member_.view.members.front().id;
  const MemberId left = source().value_or(master);
  if (left != master && report.matched) {
    Report progress = report;
    progress.to_left = false;
    progress.session = 0;
    member_.owner.send(master, progress);
  }
  member_.owner.send(left, report);
}

// --- the right neighbour -------------------------------------------------------------------------

// Starts a new session, in which the neighbour is first asked how far its log goes.
void ChainReplication::meet_right() {
  const auto right = member_.view.right_of(member_.options.self);
  right_ = right.has_value() ? std::make_unique<Feed>(*right, ++member_.sessions) : nullptr;
}

void ChainReplication::connected(const MemberId& other) {
  if (right_ != nullptr && right_->id() == other) meet_right();
}

void ChainReplication::log_cut(Number above) {
  if (right_ != nullptr && right_->next() > above + 1) meet_right();
}

void ChainReplication::receive(const MemberId& from, const Report& report, std::uint64_t now_ms) {
  // A member that has not matched its own log yet asks its neighbour later.
  if (report.to_left && right_ != nullptr && from == right_->id() && member_.matched.has_value()) {
    const auto next = right_->answered(report, member_.log, *member_.matched, now_ms);
    if (next.has_value()) ask_right(*next, now_ms);
  }
  if (origin_ != nullptr) origin_->receive(from, report, now_ms);
}

void ChainReplication::ask_right(const Position& whether, std::uint64_t now_ms) {
  HandOn question = right_->question(whether, now_ms);
  question.epoch = member_.view.epoch;
  member_.owner.send(right_->id(), std::move(question));
}

Number ChainReplication::forward(Number committed, Number stable, std::uint64_t now_ms) {
  if (right_ == nullptr) return stable;
  if (member_.matched.has_value()) hand_on(*member_.matched, committed, now_ms);
  return member_.view.in_sync(right_->id()) ? stable : std::min(stable, right_->has());
}

// GM3
void ChainReplication::hand_on(Number matched, Number committed, std::uint64_t now_ms) {
  const Log& log = member_.log;
  if (right_->is_unasked()) return ask_right(log.position_at(matched), now_ms);
  while (right_->is_met()) {
    if (right_->has_gap(log, matched)) right_->begin_behind(log.first_kept() - 1);
    HandOn frame = right_->next_frame(log, matched, member_.options.window_bytes);
    const bool news = frame.begins_here || committed != right_->told_committed();
    if (frame.entries.empty() && !news) return;
    // GM8. A joining member's log may start after a gap, or come from another master.
    if (frame.previous.number == 0 && !member_.view.in_sync(right_->id())) frame.begins_here = true;
    frame.epoch = member_.view.epoch;
    frame.committed = committed;
    right_->sent(frame, false, now_ms);
    member_.owner.send(right_->id(), std::move(frame));
  }
}

// --- the master ----------------------------------------------------------------------------------

// GM10. A member lags only if it lacks an entry that its left neighbour has.
void ChainReplication::commit(std::uint64_t now_ms) {
  Commit& progress = origin_->progress();
  Number handed_on = member_.log.last().number;
  for (const RingMember& one : member_.view.members) {
    progress.note_behind(one.id, handed_on, origin_->disk().stored, now_ms);
    handed_on = std::min(handed_on, progress.find(one.id)->matched);
  }
  origin_->advance(0);
}

Number ChainReplication::act(std::uint64_t /*now_ms*/) {
  admit_along_ring();
  return origin_->committed();
}

// GM9. The member counts from before the proposal, so that it has every committed entry whenever
// the proposal takes effect.
//
// A new master may not know how much its predecessor has committed, so it admits no member before
// an entry of its own epoch is committed. The member's disk must have what the master's has, which
// may have been confirmed.
void ChainReplication::admit_along_ring() {
  const Number committed = origin_->committed();
  if (!member_.view.led || committed < origin_->first()) return;
  Commit& progress = origin_->progress();
  for (const RingMember& one : member_.view.members) {
    if (one.standing != Standing::kJoining || progress.counts_too(one.id)) continue;
    const Commit::Progress* const known = progress.find(one.id);
    if (known == nullptr || !known->complete || known->matched < committed) continue;
    if (known->stored < origin_->disk().stored) continue;
    progress.count_too(one.id);
    propose(ViewChange::Kind::kAdmit, one.id);
  }
}

// Admissions are proposed again, because a proposal may be lost.
void ChainReplication::tick(std::uint64_t now_ms) {
  for (const MemberId& one : origin_->progress().counted_too()) {
    propose(ViewChange::Kind::kAdmit, one);
  }
  evict_laggard(now_ms);
}

// GM10
void ChainReplication::evict_laggard(std::uint64_t now_ms) {
  const std::size_t in_sync = member_.view.in_sync_count();
  for (std::size_t at = 1; at < in_sync; ++at) {
    const MemberId& mirror = member_.view.members[at].id;
    if (origin_->progress().find(mirror)->is_stalled(now_ms, member_.options.lag_ms)) {
      return propose(ViewChange::Kind::kEvict, mirror);
    }
  }
}

void ChainReplication::propose(ViewChange::Kind kind, const MemberId& whom) {
  const RingView& view = member_.view;
  member_.directory.propose({member_.options.ring, view.epoch, view.revision, kind, whom});
}

}  // namespace ringtail::gm
