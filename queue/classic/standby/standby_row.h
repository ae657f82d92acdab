// The row of SideTable::kStandby, which a queue has at both sites (docs/FORMATS.md, "Standby").
#pragma once

#include <cstdint>
#include <string>

#include "queue/common/side_tables.h"

namespace ringtail::queue {

struct StandbyRow {
  // As `loss_epoch`: the queue's files were salvaged.
  static constexpr std::uint64_t kSalvaged = UINT64_MAX;

  // The highest number that has passed between the sites. A queue that was restored to an earlier
  // state has a lower one than its standby, however many messages it has taken since.
  std::uint64_t fed = 0;
  std::uint64_t delivered = 0;   // the other site may have delivered messages up to this number
  std::uint64_t loss_epoch = 0;  // of the last loss that both sites have accounted for

  // All zero if there is none.
  static StandbyRow of(const SideTables& tables) {
    const SideRow* const row = tables.find(SideTable::kStandby, 0);
    return row == nullptr ? StandbyRow() : of(*row);
  }
  static StandbyRow of(const SideRow& row) {
    store::ByteReader in(runtime::as_bytes(row.value));
    return {in.get_varint(), in.get_varint(), in.get_varint()};
  }

  SideRow encode() const {
    store::ByteBuffer out;
    for (const std::uint64_t number : {fed, delivered, loss_epoch}) out.put_varint(number);
    return {.table = SideTable::kStandby,
            .persistent = true,
            .value = std::string(runtime::as_text(out.span()))};
  }
};

}  // namespace ringtail::queue
