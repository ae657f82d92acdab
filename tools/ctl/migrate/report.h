// A migration's plan and its reconciliation, as text and as JSON. Neither holds a password.
#pragma once

#include <iosfwd>
#include <vector>

#include "tools/ctl/api.h"
#include "tools/ctl/migrate/plan.h"
#include "tools/ctl/migrate/reconciliation.h"
#include "tools/ctl/migrate/settings.h"
#include "tools/ctl/migrate/snapshot.h"

namespace ringtail::ctl::migrate {

void print_plan(const Snapshot& snapshot, const std::vector<AmqpEndpoint>& endpoints,
                const Plan& plan, std::ostream& out);
Json plan_json(const Plan& plan);

void print_reconciliation(const Reconciliation& result, std::ostream& out);
Json reconciliation_json(const Reconciliation& result);

}  // namespace ringtail::ctl::migrate
