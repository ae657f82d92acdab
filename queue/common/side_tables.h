// State that a queue keeps beside its messages, as rows in tables. One mechanism replicates, stores
// and synchronises all rows, and removes them with their messages; only the feature that writes a
// table can read its values. docs/internals/ARCHITECTURE.md says how to add a table.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "broker/runtime/feature_level.h"
#include "queue/common/entry.h"
#include "queue/common/gauged_size.h"
#include "queue/store/byte_buffer.h"

namespace ringtail::queue {

// The numbers are stored. A new table may be written only at a new feature level.
enum class SideTable : std::uint8_t {
  kAnnotations = 1,     // annotations.h
  kDeliveryCounts = 2,  // return_counts.h
  // From runtime::kQueueFeaturesLevel on (queue/classic/features/deduplicator.h).
  kQueuedKeys = 3,  // the digest of the message's key
  // The keys of some messages, up to that of the row's position. Such a row outlives its messages.
  // Instead, it removes the table's rows with numbers below its revision. One with position 0 does
  // only that.
  kWindowKeys = 4,
  // From runtime::kDeliverySafetyLevel on (queue/classic/standby/standby_row.h).
  kStandby = 5,
};
inline constexpr SideTable kLastSideTable = SideTable::kStandby;

// Whether a publisher's confirm depends on the table's rows, as it does on the message.
inline bool holds_keys(SideTable table) {
  return table == SideTable::kQueuedKeys || table == SideTable::kWindowKeys;
}

// From this level on, rows are sent and stored with their table's number. Below it, the first two
// tables have encodings of their own.
inline constexpr runtime::FeatureLevel kTaggedRowsLevel = runtime::kLossProtectionLevel;

struct SideRow {
  SideTable table = SideTable::kAnnotations;
  Position position = 0;       // of its message; 0: it belongs to the queue as a whole
  std::uint64_t revision = 0;  // the highest one is current
  bool persistent = false;     // a durable queue writes it to disk
  std::string value = {};
  friend bool operator==(const SideRow&, const SideRow&) = default;
};

// The form in the journal and between replicas. False: it is cut off or invalid.
void put_side_row(store::ByteBuffer& out, const SideRow& row);
bool take_side_row(store::ByteReader& in, SideRow& row);
// The same without the table, for annotations below kTaggedRowsLevel.
void put_untagged_row(store::ByteBuffer& out, const SideRow& row);
bool take_untagged_row(store::ByteReader& in, SideRow& row);

// A table has at most one row for each message, and one for the queue. Rows count towards the
// memory alarm.
class SideTables {
 public:
  bool empty() const { return rows_.empty() && first_window_number() == 0; }
  // Rows of any table but kWindowKeys.
  bool has_message_rows() const { return !rows_.empty(); }
  // Of the first row of kWindowKeys; 0: there is none.
  std::uint64_t first_window_number() const;
  // The size of the values of that table.
  std::size_t window_value_bytes() const;
  // Null: there is no such row.
  const SideRow* find(SideTable table, Position position) const;
  // The memory that a row, or a table, takes.
  static std::size_t bytes_of(const SideRow& row);
  std::size_t bytes_of(SideTable table) const { return sizes_[index_of(table)].bytes(); }
  std::size_t bytes() const {
    std::size_t all = 0;
    for (const GaugedSize& size : sizes_) all += size.bytes();
    return all;
  }

  // A change by the master. It replaces the row and gets a higher revision than that, because a
  // former master may have revisions that were never committed.
  const SideRow& apply(SideRow row);
  // A row of a journal or of another replica's snapshot. These come in any order and repeatedly, so
  // it is taken only if its revision is the highest known.
  void restore(SideRow row);
  // Every row, those of each table in the order of the messages' numbers.
  void snapshot(const std::function<void(const SideRow&)>& visit) const;
  // The rows with message numbers in [first, end), in that order, until they have about `bytes`.
  // Returns the number at which to continue, or `end`.
  std::uint64_t visit_range(std::uint64_t first, std::uint64_t end, std::size_t bytes,
                            const std::function<void(const SideRow&)>& visit) const;
  // By message number, both ends included.
  void messages_removed(std::uint64_t first, std::uint64_t last);
  void messages_removed(const std::function<bool(Position)>& is_gone);
  // The messages from this number on were never part of the queue here, so not even their keys
  // stay.
  void truncate(std::uint64_t first);

 private:
  using Key = std::pair<std::uint64_t, SideTable>;
  using Rows = std::map<Key, SideRow>;

  static std::size_t index_of(SideTable table) { return static_cast<std::size_t>(table) - 1; }
  Rows::iterator erase(Rows& rows, Rows::iterator at);
  void trim_window(std::uint64_t below);

  Rows rows_;
  Rows window_;
  std::array<GaugedSize, static_cast<std::size_t>(kLastSideTable)> sizes_;
};

}  // namespace ringtail::queue
