// The files of a stream's replicas, on the simulated disks.
#pragma once

#include <string>

#include "tests/sim/product/scenario.h"
#include "tests/sim/product/stream_history.h"

namespace ringtail::sim::product {

// Empty if the stream has `replicas` replicas in sync, these hold the same valid records, no other
// node has any, and retention by size has removed what it should and no more.
std::string why_replicas_differ(Scenario& scenario, const std::string& stream,
                                std::uint32_t replicas, const Retention& retention);

// Damages one segment on one node. False: the stream does not have three replicas in sync now.
bool damage_stream_replica(Scenario& scenario, const std::string& stream);

}  // namespace ringtail::sim::product
