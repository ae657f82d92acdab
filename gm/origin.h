// The master's part of a member, from the first entry of its epoch on: commits entries, and
// proposes who is to be in sync. In a direct view it also sends the log to all members. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "gm/commit.h"
#include "gm/fanout.h"
#include "gm/lag_watch.h"
#include "gm/member.h"
#include "gm/proposer.h"

namespace ringtail::gm {

// Lives for one epoch. The references outlive it.
class Origin {
 public:
  // The last entry of `log` starts the epoch. `committed`: as far as the member knows.
  Origin(const MemberOptions& options, const RingView& view, const Log& log, MemberOwner& owner,
         Directory& directory, std::uint64_t& sessions, Number committed);

  void view_changed(std::uint64_t now_ms);
  void connected(const MemberId& other) { fanout_.connected(other); }
  void receive(const MemberId& from, const Report& report, std::uint64_t now_ms);

  // The master's own disk.
  struct Disk {
    Number stored = 0;
    bool congested = false;  // so much waits for it that confirms must wait too
  };
  // Advances committed() and kept().
  void count(const Disk& disk, std::uint64_t now_ms);
  // After count(), when the owner has applied what is committed: proposes and sends.
  void act(std::uint64_t now_ms);
  void tick(std::uint64_t now_ms);
  std::uint64_t tick_ms() const;

  Number committed() const { return committed_; }
  Number kept() const { return kept_; }
  Number kept_by_all() const { return view_.led ? commit_.kept(0) : 0; }
  // Up to this number no member of a direct view needs the log.
  Number unneeded() const { return fanout_.unneeded(); }
  // As Member has them.
  std::optional<std::uint32_t> lower_slack() const;
  std::vector<MemberLag> lag(std::uint64_t now_ms) const;

 private:
  std::uint32_t slack() const { return view_.rule.usable_slack(in_sync_); }
  bool can_spare_member() const;
  void admit_along_ring();
  void admit(const MemberId& member, std::uint64_t now_ms);
  void relieve(std::uint64_t now_ms);
  void relieve_stalled(std::uint64_t now_ms);
  void propose_now(ViewChange::Kind kind, const MemberId& member);

  const MemberOptions& options_;
  const RingView& view_;
  const Log& log_;
  const MemberOwner& owner_;
  Directory& directory_;
  const Number first_;  // of the epoch
  Commit commit_{view_};
  Fanout fanout_;
  LagWatch lag_{view_, commit_};
  Proposer proposer_;
  std::size_t in_sync_ = 0;
  std::vector<MemberId> admitting_;  // proposed for the present revision of a direct view
  Disk disk_;
  Number committed_;
  Number kept_ = 0;
  std::uint64_t may_hand_over_ms_ = 0;  // for its slow disk; 0: not decided yet
};

}  // namespace ringtail::gm
