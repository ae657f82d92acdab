// Finds contradictions in a decoded snapshot before the store and the shards rely on it.
#pragma once

#include "broker/runtime/status.h"
#include "cluster/metadata/saved_state.h"

namespace ringtail::cluster::metadata {

// kCorrupt names the record and the rule.
runtime::Status check_snapshot(const SavedState& state);

}  // namespace ringtail::cluster::metadata
