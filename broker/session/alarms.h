// One shard's view of the memory and disk alarms of the whole cluster. Messages go to the nodes of
// their queues and mirrors, so an alarm on any node blocks the publishers of all nodes. The nodes
// inform each other through their first shards.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "broker/queue_client/peers.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/memory_gauge.h"
#include "broker/runtime/shard.h"
#include "broker/session/holds/hold_table.h"

namespace ringtail::broker {

struct MemoryAlarm : runtime::Letter {
  MemoryAlarm() : Letter(kMemoryAlarm) {}
  bool on = false;
  std::uint64_t limit = 0;
};
struct DiskAlarm : runtime::Letter {
  DiskAlarm() : Letter(kDiskAlarm) {}
  bool on = false;
  std::uint64_t limit = 0;  // disk_free_limit
};
struct PeerAlarm : runtime::Letter {
  explicit PeerAlarm(const Shortage& what = {}) : Letter(kPeerAlarm), shortage(what) {}
  Shortage shortage;
  std::vector<Hold> holds;  // all that the sending node has; the receiver sets Hold::node
};
struct NodeHolds : runtime::Letter {
  NodeHolds(runtime::NodeId of, std::vector<Hold> all)
      : Letter(kNodeHolds), node(of), holds(std::move(all)) {}
  runtime::NodeId node;
  std::vector<Hold> holds;
};
struct CheckMemory : runtime::Letter {
  CheckMemory() : Letter(kCheckMemory) {}
};

// Used on its shard's thread.
class Alarms {
 public:
  // `on_changed` runs when an alarm may have been raised or cleared, or a hold has begun or ended.
  Alarms(runtime::Shard& shard, std::uint16_t shards, Peers& peers, std::uint64_t memory_limit,
         std::function<void()> on_changed);

  // Whether publishers are to be blocked, and why, in RabbitMQ's words.
  bool any() const { return own_.any() || of_peers_.any(); }
  std::string_view reason() const;
  bool any_disk() const { return own_.disk || of_peers_.disk; }
  // Of this node.
  bool memory() const { return own_.memory; }
  bool disk() const { return own_.disk; }
  // The high watermark in force, in bytes.
  std::uint64_t memory_limit() const { return memory_limit_; }

  // The queues that any node holds. They do not count as an alarm.
  const HoldTable& holds() const { return holds_; }
  // On shard 0: replaces the holds of this node, on every shard of the cluster.
  void set_own_holds(std::vector<Hold> holds);

  // Call this before taking input. It raises the alarm on this shard at once, because a fast
  // publisher brings a lot between two checks of the memory monitor.
  void check_memory() {
    const auto limit = static_cast<std::int64_t>(memory_limit_);
    if (runtime::MemoryGauge::total() > limit && !own_.memory) raise_memory_alarm();
  }

  // Counts input that is published in spite of an alarm, because handling it frees something.
  // False: this shard's total since the alarm began would exceed `limit`.
  bool exempt(std::uint64_t bytes, std::uint64_t limit);

  // Other nodes are not told of this node's alarms. Call this before any is raised.
  void keep_local() { local_ = true; }

  void handle(const MemoryAlarm& letter);
  void handle(const DiskAlarm& letter);
  void handle(const PeerAlarm& letter);
  void handle(NodeHolds& letter);
  // Call this after Peers has the change.
  void peer_changed(runtime::NodeId node, bool up);

 private:
  void raise_memory_alarm();
  void changed();
  void announce(runtime::NodeId node);
  void announce_to_all();
  void share_peer_alarms();
  void share_holds(runtime::NodeId node, std::vector<Hold> holds);
  void post(runtime::NodeId node, std::uint16_t shard, runtime::LetterPtr letter);

  runtime::Shard& shard_;
  const std::uint16_t shards_;
  Peers& peers_;
  const std::function<void()> on_changed_;
  std::uint64_t memory_limit_;
  std::uint64_t exempt_bytes_ = 0;
  Shortage own_;
  Shortage of_peers_;   // of all other nodes together
  Shortage announced_;  // on shard 0: what the other nodes know of this one
  bool local_ = false;
  HoldTable holds_;
  // On shard 0, which has these before the table does.
  std::vector<Hold> own_holds_;
  std::set<runtime::NodeId> holding_nodes_;
};

}  // namespace ringtail::broker
