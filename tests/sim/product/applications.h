// Applications that have a queue to themselves: a backlog, a damaged queue, a publisher without
// confirms, a consumer that cannot handle one message, and a worker that alarms block.
#pragma once

#include "tests/sim/product/resources.h"
#include "tests/sim/product/workload.h"

namespace ringtail::sim::product {

// Adds a random subset of them.
void add_applications(Workload& workload, const Resources& resources);

}  // namespace ringtail::sim::product
