// What holds for every view and for every change of one, at every feature level. The store checks
// each view before it stores it (docs/decisions/0077-view-invariants.md).
#pragma once

#include <cstdint>
#include <string>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// Both return a description of the first invariant that is broken, or null.
const char* check_view(const QueueView& view);
// `after` is the revision that follows `before`. Includes check_view(after).
const char* check_transition(const QueueView& before, const QueueView& after);

// Logs and counts that `next`, the queue's next view, breaks an invariant. Thread-safe.
void report_broken_invariant(const QueueRecord& queue, const QueueView& next, const char* broken);
// The number of such reports in this process. Every shard has a store, and reports for itself.
std::uint64_t broken_view_invariants();

// The view in one line, for diagnosis.
std::string view_text(const QueueView& view);

}  // namespace ringtail::cluster::metadata
