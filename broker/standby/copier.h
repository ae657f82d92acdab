// Copies the queues and streams of one site to another, in rounds
// (docs/decisions/0097-standby.md).
//
// SB3: additions are applied as they arrive. A round ends when every queue has been read to its
// end once, and the standby has stored that.
// SB4: removals wait for the end of the next round that skips no message. Whatever was alive when
// that round began is then at the standby, so work that moves between queues cannot vanish.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/runtime/env.h"
#include "broker/runtime/lifeline.h"
#include "broker/standby/read_window.h"
#include "broker/standby/site.h"
#include "queue/common/feed.h"

namespace ringtail::broker::standby {

// A queue that has not answered for this long no longer holds up the others.
inline constexpr std::uint64_t kExemptAfterMs = 60'000;

struct RoundResult {
  bool is_clean = true;  // the removals from before the round have been applied
  bool is_quiet = true;  // no queue has changed, or has work in progress
  std::set<std::string> exempt = {};
};

// A copy that cannot be continued.
struct Divergence {
  std::string name;
  std::uint64_t target_qid = 0;
  bool at_source = false;  // otherwise the copy itself has lost messages
  std::string reason;
};

class Copier {
 public:
  struct Tick {
    // The link has carried all requests from before this time, so slowness is no excuse for them.
    std::uint64_t asked_ms = 0;
    bool may_exempt = true;
    bool is_final = false;  // the source is frozen
    bool may_fetch = true;  // the target has room
  };

  // `round_ended` never runs inside seal(). `advanced`: the target has stored new messages.
  Copier(runtime::Env& env, Site& source, Site& target, std::uint64_t generation,
         std::function<void(RoundResult)> round_ended, std::function<void()> advanced);

  bool is_idle() const { return phase_ == Phase::kIdle; }
  // Begins a round. The source's queues must be listed after this, and then passed to set_queues().
  void seal();
  void set_queues(const wire::Contents& source, const wire::Contents& target);
  // Reads every queue again.
  void tick(const Tick& now);

  std::size_t queues() const { return copies_.size(); }
  std::size_t queues_behind() const;
  // One queue that fails, and why; empty if none does.
  std::string trouble(std::uint64_t now_ms) const;
  std::vector<Divergence> divergences() const;
  // So many removals wait that listing the queues again takes less memory.
  bool is_over_budget() const;

 private:
  enum class Phase : std::uint8_t { kIdle, kSealed, kReading, kSweeping };
  struct Removals {
    queue::store::RangeSet numbers;
    std::optional<queue::wire::StreamNames> offsets;
    std::size_t ranges = 0;  // of those that came after the catch-up; an upper bound

    bool empty() const { return numbers.empty() && !offsets; }
    void take(Removals& newer);
  };
  struct Copy {
    std::string name;
    std::uint64_t source_qid = 0;
    std::uint64_t target_qid = 0;  // 0: the target has no copy yet
    bool is_blocked = false;       // another queue has its name at the target
    // --- the session ---
    std::uint64_t session = 0;  // 0: there is none
    std::uint64_t sequence = 0;
    std::uint64_t after = 0;
    std::uint64_t position = 0;
    std::uint64_t bytes = 0;  // to ask for
    bool is_current = false;
    // --- the call in progress ---
    bool is_queued = false;
    std::uint64_t call = 0;  // 0: there is none
    std::uint64_t called_ms = 0;
    std::uint64_t reserved = 0;
    // --- faults ---
    std::optional<std::uint64_t> stuck_since_ms;
    std::uint64_t retry_ms = 0;
    std::string failure;
    std::optional<Divergence> divergence;
    // --- the round ---
    bool is_needed = false;  // it must be read, or in kSweeping have `sealed` applied
    bool is_exempt = false;
    Removals pending;
    Removals sealed;
  };
  using Handler = std::function<void(Copy&, queue::wire::FeedResult&)>;

  void review(std::uint64_t lineage, Copy& copy);
  void enqueue(std::uint64_t lineage, Copy& copy);
  void pump();
  void start(std::uint64_t lineage, Copy& copy);
  void call(std::uint64_t lineage, Copy& copy, queue::wire::FeedCall request, Handler handle);
  void read(std::uint64_t lineage, Copy& copy);
  void take_read(std::uint64_t lineage, Copy& copy, queue::wire::FeedResult& result, bool counts);
  void sweep(std::uint64_t lineage, Copy& copy);
  void fail(Copy& copy, bool at_source, const queue::wire::FeedResult& result);
  void end_call(Copy& copy);
  void release(Copy& copy);
  void set_needed(Copy& copy, bool needed);
  void advance_round();

  runtime::Env& env_;
  Site& source_;
  Site& target_;
  const std::uint64_t generation_;
  const std::function<void(RoundResult)> round_ended_;
  const std::function<void()> advanced_;
  runtime::Lifeline lifeline_;
  std::map<std::uint64_t, Copy> copies_;  // by lineage
  std::deque<std::uint64_t> ready_;
  std::uint64_t last_call_ = 0;
  ReadWindow window_;
  Tick tick_;

  Phase phase_ = Phase::kIdle;
  std::uint64_t round_ = 0;  // counts the beginnings of kReading
  std::size_t needed_ = 0;
  RoundResult result_;
};

}  // namespace ringtail::broker::standby
