// What a RabbitMQ release refuses or ignores in Ringtail's definitions.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/api.h"
#include "tools/ctl/migrate/snapshot.h"

namespace ringtail::ctl::migrate {

// Each removes what the destination does not support, and returns the names of what it removed.
// Nothing is removed if the destination is a Ringtail cluster.
std::vector<std::string> remove_unsupported_keys(Json& policy_definition, bool operator_policy,
                                                 const BrokerSnapshot& destination);
std::vector<std::string> remove_unsupported_arguments(Json& queue_arguments,
                                                      const BrokerSnapshot& destination);

}  // namespace ringtail::ctl::migrate
