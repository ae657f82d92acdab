// The queues whose publishers must wait, because the queues take too much of some node's disk or
// memory. Each node decides for its own replicas (broker/shard/holds/), and Alarms spreads the
// decisions to every shard of the cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/runtime/ids.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker {

// The numbers travel between nodes.
enum class HoldCause : std::uint8_t {
  kVhostLimit = 1,   // usage: the vhost's bytes on the node's disk; limit: its max-disk-bytes
  kDiskReserve = 2,  // usage: the node's free bytes; limit: disk_free_limit plus the reserve
  kMemory = 3,       // usage: the memory that the node cannot page out; limit: the budget for it
};
inline constexpr HoldCause kLastHoldCause = HoldCause::kMemory;

// "vhost_disk_limit", "disk_reserve" or "memory": for JSON, events and metric labels.
std::string_view name_of(HoldCause cause);

struct Hold {
  HoldCause cause = HoldCause::kVhostLimit;
  runtime::NodeId node = {};  // which is short of space
  std::string vhost = {};
  // Qid{} and an empty name: every queue of the vhost that has a replica on the node.
  runtime::Qid qid = {};
  std::string queue = {};
  // Not empty: the queue is held only because its dead letters or delayed messages go to this one.
  std::string feeds = {};
  // As HoldCause describes them. They are refreshed about once a second.
  std::uint64_t usage = 0;
  std::uint64_t limit = 0;

  bool covers_vhost() const { return qid == runtime::Qid{}; }
  bool operator==(const Hold&) const = default;
};

// Why publishers to `queue` wait. Names the queue, and fits an AMQP short string (255 bytes).
std::string hold_reason(const Hold& hold, const cluster::metadata::QueueRecord& queue);

// Whether the lists differ in their figures at most.
bool hold_same_queues(const std::vector<Hold>& a, const std::vector<Hold>& b);

// One per shard, owned by its Alarms.
class HoldTable {
 public:
  bool empty() const { return by_node_.empty(); }
  // Null: the queue is not held. The result is valid until the end of the current call from the
  // event loop.
  const Hold* find(const cluster::metadata::QueueRecord& queue) const;
  // Of all nodes, ordered by node. Several nodes may hold one queue.
  void for_each(const std::function<void(const Hold&)>& visit) const;
  const std::vector<Hold>& of_node(runtime::NodeId node) const;

  // Replaces the holds of `node`. False: at most their figures have changed.
  bool replace(runtime::NodeId node, std::vector<Hold> holds);

 private:
  std::map<runtime::NodeId, std::vector<Hold>> by_node_;  // without empty lists
  std::unordered_map<runtime::Qid, const Hold*> by_queue_;
  std::multimap<std::string_view, const Hold*> by_vhost_;
};

}  // namespace ringtail::broker
