// GM18. Judges each node from what all rings of a shard observe. One ring cannot tell a stall from
// a slow disk, or a node that is busy with other rings from one that has failed. Does no I/O.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/runtime/ids.h"

namespace ringtail::gm {

// Shared by the masters of one shard, and outlives them.
class NodeJudge {
 public:
  // When a node last made progress for any ring; 0: never.
  struct Activity {
    std::uint64_t received_ms = 0;
    std::uint64_t wrote_ms = 0;
    std::uint64_t answered_ms = 0;  // a takeover
  };

  // An entry has waited `wait_ms` for the node. `late`: the ring's other members were much faster.
  void note_wait(runtime::NodeId node, std::uint64_t wait_ms, bool late, std::uint64_t now_ms);
  // The verdicts as of the last note_wait(). A node is late while its longest waits are, and slow
  // once that has lasted for seconds.
  bool is_late(runtime::NodeId node) const;
  bool is_slow(runtime::NodeId node) const;

  // The reference is valid until the next call.
  Activity& activity(runtime::NodeId node) { return record_of(node).activity; }

 private:
  // The longest waits of a short period.
  struct Period {
    std::uint64_t began_ms = 0;
    std::uint64_t late_ms = 0;
    std::uint64_t on_time_ms = 0;

    bool is_late() const { return 2 * late_ms > on_time_ms; }
  };
  struct Record {
    runtime::NodeId node;
    Activity activity = {};
    Period period = {};
    std::uint64_t score_ms = 0;  // rises in late periods and falls in the others
    bool slow = false;
  };

  Record& record_of(runtime::NodeId node);
  static void end_period(Record& record, std::uint64_t now_ms);

  std::vector<Record> records_;
};

}  // namespace ringtail::gm
