// The times in rows of the side tables: when a retry is due, and when keys expire. Each replica has
// them by its own wall clock, so a mirror translates those of its master, as it does expiry times.
#pragma once

#include <cstdint>
#include <functional>

#include "queue/common/side_tables.h"

namespace ringtail::queue {

bool may_hold_times(const SideRow& row);
void translate_times(SideRow& row, const std::function<std::uint64_t(std::uint64_t)>& translate);

}  // namespace ringtail::queue
