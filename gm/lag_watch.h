// GM17. Measures how long each member takes to receive and to write an entry, and says which are
// late. A member is late only in comparison with the others, so that nothing moves when all are
// slow together. It reports to the shard's NodeJudge, and blames no member against that verdict
// (GM18). Pure; on the master.
#pragma once

#include <cstdint>
#include <vector>

#include "gm/commit.h"
#include "gm/member.h"

namespace ringtail::gm {

// Lives for one epoch. The references outlive it.
class LagWatch {
 public:
  LagWatch(const RingView& view, const Commit& commit, MemberOwner& owner)
      : view_(view), commit_(commit), owner_(owner), judge_(owner.judge()) {}

  void view_changed(std::uint64_t now_ms);
  // In every turn, with the master's last entry.
  void observe(Number last, std::uint64_t now_ms);
  // How soon observe() is due although nothing else happens; 0: never.
  std::uint64_t tick_ms() const { return tick_ms_; }

  // The mirror has kept faster replicas waiting for long enough.
  bool is_laggard(const MemberId& mirror) const;
  // The master's disk is lastingly slow and delays this ring: the mirror to hand over to, or null.
  const MemberId* faster_than_master() const;
  // A demoted member stays out for a time that doubles with each demotion. With `must_keep_up`, the
  // time starts again whenever it is late.
  bool holds_back(runtime::NodeId node, bool must_keep_up) const;
  void hold_back(runtime::NodeId node);
  // Without MemberLag::bytes.
  std::vector<MemberLag> describe(std::uint64_t now_ms) const;

 private:
  // Times one entry after another.
  struct Probe {
    Number target = 0;  // 0: the member has everything
    std::uint64_t appended_ms = 0;
    std::uint64_t opened_ms = 0;
    std::uint64_t took_ms = 0;  // by the last one that it reached

    std::uint64_t age_ms(std::uint64_t now_ms) const {
      return target == 0 ? 0 : now_ms - appended_ms;
    }
  };
  struct Watched {
    MemberId id;
    bool in_sync = false;
    bool measured = false;  // it is not fetching older data
    Probe received = {};
    Probe stored = {};
    std::uint64_t usual_ms = 0;  // of `stored`: rises at once and falls slowly
    std::uint64_t closed_ms = 0;
    std::uint64_t late_ms = 0;     // the time for which its recent probes were open and late
    bool late_by_network = false;  // the last late probe
  };
  struct Penalty {
    runtime::NodeId node;
    std::uint64_t hold_ms = 0;
    std::uint64_t demoted_ms = 0;
    std::uint64_t late_ms = 0;  // when it was last seen to be late
  };

  void skip_pause(std::uint64_t pause_ms);
  void close_probes(Watched& one, const Commit::Progress& progress);
  void open_probe(Probe& probe, Number reached) const;
  void report_wait(const Watched& one, bool late);
  bool is_overdue(const Watched& one) const;
  std::uint64_t pace_ms(const Watched& one) const;
  std::uint64_t limit_ms(const Watched& one) const;
  std::uint64_t late_ms(const Watched& one) const;
  bool is_network_bound(const Watched& one) const;

  const RingView& view_;
  const Commit& commit_;
  const MemberOwner& owner_;
  NodeJudge& judge_;
  std::vector<Watched> watched_;  // in ring order
  std::vector<Penalty> penalties_;
  Number last_ = 0;
  std::uint64_t appended_ms_ = 0;  // of last_
  std::uint64_t now_ms_ = 0;
  std::uint64_t tick_ms_ = 0;
};

}  // namespace ringtail::gm
