// How far a ring's entries are committed, and how far they are kept: the origin's account of who
// has what. An entry is committed when every member that counts has it, and kept when every such
// member has it on its disk, as far as it needs one (GM6). Pure; on the origin's shard.
//
// Who counts: those in sync in the view, and those whose admission has been proposed and may have
// been agreed on by now (GM9). Source: PacificA (Lin et al. 2008), section 2.3.
#pragma once

#include <cstdint>
#include <vector>

#include "gm/ring_view.h"

namespace ringtail::gm {

class Commit {
 public:
  struct Progress {
    Number matched = 0;          // has all entries of the origin's log up to here
    Number stored = 0;           // and those that need it on its disk
    bool complete = false;       // it lacks nothing older either
    std::uint64_t moved_ms = 0;  // when it last had more than before, or owed nothing
    bool behind = false;

    bool is_stalled(std::uint64_t now_ms, std::uint64_t limit_ms) const {
      return behind && now_ms >= moved_ms + limit_ms;
    }
  };

  // `view`: the origin's, which outlives it.
  explicit Commit(const RingView& view) : view_(view) {}

  void view_changed(std::uint64_t now_ms);
  // Of a member's report in this epoch; one that is late says nothing new.
  // One of a member that is in no view yet waits for its view.
  void report(const MemberId& member, const Progress& progress, std::uint64_t now_ms);
  const Progress* find(const MemberId& member) const;
  // The member was making progress at that time, although it had nothing to report.
  void note_progress(const MemberId& member, std::uint64_t at_ms);

  // From here on nothing is committed without this one, until settle().
  void count_too(const MemberId& member);
  // Only before its admission is proposed.
  void count_no_more(const MemberId& member) { std::erase(too_, member); }
  bool counts_too(const MemberId& member) const;
  const std::vector<MemberId>& counted_too() const { return too_; }
  // The view has changed: what was proposed for the one before has happened or never will.
  void settle() { too_.clear(); }

  // How far all that count have all entries, but for `slack` of those in sync; and how far on their
  // disks.
  Number committed(std::uint32_t slack) const { return reached(&Progress::matched, slack); }
  Number kept(std::uint32_t slack) const { return reached(&Progress::stored, slack); }
  // Notes whether the member lacks entries up to `offered`, and starts its clock: idle time is not
  // lag. `stored`: what the master's disk has, so that disks which are all slow blame no member.
  void note_behind(const MemberId& member, Number offered, Number stored, std::uint64_t now_ms);

 private:
  struct Known {
    MemberId id;
    Progress progress;
  };

  // Made now if there was none.
  Progress& at(const MemberId& member);
  Number reached(Number Progress::*of, std::uint32_t slack) const;

  const RingView& view_;
  std::vector<Known> known_;  // of all members, and of some that are about to be
  std::vector<MemberId> too_;
  mutable std::vector<Number> positions_;  // for its memory
};

}  // namespace ringtail::gm
