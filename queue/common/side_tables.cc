#include "queue/common/side_tables.h"

#include <algorithm>
#include <iterator>

#include "broker/runtime/limits.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

namespace {

// Large requeues and acknowledgements work at the ends of the map, where no search is needed.
template <typename Map>
auto first_row_from(Map& rows, const typename Map::key_type& key) {
  if (rows.empty() || rows.rbegin()->first < key) return rows.end();
  return rows.begin()->first < key ? rows.lower_bound(key) : rows.begin();
}

}  // namespace

void put_side_row(store::ByteBuffer& out, const SideRow& row) {
  out.put(static_cast<std::uint8_t>(row.table));
  put_untagged_row(out, row);
}

bool take_side_row(store::ByteReader& in, SideRow& row) {
  row.table = static_cast<SideTable>(in.get_octet());
  return row.table >= SideTable::kAnnotations && row.table <= kLastSideTable &&
         take_untagged_row(in, row);
}

void put_untagged_row(store::ByteBuffer& out, const SideRow& row) {
  out.put(store::lane_of(row.position));
  out.put_varint(store::number_of(row.position));
  out.put_varint(row.revision);
  out.put(static_cast<std::uint8_t>(row.persistent));
  out.put_varint(row.value.size());
  out.append(row.value);
}

bool take_untagged_row(store::ByteReader& in, SideRow& row) {
  const std::uint8_t lane = in.get_octet();
  const std::uint64_t number = in.get_varint();
  row.revision = in.get_varint();
  const std::uint8_t persistent = in.get_octet();
  const std::uint64_t size = in.get_varint();
  if (!in.ok() || number > store::kNumberMask || persistent > 1 || size > in.left()) return false;
  row.position = store::position_at(lane, number);
  row.persistent = persistent == 1;
  row.value = runtime::as_text(in.take(size));
  return true;
}

std::size_t SideTables::bytes_of(const SideRow& row) {
  return runtime::kSideRowOverheadBytes + row.value.size();
}

const SideRow* SideTables::find(SideTable table, Position position) const {
  const Key key{store::number_of(position), table};
  const auto found = first_row_from(rows_, key);
  return found == rows_.end() || found->first != key ? nullptr : &found->second;
}

std::uint64_t SideTables::first_window_number() const {
  const auto first = window_.lower_bound({1, SideTable::kWindowKeys});
  return first == window_.end() ? 0 : first->first.first;
}

std::size_t SideTables::window_value_bytes() const {
  return bytes_of(SideTable::kWindowKeys) - window_.size() * runtime::kSideRowOverheadBytes;
}

const SideRow& SideTables::apply(SideRow row) {
  const bool of_window = row.table == SideTable::kWindowKeys;
  if (of_window) trim_window(row.revision);
  Rows& rows = of_window ? window_ : rows_;
  const std::size_t before = rows.size();
  // Most new rows are those of the newest message.
  SideRow& known =
      rows.try_emplace(rows.end(), {store::number_of(row.position), row.table})->second;
  GaugedSize& size = sizes_[index_of(row.table)];
  if (rows.size() == before) {
    if (!of_window) row.revision = std::max(row.revision, known.revision + 1);
    size.subtract(bytes_of(known));
  }
  size.add(bytes_of(row));
  known = std::move(row);
  return known;
}

void SideTables::restore(SideRow row) {
  const SideRow* const known = find(row.table, row.position);
  if (known == nullptr || known->revision < row.revision) apply(std::move(row));
}

void SideTables::snapshot(const std::function<void(const SideRow&)>& visit) const {
  for (const auto& [key, row] : rows_) visit(row);
  for (const auto& [key, row] : window_) {
    if (row.position != 0) visit(row);
  }
}

std::uint64_t SideTables::visit_range(std::uint64_t first, std::uint64_t end, std::size_t bytes,
                                      const std::function<void(const SideRow&)>& visit) const {
  auto row = rows_.lower_bound({first, SideTable::kAnnotations});
  auto keys = window_.lower_bound({std::max<std::uint64_t>(first, 1), SideTable::kAnnotations});
  std::size_t visited = 0;
  for (std::uint64_t previous = first; row != rows_.end() || keys != window_.end();) {
    const bool of_window =
        row == rows_.end() || (keys != window_.end() && keys->first < row->first);
    const auto& [key, next] = of_window ? *keys++ : *row++;
    if (key.first >= end) break;
    if (visited >= bytes && key.first != previous) return key.first;
    previous = key.first;
    visited += bytes_of(next);
    visit(next);
  }
  return end;
}

void SideTables::messages_removed(std::uint64_t first, std::uint64_t last) {
  auto at = first_row_from(rows_, {first, SideTable::kAnnotations});
  while (at != rows_.end() && at->first.first <= last) at = erase(rows_, at);
}

void SideTables::messages_removed(const std::function<bool(Position)>& is_gone) {
  for (auto at = rows_.lower_bound({1, SideTable::kAnnotations}); at != rows_.end();) {
    at = is_gone(at->second.position) ? erase(rows_, at) : std::next(at);
  }
}

void SideTables::truncate(std::uint64_t first) {
  messages_removed(first, store::kNumberMask);
  auto at = window_.lower_bound({first, SideTable::kWindowKeys});
  while (at != window_.end()) at = erase(window_, at);
}

void SideTables::trim_window(std::uint64_t below) {
  auto at = window_.begin();
  while (at != window_.end() && at->first.first < below) at = erase(window_, at);
}

SideTables::Rows::iterator SideTables::erase(Rows& rows, Rows::iterator at) {
  sizes_[index_of(at->second.table)].subtract(bytes_of(at->second));
  return rows.erase(at);
}

}  // namespace ringtail::queue
