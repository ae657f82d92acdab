// Proposes changes of a view without flooding the directory. Only one change of a revision can take
// effect, so the next proposal waits for a new view, or until the last one may have been lost.
#pragma once

#include <cstdint>

#include "gm/directory.h"

namespace ringtail::gm {

// The references outlive it.
class Proposer {
 public:
  Proposer(std::uint64_t ring, const RingView& view, Directory& directory)
      : ring_(ring), view_(view), directory_(directory) {}

  // For the present revision.
  bool has_proposed() const { return revision_ == view_.revision; }
  bool is_waiting(std::uint64_t now_ms) const { return has_proposed() && now_ms < again_ms_; }
  // Does nothing while is_waiting().
  void propose(ViewChange::Kind kind, const MemberId& member, std::uint64_t now_ms) {
    if (is_waiting(now_ms)) return;
    revision_ = view_.revision;
    again_ms_ = now_ms + kAgainMs;
    directory_.propose({ring_, view_.epoch, view_.revision, kind, member});
  }

 private:
  static constexpr std::uint64_t kAgainMs = 1000;

  std::uint64_t ring_;
  const RingView& view_;
  Directory& directory_;
  std::uint64_t revision_ = 0;
  std::uint64_t again_ms_ = 0;
};

}  // namespace ringtail::gm
