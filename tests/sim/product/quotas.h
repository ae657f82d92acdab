// An operator who sets and changes a small max-disk-bytes, so that holds meet the faults.
#pragma once

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

void start_quotas(Scenario& scenario);
// Once the faults have ended: raises the limit above any usage, which must end every hold.
void raise_quota(Scenario& scenario, Ms limit);
// Once the queues are empty: they must fit a limit that their messages did not.
void check_small_quota(Scenario& scenario, Ms limit);

}  // namespace ringtail::sim::product
