// GM15. What the master of a direct view does before it starts its epoch: it learns where the logs
// of the in-sync members end, and fetches the longest. A member answers only in the new epoch, so
// the previous master can commit nothing more with it. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "gm/member.h"
#include "gm/proposer.h"
#include "gm/silence_clock.h"

namespace ringtail::gm {

// Lives until the epoch starts. The references outlive it.
class Takeover {
 public:
  Takeover(const MemberOptions& options, const RingView& view, const Log& log, MemberOwner& owner,
           Directory& directory, std::uint64_t now_ms)
      : options_(options),
        view_(view),
        log_(log),
        owner_(owner),
        proposer_(options.ring, view, directory),
        silence_(now_ms),
        began_ms_(now_ms),
        end_(log.last()),
        grew_ms_(now_ms) {}

  void answered(const MemberId& from, const LogEnd& end, std::uint64_t now_ms);
  void connected(const MemberId& other);
  // Asks, and proposes what it cannot do without. True: the epoch may start.
  bool advance(std::uint64_t now_ms);

 private:
  struct Peer {
    MemberId id;
    bool to_ask = true;
    bool has_answered = false;
    LogEnd end = {};
  };

  Peer& peer(const MemberId& id);
  bool has_stalled(const MemberId& awaited) const;
  bool is_silent(const MemberId& awaited, std::uint64_t since_ms, std::uint64_t limit_ms) const;
  void give_up_waiting(std::size_t answers, const MemberId& silent, std::uint64_t now_ms);

  const MemberOptions& options_;
  const RingView& view_;
  const Log& log_;
  MemberOwner& owner_;
  Proposer proposer_;
  SilenceClock silence_;
  const std::uint64_t began_ms_;
  Position end_;           // of the log,
  std::uint64_t grew_ms_;  // and when it last changed
  std::vector<Peer> peers_;
};

}  // namespace ringtail::gm
