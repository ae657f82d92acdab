#include "gm/fanout.h"

#include <algorithm>
#include <utility>

namespace ringtail::gm {
namespace {

// A relayed entry is late if its receiver has acknowledged nothing for so long, or if it is so old.
constexpr std::uint64_t kRelayPauseMs = 25;
constexpr std::uint64_t kRelayAgeMs = 150;
constexpr std::uint64_t kRelayTickMs = 10;
constexpr std::uint64_t kBypassMs = 1000;
// A member relays only if it is at most so much further from the master than the receiver is.
constexpr std::uint64_t kDetourMs = 5;
// An idle mirror is told after so long that it need not keep its last entries.
constexpr std::uint64_t kNoticeMs = 200;

}  // namespace

void Fanout::view_changed() {
  std::vector<Target> next;
  next.reserve(view_.members.size() - 1);
  for (std::size_t at = 1; at < view_.members.size(); ++at) {
    const RingMember& member = view_.members[at];
    Target* const known = find_target(member.id);
    next.push_back(known != nullptr ? std::move(*known) : Target{Feed(member.id, ++sessions_)});
    next.back().in_sync = member.standing == Standing::kInSync;
  }
  targets_ = std::move(next);
}

Fanout::Target* Fanout::find_target(const MemberId& id) {
  const auto found = std::find_if(targets_.begin(), targets_.end(),
                                  [&id](const Target& one) { return one.feed.id() == id; });
  return found == targets_.end() ? nullptr : &*found;
}

const Feed* Fanout::find(const MemberId& id) const {
  for (const Target& one : targets_) {
    if (one.feed.id() == id) return &one.feed;
  }
  return nullptr;
}

void Fanout::connected(const MemberId& other) {
  if (Target* const target = find_target(other)) target->feed.restart(++sessions_);
}

bool Fanout::answered(const MemberId& from, const Report& report, std::uint64_t now_ms) {
  Target* const target = find_target(from);
  if (target == nullptr || !report.to_left) return false;
  Feed& feed = target->feed;
  if (const auto whether = feed.answered(report, log_, log_.last().number, now_ms)) {
    HandOn question = feed.question(*whether, now_ms);
    question.epoch = view_.epoch;
    owner_.send(from, std::move(question));
  }
  return report.session == feed.session();
}

// Nothing is kept for a joining member that has never answered.
Number Fanout::unneeded() const {
  Number up_to = stable_;
  for (const Target& one : targets_) {
    const Number passed = one.feed.passed();
    if (passed != 0 && passed + 1 >= log_.first_kept()) up_to = std::min(up_to, passed);
  }
  return up_to;
}

std::uint64_t Fanout::tick_ms() const {
  std::uint64_t wanted = 0;
  for (const Target& one : targets_) {
    if (one.feed.awaits_relayed()) return kRelayTickMs;
    if (one.feed.is_met() && one.feed.told_stable() < std::min(stable_, one.feed.has())) {
      wanted = kNoticeMs;
    }
  }
  return wanted;
}

void Fanout::send(Number committed, const std::vector<MemberId>& may_be_in_sync,
                  std::uint64_t now_ms) {
  committed_ = stable_ = committed;
  for (std::size_t at = 0; at < targets_.size(); ++at) {
    const Target& one = targets_[at];
    // The log is of no use to a member that has a gap: it is about to be demoted.
    if (one.in_sync && !has_gap(one.feed)) stable_ = std::min(stable_, one.feed.has());
    bypass_if_late(at, now_ms);
  }
  for (std::size_t at = 0; at < targets_.size(); ++at) {
    Target& target = targets_[at];
    const bool pinned = std::find(may_be_in_sync.begin(), may_be_in_sync.end(), target.feed.id()) !=
                        may_be_in_sync.end();
    if (!prepare(target, !target.in_sync && !pinned, now_ms)) continue;
    const std::size_t followers = count_followers(at, now_ms);
    send_entries(at, followers, now_ms);
    for (std::size_t each = at; each <= at + followers; ++each) send_notice(targets_[each], now_ms);
    at += followers;
  }
}

// The round trips are measured again meanwhile, in case the member before it has become distant.
void Fanout::bypass_if_late(std::size_t at, std::uint64_t now_ms) {
  Feed& feed = targets_[at].feed;
  if (!feed.awaits_relayed()) return;
  if (now_ms < feed.progress_ms() + kRelayPauseMs && now_ms < feed.oldest_sent_ms() + kRelayAgeMs) {
    return;
  }
  feed.rewind();
  feed.forget_round_trip();
  if (at > 0) targets_[at - 1].feed.forget_round_trip();
  targets_[at].direct_until_ms = now_ms + kBypassMs;
}

// False: the member cannot be sent entries now.
bool Fanout::prepare(Target& target, bool may_restart, std::uint64_t now_ms) {
  Feed& feed = target.feed;
  if (feed.is_unasked()) {
    HandOn question = feed.question(log_.last(), now_ms);
    question.epoch = view_.epoch;
    owner_.send(feed.id(), std::move(question));
  }
  if (!feed.is_met()) return false;
  const bool gap = has_gap(feed);
  if (!may_restart) return !gap;
  // A member that does not answer is told of one restart only.
  if (gap && feed.has() < feed.passed()) return false;
  // GM8. One that fetches its older messages needs no entry that is committed.
  if (gap || (feed.next() == 1 && !feed.complete())) feed.begin_behind(committed_);
  return true;
}

// How many of the following members get this one's next frames along the ring.
std::size_t Fanout::count_followers(std::size_t at, std::uint64_t now_ms) const {
  const Feed& first = targets_[at].feed;
  if (first.has() < first.passed()) return 0;
  std::size_t last = at;
  for (; last + 1 < targets_.size(); ++last) {
    const Target& next = targets_[last + 1];
    const Feed& before = targets_[last].feed;
    const bool aligned = next.feed.is_met() && next.feed.next() == first.next() &&
                         next.feed.has() == next.feed.passed() && next.feed.has() > 0;
    const bool relays = now_ms >= next.direct_until_ms && before.has() >= next.feed.has() &&
                        before.round_trip_ms() <= next.feed.round_trip_ms() + kDetourMs &&
                        next.feed.unacknowledged_bytes() < 2 * options_.window_bytes;
    if (!aligned || !relays || !(next.feed.awaits_relayed() || is_bulk(first))) break;
  }
  return last - at;
}

bool Fanout::is_bulk(const Feed& feed) const {
  std::size_t bytes = 0;
  for (Number at = feed.next(); at <= log_.last().number && bytes < options_.relay_bytes; ++at) {
    bytes += log_.find(at)->size();
  }
  return bytes >= options_.relay_bytes;
}

void Fanout::send_entries(std::size_t at, std::size_t followers, std::uint64_t now_ms) {
  Feed& feed = targets_[at].feed;
  for (;;) {
    HandOn frame = feed.next_frame(log_, log_.last().number, options_.window_bytes);
    if (frame.entries.empty() && !frame.begins_here) return;
    // GM8. The log of one that joins may be another master's.
    if (frame.previous.number == 0 && !targets_[at].in_sync) frame.begins_here = true;
    stamp(frame);
    feed.sent(frame, false, now_ms);
    for (std::size_t each = at + 1; each <= at + followers; ++each) {
      frame.route.push_back(targets_[each].feed.id());
      targets_[each].feed.sent(frame, true, now_ms);
    }
    owner_.send(feed.id(), std::move(frame));
  }
}

// A joining member applies only committed entries, so it is told of a commit at once.
void Fanout::send_notice(Target& target, std::uint64_t now_ms) {
  Feed& feed = target.feed;
  const Number has = feed.has();
  const bool awaits_commit = !target.in_sync && feed.told_committed() < std::min(committed_, has);
  const bool keeps_entries =
      feed.told_stable() < std::min(stable_, has) && now_ms >= feed.sent_ms() + kNoticeMs;
  if (!awaits_commit && !keeps_entries) return;
  HandOn notice;
  notice.session = feed.session();
  notice.previous = log_.position_at(has);
  stamp(notice);
  notice.committed = std::min(committed_, has);
  notice.unstable = notice.committed - std::min(stable_, has);
  feed.sent(notice, false, now_ms);
  owner_.send(feed.id(), std::move(notice));
}

void Fanout::stamp(HandOn& frame) const {
  frame.epoch = view_.epoch;
  frame.committed = committed_;
  frame.unstable = committed_ - stable_;
}

}  // namespace ringtail::gm
