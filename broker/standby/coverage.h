// Which of a virtual host's definitions and queues a standby copies, and in what form.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/metadata/saved_state.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::standby {

bool is_covered(const cluster::metadata::QueueRecord& queue);

// The covered records of a vhost that has a role, without what holds only in this cluster. The
// `origin` of each queue, and of each exchange that delays, is its lineage.
cluster::metadata::SavedState covered_definitions(const cluster::metadata::Store& view,
                                                  const std::string& vhost);

// Sentences for operators about what the vhost has and a standby does not copy.
std::vector<std::string> describe_uncovered(const cluster::metadata::Store& view,
                                            const std::string& vhost);

}  // namespace ringtail::broker::standby
