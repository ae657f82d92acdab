#include "queue/return_counts.h"

#include <algorithm>
#include <array>

#include "broker/runtime/limits.h"
#include "queue/store/format_parts.h"

namespace ringtail::queue {

SideRow count_row(Position position, ReturnCount count) {
  std::array<std::uint8_t, store::ByteBuffer::kVarintMax> bytes{};
  std::uint8_t* const end = store::write_varint(bytes.data(), count.encoded());
  return {.table = SideTable::kDeliveryCounts,
          .position = position,
          .revision = count.times,
          .value = std::string(bytes.data(), end)};
}

ReturnCount count_in(const SideRow& row) {
  return ReturnCount::decode(store::ByteReader(runtime::as_bytes(row.value)).get_varint());
}

ReturnCount return_count(const SideTables& tables, Position position, Terms terms) {
  const SideRow* const row = tables.find(SideTable::kDeliveryCounts, position);
  ReturnCount count = row == nullptr ? ReturnCount() : count_in(*row);
  count.times = std::max(count.times, terms.returns());
  return count;
}

SideRow requeue_row(const SideTables& tables, const Entry& entry, Terms terms, bool released,
                    runtime::FeatureLevel level) {
  const SideRow* const known = tables.find(SideTable::kDeliveryCounts, entry.position());
  ReturnCount count = known == nullptr ? ReturnCount() : count_in(*known);
  // Both counts stop together, so that their difference stays.
  if (released && count.times < terms.returns()) ++count.released;
  count.times = terms.returns();
  SideRow row = count_row(entry.position(), count);
  const bool has_room =
      (known != nullptr && known->persistent) ||
      tables.bytes_of(SideTable::kDeliveryCounts) < runtime::kStoredDeliveryCountBytes;
  row.persistent = entry.message()->traits().persistent && level >= kTaggedRowsLevel && has_room;
  return row;
}

}  // namespace ringtail::queue
