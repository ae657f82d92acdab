// The shovels of a migration: one for each queue, in the destination.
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

// Plain ASCII, and the same in every run.
std::string shovel_name(const std::string& queue);
Json shovel_definition(const Name& queue, const Settings& settings,
                       const std::vector<AmqpEndpoint>& endpoints);

runtime::Status put_shovel(Api& destination, const Name& queue, const Json& definition);
// Succeeds if there is none.
runtime::Status delete_shovel(Api& destination, const Name& queue);

// By queue, for the queues in the state: the stored definitions of their shovels, and the rows of
// /api/shovels. A shovel whose node is down has a definition but may have no row.
runtime::Result<std::map<Name, Json>> stored_shovels(Api& destination, const SavedState& state);
runtime::Result<std::map<Name, Json>> shovel_rows(Api& destination, const SavedState& state);

}  // namespace ringtail::ctl::migrate
