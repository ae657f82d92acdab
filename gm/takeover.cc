#include "gm/takeover.h"

#include <algorithm>
#include <utility>

#include "gm/node_judge.h"

namespace ringtail::gm {
namespace {

// A silent member may be the previous master. After so long it has seen the new view or lost its
// lease.
constexpr std::uint64_t kAnswerWaitMs = 2000;

}  // namespace

Takeover::Peer& Takeover::peer(const MemberId& id) {
  const auto found =
      std::find_if(peers_.begin(), peers_.end(), [&id](const Peer& one) { return one.id == id; });
  return found == peers_.end() ? peers_.emplace_back(Peer{id}) : *found;
}

// The entries that come with an answer precede it.
void Takeover::answered(const MemberId& from, const LogEnd& end, std::uint64_t now_ms) {
  if (!view_.in_sync(from)) return;
  if (!peer(from).has_answered) owner_.judge().activity(from.node).answered_ms = now_ms;
  peer(from) = {from, end.last > log_.last() && end.can_supply, true, end};
}

void Takeover::connected(const MemberId& other) { peer(other).to_ask = true; }

bool Takeover::has_stalled(const MemberId& awaited) const {
  return is_silent(awaited, std::max(grew_ms_, owner_.link_busy_ms(awaited)), options_.lag_ms);
}

// GM18. A failed node leaves thousands of takeovers, which the others answer one by one. Other
// traffic is no excuse: it also flows on a node that does not learn of the new view.
bool Takeover::is_silent(const MemberId& awaited, std::uint64_t since_ms,
                         std::uint64_t limit_ms) const {
  return silence_.has_expired(since_ms, owner_.judge().activity(awaited.node).answered_ms,
                              limit_ms);
}

bool Takeover::advance(std::uint64_t now_ms) {
  using Kind = ViewChange::Kind;
  silence_.advance(now_ms);
  if (std::exchange(end_, log_.last()) != log_.last()) grew_ms_ = now_ms;
  const MemberId* silent = nullptr;
  const Peer* longer = nullptr;
  for (std::size_t at = 1; at < view_.in_sync_count(); ++at) {
    const MemberId& id = view_.members[at].id;
    if (std::exchange(peer(id).to_ask, false)) {
      HandOn question;
      question.epoch = view_.epoch;
      question.previous = log_.last();
      question.collects = true;
      owner_.send(id, std::move(question));
    }
    if (!peer(id).has_answered) silent = &id;
  }
  std::size_t answers = 1;
  bool heard_origin = false;
  for (const Peer& one : peers_) {
    if (!one.has_answered) continue;
    if (one.end.last <= log_.last()) {
      ++answers;
      heard_origin = heard_origin || one.end.was_origin;
    } else if (view_.in_sync(one.id) && (longer == nullptr || one.end.last > longer->end.last)) {
      longer = &one;
    }
  }
  if (longer != nullptr) {
    const bool stuck = !longer->end.can_supply || has_stalled(longer->id);
    if (stuck) proposer_.propose(Kind::kStepDown, longer->id, now_ms);
    return false;
  }
  // Every in-sync log is a prefix of the previous master's.
  if (heard_origin) return true;
  if (silent != nullptr) {
    give_up_waiting(answers, *silent, now_ms);
    return false;
  }
  if (answers > view_.rule.slack) return true;
  proposer_.propose(Kind::kElect, options_.self, now_ms);
  return false;
}

// `silent` is the last such member in ring order, so that repeated handovers try every one.
void Takeover::give_up_waiting(std::size_t answers, const MemberId& silent, std::uint64_t now_ms) {
  using Kind = ViewChange::Kind;
  if (answers > view_.rule.slack) {
    // It may have applied entries that the new epoch will not have.
    if (is_silent(silent, began_ms_, kAnswerWaitMs))
      proposer_.propose(Kind::kDemote, silent, now_ms);
  } else if (std::all_of(peers_.begin(), peers_.end(), [&](const Peer& one) {
               return one.has_answered || !view_.in_sync(one.id) || has_stalled(one.id);
             })) {
    const bool others_may_succeed =
        view_.in_sync_count() - answers > view_.rule.slack && !proposer_.has_proposed();
    proposer_.propose(others_may_succeed ? Kind::kHandOver : Kind::kElect,
                      others_may_succeed ? silent : options_.self, now_ms);
  }
}

}  // namespace ringtail::gm
