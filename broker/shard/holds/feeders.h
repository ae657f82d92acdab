// Finds the queues whose dead letters or delayed messages can reach a held queue. A held queue
// still takes those, so their sources must be held too.
#pragma once

#include <vector>

#include "broker/routing/route_table.h"
#include "broker/session/holds/hold_table.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

// Returns a hold for each queue that feeds one of `holds`, which are of one node, directly or
// through other queues. Where the routing keys of a queue's messages cannot be known, every binding
// counts as a match.
std::vector<Hold> find_feeders(const cluster::metadata::View& view, const RouteTable& routes,
                               const std::vector<Hold>& holds);

}  // namespace ringtail::broker
