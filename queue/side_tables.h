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
#include "queue/entry.h"
#include "queue/store/byte_buffer.h"

namespace ringtail::queue {

// The numbers are stored. A new table may be written only at a new feature level.
enum class SideTable : std::uint8_t {
  kAnnotations = 1,     // annotations.h
  kDeliveryCounts = 2,  // return_counts.h
};
inline constexpr SideTable kLastSideTable = SideTable::kDeliveryCounts;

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
  bool empty() const { return rows_.empty(); }
  // Null: there is no such row.
  const SideRow* find(SideTable table, Position position) const;
  // The memory that a row, or a table, takes.
  static std::size_t bytes_of(const SideRow& row);
  std::size_t bytes_of(SideTable table) const { return sizes_[index_of(table)].bytes(); }

  // A change by the master. It replaces the row and gets a higher revision than that, because a
  // former master may have revisions that were never committed.
  const SideRow& apply(SideRow row);
  // A row of a journal or of another replica's snapshot. These come in any order and repeatedly, so
  // it is taken only if its revision is the highest known.
  void restore(SideRow row);
  // Every row, in the order of the messages' numbers.
  void snapshot(const std::function<void(const SideRow&)>& visit) const;
  // By message number, both ends included.
  void messages_removed(std::uint64_t first, std::uint64_t last);
  void messages_removed(const std::function<bool(Position)>& is_gone);

 private:
  using Key = std::pair<std::uint64_t, SideTable>;
  using Rows = std::map<Key, SideRow>;

  // A number of bytes that the memory gauge knows of, also when it is copied or moved.
  class Size {
   public:
    Size() = default;
    Size(const Size& other) { add(other.bytes_); }
    Size(Size&& other) noexcept : bytes_(std::exchange(other.bytes_, 0)) {}
    Size& operator=(Size other) noexcept {
      std::swap(bytes_, other.bytes_);
      return *this;
    }
    ~Size() { subtract(bytes_); }

    std::size_t bytes() const { return bytes_; }
    void add(std::size_t bytes);
    void subtract(std::size_t bytes);

   private:
    std::size_t bytes_ = 0;
  };

  static std::size_t index_of(SideTable table) { return static_cast<std::size_t>(table) - 1; }
  Rows::iterator erase(Rows::iterator at);

  Rows rows_;
  std::array<Size, static_cast<std::size_t>(kLastSideTable)> sizes_;
};

}  // namespace ringtail::queue
