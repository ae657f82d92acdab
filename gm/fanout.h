// GM13. How the master of a direct view sends its log to all members. Small frames go straight to
// each. A large frame travels along the ring, so that the master sends it once; a member that does
// not get such a frame in time is sent it directly, and bypasses the ring for a while. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "gm/feed.h"
#include "gm/member.h"

namespace ringtail::gm {

// Lives for one epoch. The references outlive it.
class Fanout {
 public:
  // `sessions`: the member's count of them.
  Fanout(const MemberOptions& options, const RingView& view, const Log& log, MemberOwner& owner,
         std::uint64_t& sessions)
      : options_(options), view_(view), log_(log), owner_(owner), sessions_(sessions) {}

  void view_changed();
  void connected(const MemberId& other);
  // False: the report is not of the present session with a member, and must not count.
  bool answered(const MemberId& from, const Report& report, std::uint64_t now_ms);
  // GM8. `may_be_in_sync`: these joining members must not restart their logs either.
  void send(Number committed, const std::vector<MemberId>& may_be_in_sync, std::uint64_t now_ms);
  // How soon send() is due although nothing else happens; 0: never.
  std::uint64_t tick_ms() const;

  // Null: there is no such member.
  const Feed* find(const MemberId& id) const;
  // The member needs an entry that is no longer kept.
  bool has_gap(const Feed& feed) const {
    return feed.is_met() && feed.has_gap(log_, log_.last().number);
  }
  // Up to this number no member needs the log.
  Number unneeded() const;

 private:
  struct Target {
    Feed feed;
    bool in_sync = false;
    std::uint64_t direct_until_ms = 0;
  };

  Target* find_target(const MemberId& id);
  void bypass_if_late(std::size_t at, std::uint64_t now_ms);
  bool prepare(Target& target, bool may_restart, std::uint64_t now_ms);
  std::size_t count_followers(std::size_t at, std::uint64_t now_ms) const;
  bool is_bulk(const Feed& feed) const;
  void send_entries(std::size_t at, std::size_t followers, std::uint64_t now_ms);
  void send_notice(Target& target, std::uint64_t now_ms);
  void stamp(HandOn& frame) const;

  const MemberOptions& options_;
  const RingView& view_;
  const Log& log_;
  MemberOwner& owner_;
  std::uint64_t& sessions_;
  std::vector<Target> targets_;  // in ring order, without the master
  Number committed_ = 0;
  Number stable_ = 0;  // every in-sync member has the log up to here
};

}  // namespace ringtail::gm
