// When a survivor of a lost leader stands for election. The survivors begin in the order of their
// ranks. A pre-vote changes nothing and is repeated soon. Once a new term has begun, the next
// attempt waits for several ballot writes, as long as this node has just measured them, so that
// slow disks do not split the vote. Pure: time comes in.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "cluster/raft/types.h"

namespace ringtail::cluster::raft {

class HurriedElection {
 public:
  HurriedElection(unsigned rank, unsigned stagger_ms, Term term, std::uint64_t now_ms)
      : rank_(rank),
        term_(term),
        lost_term_(term),
        looked_ms_(now_ms),
        due_ms_(now_ms + std::uint64_t{rank} * stagger_ms),
        retry_ms_(std::uint64_t{kRanks} * stagger_ms),
        ends_ms_(now_ms + kLimitMs) {}

  // From then on the election timeout applies.
  bool has_expired(std::uint64_t now_ms) const { return now_ms >= ends_ms_; }
  // To be asked every few milliseconds. True: stand now.
  bool is_due(Term term, bool ballot_is_kept, std::uint64_t now_ms) {
    const std::uint64_t passed_ms = now_ms - std::exchange(looked_ms_, now_ms);
    writing_ms_ = ballot_is_kept ? 0 : writing_ms_ + passed_ms;
    write_ms_ = std::max(write_ms_, writing_ms_);
    if (std::exchange(term_, term) != term || !ballot_is_kept) due_ms_ = now_ms + turn_ms();
    if (now_ms < due_ms_) return false;
    due_ms_ = now_ms + (term == lost_term_ ? std::exchange(retry_ms_, 2 * retry_ms_) : turn_ms());
    return true;
  }

 private:
  static constexpr unsigned kRanks = 7;
  static constexpr std::uint64_t kTurnMs = 125;
  static constexpr std::uint64_t kLimitMs = 2000;

  // The voters' ballots and the winner's first entry must be written in one.
  std::uint64_t turn_ms() const { return (2 + rank_) * std::max(kTurnMs, 2 * write_ms_); }

  std::uint64_t rank_;
  Term term_;
  Term lost_term_;
  std::uint64_t looked_ms_;
  std::uint64_t due_ms_;
  std::uint64_t retry_ms_;
  std::uint64_t ends_ms_;
  std::uint64_t writing_ms_ = 0;
  std::uint64_t write_ms_ = 0;  // the longest write of a ballot
};

}  // namespace ringtail::cluster::raft
