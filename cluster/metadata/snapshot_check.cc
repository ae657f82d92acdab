#include "cluster/metadata/snapshot_check.h"

#include <map>
#include <set>
#include <string>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

namespace {

// Half of the range of queue ids: no cluster gets there, and the store never runs out.
constexpr std::uint64_t kPlausibleQidLimit = 1ULL << 61;

using ShardCounts = std::map<NodeId, std::uint16_t>;

// Null: none.
const char* contradiction_in(const QueueRecord& queue, const ShardCounts& shards) {
  const auto exists = [&shards](NodeId node, ShardId shard) {
    const auto found = shards.find(node);
    return found != shards.end() && shard.value < found->second;
  };
  if (!exists(queue.home, queue.shard)) return "is on a node or shard that does not exist";
  if (queue.view == nullptr) return nullptr;
  if (queue.view->epoch == 0 || queue.view->revision == 0) return "has no epoch or no revision";
  std::set<NodeId> members;
  for (const QueueMember& member : queue.view->members) {
    if (!exists(member.node, member.shard)) return "has a replica on an unknown node or shard";
    if (!members.insert(member.node).second) return "has two replicas on one node";
  }
  for (const FormerReplica& former : queue.view->former) {
    if (!shards.contains(former.node)) return "has a former replica on an unknown node";
  }
  return nullptr;
}

}  // namespace

runtime::Status check_snapshot(const SavedState& state) {
  constexpr runtime::Code kCorrupt = runtime::Code::kCorrupt;
  if (state.next_qid >= kPlausibleQidLimit) {
    return {kCorrupt, "the next queue id, " + std::to_string(state.next_qid) + ", is out of range"};
  }
  ShardCounts shards;
  for (const SavedNode& saved : state.nodes) {
    const NodeRecord& node = *saved.record;
    if (node.life == 0 || node.shards == 0 || !shards.emplace(node.id, node.shards).second) {
      return {kCorrupt, "node " + node.name + " has no incarnation, no shards or no id of its own"};
    }
  }
  std::set<Qid> qids;
  for (const auto& queue : state.queues) {
    const bool own_id = queue->qid.value < state.next_qid && qids.insert(queue->qid).second;
    const char* fault = own_id ? contradiction_in(*queue, shards) : "has no id of its own";
    if (fault == nullptr) continue;
    return {kCorrupt, "queue '" + queue->name + "' in vhost '" + queue->vhost + "' " + fault};
  }
  return {};
}

}  // namespace ringtail::cluster::metadata
