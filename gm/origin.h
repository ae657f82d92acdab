// The master's record of its epoch: how far each member is, and so which entries are committed and
// kept. Both ring protocols use it, and it survives an upgrade from one to the other. Does no I/O.
#pragma once

#include <cstdint>
#include <optional>

#include "gm/commit.h"
#include "gm/member.h"

namespace ringtail::gm {

// Lives for one epoch. The references outlive it.
class Origin {
 public:
  // The master's own disk.
  struct Disk {
    Number stored = 0;
    bool congested = false;  // so much waits for it that confirms must wait too
  };

  // The last entry of `log` starts the epoch. `committed`: as far as the member knows.
  Origin(const MemberId& self, const RingView& view, const Log& log, Number committed,
         std::uint64_t now_ms)
      : self_(self),
        view_(view),
        log_(log),
        first_(log.last().number),
        started_ms_(now_ms),
        committed_(committed) {}

  void view_changed(std::uint64_t now_ms);
  void receive(const MemberId& from, const Report& report, std::uint64_t now_ms);
  void note_own_progress(const Disk& disk, std::uint64_t now_ms);
  // Counts bulk data that moves on a member's links as progress of that member.
  void note_busy_links(const MemberOwner& owner);
  // Advances committed() and kept(), provided that entry `at_least` is committed then.
  void advance(Number at_least);

  // The first entry of the epoch, and when the master appended it.
  Number first() const { return first_; }
  std::uint64_t started_ms() const { return started_ms_; }
  Commit& progress() { return commit_; }
  const Disk& disk() const { return disk_; }
  // The slack that the master commits by. It may be lower than the view's.
  std::uint32_t slack() const { return slack_; }
  // See Member.
  Number committed() const { return committed_; }
  Number kept() const { return kept_; }
  Number kept_by_all() const { return view_.led ? commit_.kept(0) : 0; }
  std::optional<std::uint32_t> lower_slack() const;

 private:
  const MemberId& self_;
  const RingView& view_;
  const Log& log_;
  const Number first_;
  const std::uint64_t started_ms_;
  Commit commit_{view_};
  std::uint32_t slack_ = 0;
  Disk disk_;
  Number committed_;
  Number kept_ = 0;
};

}  // namespace ringtail::gm
