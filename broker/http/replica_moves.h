// What the routes for rebalancing and decommissioning share.
#pragma once

#include <cstdint>

#include "broker/http/body.h"
#include "broker/http/call.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/message/json_table.h"
#include "cluster/metadata/placement/move_schedule.h"
#include "cluster/metadata/placement/placement_ledger.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker::http {

class Router;

inline constexpr const char* kMovesNeedFlag =
    "moving replicas needs the feature flag relocation: run enable_feature_flag all";

bool moves_are_enabled(Call& call);
cluster::metadata::MoveSchedule scheduled_moves(Call& call);
cluster::metadata::PlacementLedger placement_ledger(Call& call);

// The body's `concurrency`; 0 if it has none.
std::uint32_t read_concurrency(Body& body);

// Whether one of the queue's mirrors waits for sync_queue.
bool awaits_sync_request(const cluster::metadata::QueueRecord& queue);

// A running move: its queue, its nodes, and whether cancel_sync_queue has paused it.
Json move_json(Call& call, const cluster::metadata::ReplicaMove& move, const ClusterNodes& nodes);

void add_decommission_routes(Router& router);

}  // namespace ringtail::broker::http
