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

void Commit::note_behind(const MemberId& member, Number offered, Number stored,
                         std::uint64_t now_ms) {
  Progress& progress = at(member);
  if (!progress.behind) progress.moved_ms = now_ms;
  progress.behind = progress.matched < offered || progress.stored < stored;
}

}  // namespace ringtail::gm
