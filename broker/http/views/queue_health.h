// What is wrong with queues, for listings, health checks and metrics.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/views/cluster_nodes.h"

namespace ringtail::broker::http {

// Most serious first.
enum class QueueTrouble : std::uint8_t {
  kNeedsPromotion,  // down, and no replica is known to have every confirmed message
  kDown,            // until a node returns
  kDamaged,         // its only replica is
  kBelowMinimum,    // too few replicas are in sync for a confirm
  kSyncStalled,     // a replica's catch-up makes no progress
  kNoRoom,          // a replica cannot be placed for lack of disk space
  kUnderRepair,     // a damaged replica is being replaced
  kNone,
};
inline constexpr std::array<std::string_view, 8> kTroubleNames = {
    "needs_promotion", "down",    "damaged",      "below_minimum",
    "sync_stalled",    "no_room", "under_repair", "ok"};
inline std::string_view name_of(QueueTrouble trouble) {
  return kTroubleNames[static_cast<std::size_t>(trouble)];
}

// What the record shows; never kDamaged, kSyncStalled or kNoRoom.
QueueTrouble trouble_of(const cluster::metadata::QueueRecord& queue, const ClusterNodes& nodes);

struct TroubledQueue {
  Call::QueuePtr record;
  QueueTrouble trouble = QueueTrouble::kNone;
};
// Those of the whole cluster that the metadata shows, and those that only this node knows of. A
// stalled catch-up and a lack of room have entries of their own.
std::vector<TroubledQueue> troubled_queues(Call& call);

// Whether it has a master on a node that runs.
bool is_served(const cluster::metadata::QueueRecord& queue, const ClusterNodes& nodes);

// How many replicas the queue should have on `data_nodes`. Empty: it is not mirrored.
std::optional<std::uint64_t> replicas_wanted(
    const cluster::metadata::QueueRecord& queue,
    const std::vector<cluster::metadata::PlacementNode>& data_nodes);

struct QuorumMember {
  const ClusterNode* node = nullptr;  // borrowed from `nodes`
  bool online = false;
  bool in_sync = false;
};
// The nodes with a replica of a quorum queue, including those that are down.
std::vector<QuorumMember> quorum_members(const cluster::metadata::QueueRecord& queue,
                                         const ClusterNodes& nodes);

// How a failing health check names a queue.
Json queue_reference_json(const cluster::metadata::QueueRecord& queue);

// Node, state and position of each.
Json former_replicas_json(const cluster::metadata::QueueView& view, const ClusterNodes& nodes);

}  // namespace ringtail::broker::http
