#include "queue/classic/features/row_times.h"

#include <algorithm>
#include <string>
#include <utility>

#include "queue/classic/features/key_window.h"
#include "queue/common/return_counts.h"

namespace ringtail::queue {

bool may_hold_times(const SideRow& row) {
  return row.table == SideTable::kWindowKeys ||
         (row.table == SideTable::kDeliveryCounts && retry_time_in(row).wall_ms != 0);
}

void translate_times(SideRow& row, const std::function<std::uint64_t(std::uint64_t)>& translate) {
  if (!may_hold_times(row)) return;
  // 0 stands for no time.
  const auto translated = [&translate](std::uint64_t time_ms) {
    return time_ms == 0 ? 0 : std::max<std::uint64_t>(translate(time_ms), 1);
  };
  if (row.table == SideTable::kDeliveryCounts) {
    const RetryTime due = retry_time_in(row);
    return set_retry_time(row, {translated(due.wall_ms), due.requested});
  }
  std::string value;
  value.reserve(row.value.size());
  visit_window_row(row, [&](const KeyDigest& digest, std::uint64_t expires_at_ms) {
    append_to_window_row(value, digest, translated(expires_at_ms));
  });
  row.value = std::move(value);
}

}  // namespace ringtail::queue
