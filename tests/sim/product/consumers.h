// The ordinary consumers of classic and quorum queues.
#pragma once

#include "tests/sim/product/workload.h"

namespace ringtail::sim::product {

// Subscribes again and again, over a random protocol and node. It never returns.
void run_consumer(Scenario& scenario, Queue& queue);

}  // namespace ringtail::sim::product
