// What forgetting a node does to the queues. Pure functions of the metadata, shared by the store,
// which refuses a destructive ForgetNode, and by the HTTP API, which explains the refusal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "cluster/metadata/records.h"
#include "cluster/metadata/view.h"

namespace ringtail::cluster::metadata {

enum class RemovalEffect : std::uint8_t {
  kNone,            // the node has no replica, or another node has every confirmed message
  kDeleted,         // the queue is deleted with its messages
  kNeedsPromotion,  // only incomplete replicas remain; the queue is down until one is promoted
  // The same below runtime::kLossProtectionLevel if only unsynchronised mirrors remain: ForgetNode
  // promotes one, whatever the policy says.
  kPromotesUnsynchronised,
};

RemovalEffect removal_effect(const QueueRecord& queue, NodeId node, runtime::FeatureLevel level);

// Whether the queue is meant to survive the loss of a node, and would lose messages with this one.
bool loses_mirrored_messages(const QueueRecord& queue, NodeId node, runtime::FeatureLevel level);

// Whether the queue has a member on the node, or lives there.
bool holds_queue(NodeId node, const QueueRecord& queue);
// Whether decommissioning the node is not finished for this queue.
bool is_needed_by(NodeId node, const QueueRecord& queue);

struct NodeRemoval {
  struct Queue {
    std::shared_ptr<const QueueRecord> record;
    RemovalEffect effect = RemovalEffect::kNone;
    bool mirrored = false;  // loses_mirrored_messages()
  };
  std::vector<Queue> queues;  // those that lose messages, by age
  std::size_t unmoved = 0;    // queues that a decommission of the node has not finished with
  bool needs_force = false;   // one of `queues` is mirrored, and the cluster has other nodes
};

NodeRemoval assess_removal(const View& view, NodeId node);

}  // namespace ringtail::cluster::metadata
