// The shovels of a migration: one for each queue, in this cluster.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/migrate/saved_state.h"
#include "tools/ctl/migrate/settings.h"

namespace ringtail::ctl::migrate {

inline constexpr char kShovelPrefix[] = "migrate-";

// Plain ASCII, and the same in every run.
std::string shovel_name(const std::string& queue);
// The remote broker's URIs for that virtual host. The name decides which comes first.
Json remote_uris(const Name& queue, const Settings& settings,
                 const std::vector<AmqpEndpoint>& endpoints);
Json shovel_definition(const Name& queue, const Settings& settings,
                       const std::vector<AmqpEndpoint>& endpoints);

runtime::Status put_shovel(Api& home, const Name& queue, const Json& definition);
// Succeeds if there is none.
runtime::Status delete_shovel(Api& home, const Name& queue);

// Under --to, a shovel publishes to a fanout exchange that is bound to its queue, because the
// default exchange would replace the routing key.
std::string entry_exchange_name(const std::string& queue);
runtime::Status put_entry_exchange(Api& destination, const Name& queue);
// Deletes those of the queues in the state.
runtime::Status delete_entry_exchanges(Api& destination, const SavedState& state);

// By queue, for the queues in the state: the stored definitions of their shovels, and the rows of
// /api/shovels. A shovel whose node is down has a definition but may have no row.
runtime::Result<std::map<Name, Json>> stored_shovels(Api& home, const SavedState& state);
runtime::Result<std::map<Name, Json>> shovel_rows(Api& home, const SavedState& state);

}  // namespace ringtail::ctl::migrate
