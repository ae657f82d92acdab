// The master's part of DirectReplication: sends the log to all members, and proposes to admit a
// member, to demote one or to hand over (GM16 to GM18). Does no I/O.
#pragma once

#include <cstdint>
#include <vector>

#include "gm/fanout.h"
#include "gm/lag_watch.h"
#include "gm/origin.h"
#include "gm/proposer.h"
#include "gm/replication.h"
#include "gm/silence_clock.h"

namespace ringtail::gm {

// Lives for at most one epoch. Replication describes the calls.
class DirectMaster {
 public:
  DirectMaster(const MemberContext& member, Origin& origin);

  void view_changed(std::uint64_t now_ms);
  void connected(const MemberId& other) { fanout_.connected(other); }
  void receive(const MemberId& from, const Report& report, std::uint64_t now_ms);
  void commit(std::uint64_t now_ms);
  Number act(std::uint64_t now_ms);
  // Proposes a view without a mirror that has made no progress for MemberOptions::lag_ms.
  void relieve_stalled(std::uint64_t now_ms);
  std::uint64_t tick_ms() const;
  std::vector<MemberLag> lag(std::uint64_t now_ms) const;

 private:
  void note_activity(const MemberId& mirror, const Report& report, std::uint64_t now_ms);
  bool is_silent(const MemberId& mirror, std::uint64_t limit_ms, std::uint64_t now_ms) const;
  bool enough_stay_beside(const MemberId& member) const;
  void admit(const MemberId& member, std::uint64_t now_ms);
  void relieve(std::uint64_t now_ms);

  const MemberOptions& options_;
  const RingView& view_;
  const Log& log_;
  MemberOwner& owner_;
  Origin& origin_;
  Commit& commit_;
  Fanout fanout_;
  LagWatch lag_{view_, commit_, owner_};
  SilenceClock silence_;
  Proposer proposer_;
  std::size_t in_sync_ = 0;
  std::uint64_t congested_ms_ = 0;   // when the master's disk was last seen congested
  std::vector<MemberId> admitting_;  // proposed for the present revision
  std::uint64_t may_hand_over_ms_;   // the earliest handover because of a slow disk
};

}  // namespace ringtail::gm
