// What must come to an end once the faults are over. Each function reports to the ledger what has
// not ended within the limit.
#pragma once

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

// Every queue has a master and the replicas that it should have, all in sync, and none is moving.
void await_replicas(Scenario& scenario, Ms limit);
// No move or redrive of messages is running.
void await_message_moves(Scenario& scenario, Ms limit);
// Each request that a client has sent so far is answered, or its channel is closed.
void await_answers(Scenario& scenario, Ms limit);

}  // namespace ringtail::sim::product
