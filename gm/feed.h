// A sender's cursor in the log of one other member: finds the last position that both have, and
// then cuts the rest into frames within a window. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/runtime/fifo.h"
#include "gm/frames.h"
#include "gm/log.h"

namespace ringtail::gm {

// In all calls, `matched` is how far `log` is known to be the master's (GM3).
class Feed {
 public:
  Feed(const MemberId& id, std::uint64_t session) : id_(id), session_(session) {}

  const MemberId& id() const { return id_; }
  std::uint64_t session() const { return session_; }

  // --- finding the common position ---
  // Frames may have been lost, so the receiver must be asked again.
  void restart(std::uint64_t session);
  bool is_unasked() const { return state_ == State::kUnasked; }
  bool is_met() const { return state_ == State::kMet; }
  HandOn question(const Position& whether, std::uint64_t now_ms);
  // Returns the position to ask about next, if the receiver's is not known yet.
  std::optional<Position> answered(const Report& report, const Log& log, Number matched,
                                   std::uint64_t now_ms);

  // --- sending ---
  Number next() const { return next_; }
  // The receiver needs an entry that is no longer kept.
  bool has_gap(const Log& log, Number matched) const {
    return next_ < log.first_kept() && next_ <= matched;
  }
  // GM8. The next frame tells the receiver to restart its log behind `base`.
  void begin_behind(Number base);
  // The next entries, if any, as far as `window_bytes` allows. sent() must follow if it is sent.
  HandOn next_frame(const Log& log, Number matched, std::size_t window_bytes) const;
  // `relayed`: another member passes the frame on to this one.
  void sent(const HandOn& frame, bool relayed, std::uint64_t now_ms);
  // Everything that is unacknowledged is to be sent again.
  void rewind();

  // --- what is known of the receiver ---
  Number has() const { return has_; }
  // It needs no entry up to here.
  Number passed() const { return std::max(has_, base_); }
  bool complete() const { return complete_; }
  Number told_committed() const { return told_committed_; }
  Number told_stable() const { return told_stable_; }
  std::uint64_t sent_ms() const { return sent_ms_; }
  std::size_t unacknowledged_bytes() const { return unacknowledged_bytes_; }
  bool awaits_relayed() const { return relayed_up_to_ > has_ && !sent_.empty(); }
  // If awaits_relayed(): when the oldest unacknowledged entry was sent, and the later of that and
  // the last acknowledgement.
  std::uint64_t oldest_sent_ms() const { return sent_.front().at_ms; }
  std::uint64_t progress_ms() const { return std::max(oldest_sent_ms(), acknowledged_ms_); }
  // The shortest direct round trip since forget_round_trip(); the maximum if there was none.
  std::uint64_t round_trip_ms() const { return round_trip_ms_; }
  void forget_round_trip() { round_trip_ms_ = kUnknownMs; }

 private:
  static constexpr std::uint64_t kUnknownMs = UINT32_MAX;
  enum class State : std::uint8_t { kUnasked, kAsked, kMet };
  struct Sent {
    Number number = 0;
    std::size_t size = 0;
    std::uint64_t at_ms = 0;
  };

  void met(Number has, std::uint64_t now_ms);

  MemberId id_;
  std::uint64_t session_;
  State state_ = State::kUnasked;
  bool begins_ = false;  // the next frame does, behind base_
  bool complete_ = false;
  Number next_ = 1;
  Number has_ = 0;
  Number base_ = 0;
  Number relayed_up_to_ = 0;
  Number told_committed_ = 0;
  Number told_stable_ = 0;
  runtime::Fifo<Sent> sent_;  // and not yet acknowledged
  std::size_t unacknowledged_bytes_ = 0;
  std::uint64_t sent_ms_ = 0;  // the last frame or question
  std::uint64_t acknowledged_ms_ = 0;
  std::uint64_t round_trip_ms_ = kUnknownMs;
};

}  // namespace ringtail::gm
