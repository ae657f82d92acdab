// Adds to a plan the obstacles and the differences in behaviour that an operator must know about.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/api.h"
#include "tools/ctl/migrate/plan.h"
#include "tools/ctl/migrate/remote.h"
#include "tools/ctl/migrate/settings.h"
#include "tools/ctl/migrate/snapshot.h"

namespace ringtail::ctl::migrate {

// Of a row of the broker's listing of queues.
bool has_delivery_limit(const Json& queue, const BrokerSnapshot& broker);

void review_policy(const Json& definition, const std::string& subject, const Snapshot& snapshot,
                   Plan& plan);
void review_exchange(const std::string& type, const std::string& subject, Plan& plan);
// `queue` is a row of the source's listing. The second is only for a queue whose messages move.
void review_queue(const Json& queue, const std::string& subject, const Snapshot& snapshot,
                  Plan& plan);
void review_move(const Json& queue, const std::string& subject, const Snapshot& snapshot,
                 const Settings& settings, Plan& plan);

// These need the plan's queues. review_access() also adds the permissions that the destination's
// user needs in new virtual hosts.
void review_clusters(const Snapshot& snapshot, const Settings& settings, Plan& plan);
void review_behaviour(const Snapshot& snapshot, const Settings& settings, Plan& plan);
void review_access(const Snapshot& snapshot, const Settings& settings, Plan& plan);
void review_endpoints(const std::vector<AmqpEndpoint>& endpoints, Remote& remote,
                      const Snapshot& snapshot, const Settings& settings, Plan& plan);

}  // namespace ringtail::ctl::migrate
