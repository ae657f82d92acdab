// The part of a member that differs between the two ring protocols: how entries and reports travel,
// and how the master chooses the in-sync members. DirectReplication is the current protocol, and
// ChainReplication that of clusters below feature level 7.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "gm/member.h"

namespace ringtail::gm {

// What a Replication uses of its Member, which outlives it.
struct MemberContext {
  const MemberOptions& options;
  const RingView& view;
  const Log& log;
  const std::optional<Number>& matched;  // see Member::matched()
  const bool& complete;                  // see Member::complete()
  MemberOwner& owner;
  Directory& directory;
  std::uint64_t& sessions;  // the last session number that the member has used
};

// Owned by a Member, which replaces it when a view changes the epoch or the protocol. Each call is
// for a whole view, frame or turn.
class Replication {
 public:
  enum class Arrival : std::uint8_t {
    kInOrder,    // the member takes the frame now
    kPostponed,  // next_postponed() returns the frame later
    kDropped,    // the member must ask for all entries that it has not matched
  };

  virtual ~Replication() = default;

  // --- views and links ---
  // The member whose questions this mirror answers.
  virtual std::optional<MemberId> source() const = 0;
  // GM14. Whether the member applies uncommitted entries in this view.
  virtual bool applies_early() const = 0;
  // The member takes part in a new view.
  virtual void view_changed() {}
  // Frames to and from `other` may have been lost.
  virtual void connected(const MemberId& other) = 0;

  // --- receiving entries ---
  virtual bool accepts_from(const MemberId& sender) const = 0;
  // Called for each accepted frame, even if the member then drops it.
  virtual void relay(const HandOn& /*frame*/) {}
  // Moves from `frame` if it returns kPostponed.
  virtual Arrival order(HandOn& /*frame*/) { return Arrival::kInOrder; }
  // A postponed frame that now continues the log, if there is one.
  virtual std::optional<HandOn> next_postponed() { return std::nullopt; }
  // Whether the frame starts a log that shares no entry with the member's.
  virtual bool replaces_log(const HandOn& /*frame*/) const { return false; }
  // Whether the member must still send its pending request after a frame has continued its log.
  virtual bool keeps_request() const { return false; }
  virtual void log_cut(Number /*above*/) {}
  virtual void log_restarted() = 0;

  // --- reports and turns ---
  virtual void receive(const MemberId& from, const Report& report, std::uint64_t now_ms) = 0;
  // Sends a mirror's report to its source(), and to any other member that needs it.
  virtual void send_report(Report report, const LogEnd& end) = 0;
  // Passes entries on at the end of a turn. Returns how far the member may release its log, given
  // that no in-sync member needs the entries up to `stable`.
  virtual Number forward(Number /*committed*/, Number stable, std::uint64_t /*now_ms*/) {
    return stable;
  }

  // --- on the master ---
  // Called when the epoch starts and with each later view. Precedes commit(), act() and tick().
  virtual void lead(Origin& origin, std::uint64_t now_ms) = 0;
  // Notes which members lag, and advances the Origin.
  virtual void commit(std::uint64_t now_ms) = 0;
  // Proposes and sends, once the owner has applied the committed entries. Returns the number up to
  // which no in-sync member needs the log.
  virtual Number act(std::uint64_t now_ms) = 0;
  virtual void tick(std::uint64_t now_ms) = 0;
  // See Member.
  virtual std::uint64_t tick_ms() const { return 0; }
  virtual std::vector<MemberLag> lag(std::uint64_t /*now_ms*/) const { return {}; }
};

}  // namespace ringtail::gm
