#include "gm/commit.h"

#include <algorithm>

namespace ringtail::gm {

void Commit::view_changed(std::uint64_t now_ms) {
  std::erase_if(known_, [this](const Known& one) {
    return one.id.joined <= view_.revision && view_.find(one.id) == nullptr;
  });
  known_.reserve(view_.members.size());
  for (const RingMember& member : view_.members) {
    if (find(member.id) == nullptr) known_.push_back({member.id, {.moved_ms = now_ms}});
  }
}

Commit::Progress& Commit::at(const MemberId& member) {
  for (Known& one : known_) {
    if (one.id == member) return one.progress;
  }
  return known_.emplace_back(Known{member, {}}).progress;
}

void Commit::report(const MemberId& member, const Progress& progress, std::uint64_t now_ms) {
  if (view_.find(member) == nullptr && member.joined <= view_.revision) return;
  Progress& known = at(member);
  if (progress.matched > known.matched || progress.stored > known.stored) known.moved_ms = now_ms;
  known.matched = std::max(known.matched, progress.matched);
  known.stored = std::max(known.stored, progress.stored);
  known.complete = progress.complete;
}

const Commit::Progress* Commit::find(const MemberId& member) const {
  for (const Known& one : known_) {
    if (one.id == member) return &one.progress;
  }
  return nullptr;
}

void Commit::note_progress(const MemberId& member, std::uint64_t at_ms) {
  Progress& known = at(member);
  known.moved_ms = std::max(known.moved_ms, at_ms);
}

void Commit::count_too(const MemberId& member) {
  if (!counts_too(member)) too_.push_back(member);
}

bool Commit::counts_too(const MemberId& member) const {
  return std::find(too_.begin(), too_.end(), member) != too_.end();
}

// GM6, GM12. The highest number that at most `slack` in-sync members lack.
Number Commit::reached(Number Progress::*of, std::uint32_t slack) const {
  positions_.clear();
  for (const RingMember& member : view_.members) {
    if (member.standing == Standing::kInSync) positions_.push_back(find(member.id)->*of);
  }
  std::sort(positions_.begin(), positions_.end());
  Number reached = positions_[slack];
  for (const MemberId& member : too_) reached = std::min(reached, find(member)->*of);
  return reached;
}

// GM10. One that has what its left neighbour has handed on keeps nobody waiting, however little it
// has: the one before it does.
void Commit::note_behind(Number last, Number stored, std::uint64_t now_ms) {
  Number handed_on = last;
  for (const RingMember& member : view_.members) {
    Progress& progress = at(member.id);
    const bool behind = progress.matched < handed_on || progress.stored < stored;
    if (!progress.behind) progress.moved_ms = now_ms;
    progress.behind = behind;
    if (!view_.rule.direct) handed_on = std::min(handed_on, progress.matched);
  }
}

const MemberId* Commit::laggard(std::uint64_t now_ms, std::uint64_t lag_ms) const {
  for (std::size_t at = 1; at < view_.members.size(); ++at) {
    const RingMember& member = view_.members[at];
    const Progress& progress = *find(member.id);
    const bool silent = now_ms >= progress.moved_ms + lag_ms;
    if (silent && progress.behind && counts(member)) return &member.id;
  }
  return nullptr;
}

}  // namespace ringtail::gm
