// Settings of the destination that would lose moved messages, and so have another value during a
// migration: a full queue rejects publishes instead of dropping its head, and no queue expires.
// Each original value is saved before it is replaced, so any later run can restore it.
#pragma once

#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/saved_state.h"

namespace ringtail::ctl::migrate {

// The overrides that a queue still lacks, given its row in the destination's listing. A queue that
// is not `receiving` messages only needs to stay in existence.
runtime::Result<std::vector<Override>> missing_overrides(Api& destination, const Json& queue,
                                                         bool receiving);
// Adds it to the state, which the caller must save before apply_override().
void record_override(SavedState& state, const Override& change);
runtime::Status apply_override(Api& destination, const Override& change);
// Restores each setting that nobody has changed since, and removes its override from the state.
runtime::Status restore_overrides(Api& destination, SavedState& state);

// Puts the original values into an export of the destination's definitions.
void hide_overrides(const SavedState& state, Json& definitions);

}  // namespace ringtail::ctl::migrate
