// How far a queue's replicas are behind, which only the node of its master knows.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/replica_status.h"

namespace ringtail::broker::http {

// Adds what the metadata says to the master's measurements. Nodes that are no members are left out.
std::vector<ReplicaStatus> replica_statuses(const cluster::metadata::QueueRecord& queue,
                                            std::span<const queue::ReplicaLag> measured,
                                            const ClusterNodes& nodes);

// The queue's field `replica_lag`. Null if this node is not its master or has no measurements.
Json replica_lag_here(Call& call, const cluster::metadata::QueueRecord& queue);
// The same for every queue of a vhost (empty: of all), by the decimal form of its qid.
Json replica_lag_by_queue(Call& call, std::string_view vhost);

}  // namespace ringtail::broker::http
