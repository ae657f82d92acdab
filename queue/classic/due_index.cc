#include "queue/classic/due_index.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/memory_gauge.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue {

namespace {

constexpr std::uint64_t kTimeMax = (std::uint64_t{1} << 40) - 1;
constexpr unsigned kSizeBits = 6;
constexpr std::uint64_t kNumberMax = (std::uint64_t{1} << (56 - kSizeBits)) - 1;

}  // namespace

Due Due::of(std::uint64_t time_ms, std::uint64_t number, std::uint64_t body_size) {
  return {time_ms, number, static_cast<std::uint8_t>(std::bit_width(body_size))};
}

std::uint64_t Due::weight() const {
  return store::kMessageOverhead + (std::uint64_t{3} << body_bits) / 4;
}

DueIndex::Record DueIndex::pack(Due due) {
  const std::uint64_t time = std::min(due.time_ms, kTimeMax);
  const std::uint64_t which = std::min(due.number, kNumberMax) << kSizeBits | due.body_bits;
  return {static_cast<std::uint32_t>(time >> 8),
          static_cast<std::uint32_t>((time & 0xFF) << 24 | which >> 32),
          static_cast<std::uint32_t>(which)};
}

Due DueIndex::unpack(const Record& record) {
  const std::uint64_t which = (std::uint64_t{record[1]} & 0xFFFFFF) << 32 | record[2];
  return {std::uint64_t{record[0]} << 8 | record[1] >> 24, which >> kSizeBits,
          static_cast<std::uint8_t>(which & ((1U << kSizeBits) - 1))};
}

DueIndex::Leaves::const_iterator DueIndex::leaf_of(const Record& record) const {
  auto leaf = leaves_.upper_bound(record);
  return leaf == leaves_.begin() ? leaf : std::prev(leaf);
}

DueIndex::Leaves::iterator DueIndex::leaf_of(const Record& record) {
  auto leaf = leaves_.upper_bound(record);
  return leaf == leaves_.begin() ? leaf : std::prev(leaf);
}

DueIndex::Leaves::iterator DueIndex::make_leaf(const Record& first) {
  runtime::MemoryGauge::add(sizeof(Leaf));
  return leaves_.emplace(first, std::make_unique<Leaf>()).first;
}

void DueIndex::erase_leaf(Leaves::iterator leaf) {
  runtime::MemoryGauge::add(-static_cast<std::int64_t>(sizeof(Leaf)));
  leaves_.erase(leaf);
}

void DueIndex::add(Due due) {
  const Record record = pack(due);
  add(record, leaves_.empty() ? make_leaf(record) : leaf_of(record));
}

// In their order those of one leaf come together, and it is in the cache.
void DueIndex::add_all(std::vector<Due>& some) {
  std::sort(some.begin(), some.end());
  auto leaf = leaves_.end();
  for (const Due due : some) {
    const Record record = pack(due);
    const auto next = leaf == leaves_.end() ? leaf : std::next(leaf);
    if (leaves_.empty()) {
      leaf = make_leaf(record);
    } else if (leaf == leaves_.end() || (next != leaves_.end() && next->first <= record)) {
      leaf = leaf_of(record);
    }
    leaf = add(record, leaf);
  }
  some.clear();
}

DueIndex::Leaves::iterator DueIndex::add(const Record& record, Leaves::iterator leaf) {
  if (record < leaf->first) {  // the first of all
    auto node = leaves_.extract(leaf);
    node.key() = record;
    leaf = leaves_.insert(leaves_.begin(), std::move(node));
  }
  if (leaf->second->size == kLeafRecords) leaf = split(leaf, record);
  Leaf& to = *leaf->second;
  Record* const at = std::upper_bound(to.begin(), to.end(), record);
  std::copy_backward(at, to.end(), to.end() + 1);
  *at = record;
  ++to.size;
  ++size_;
  return leaf;
}

// Makes room for the record, and returns the leaf that has it.
DueIndex::Leaves::iterator DueIndex::split(Leaves::iterator leaf, const Record& record) {
  Leaf& full = *leaf->second;
  if (full.records.back() < record) {
    // It comes last, as those to come will, or before what is in the next leaf.
    return make_leaf(record);
  }
  const auto half = static_cast<std::ptrdiff_t>(kLeafRecords / 2);
  const auto upper = make_leaf(full.records[kLeafRecords / 2]);
  std::copy(full.begin() + half, full.end(), upper->second->begin());
  upper->second->size = kLeafRecords - kLeafRecords / 2;
  full.size = kLeafRecords / 2;
  return record < upper->first ? leaf : upper;
}

bool DueIndex::remove(Due due) {
  if (empty()) return false;
  const Record record = pack(due);
  const auto leaf = leaf_of(record);
  Leaf& from = *leaf->second;
  Record* const at = std::lower_bound(from.begin(), from.end(), record);
  if (at == from.end() || *at != record) return false;
  std::copy(at + 1, from.end(), at);
  --size_;
  if (--from.size == 0) erase_leaf(leaf);
  return true;
}

void DueIndex::clear() {
  runtime::MemoryGauge::add(-static_cast<std::int64_t>(leaves_.size() * sizeof(Leaf)));
  leaves_.clear();
  size_ = 0;
}

Due DueIndex::first() const {
  RT_DCHECK(!empty(), "the first of nothing");
  return unpack(leaves_.begin()->second->records.front());
}

void DueIndex::drop_first() {
  const auto leaf = leaves_.begin();
  Leaf& from = *leaf->second;
  std::copy(from.begin() + 1, from.end(), from.begin());
  --size_;
  if (--from.size == 0) erase_leaf(leaf);
}

Due DueIndex::behind_first(HeadLimit limit) const {
  for (const auto& [first, leaf] : leaves_) {
    // Where their size does not matter, a leaf is passed over at once.
    if (limit.bytes == SIZE_MAX && leaf->size <= limit.messages) {
      limit.messages -= leaf->size;
      continue;
    }
    for (const Record& record : *leaf) {
      const Due due = unpack(record);
      if (limit.messages == 0 || limit.bytes == 0) return due;
      --limit.messages;
      limit.bytes -= std::min(limit.bytes, due.weight());
    }
  }
  return kDueNever;
}

void DueIndex::visit_from(Due from, const std::function<bool(Due)>& visit) const {
  if (empty()) return;
  const Record record = pack(from);
  for (auto leaf = leaf_of(record); leaf != leaves_.end(); ++leaf) {
    const Leaf& here = *leaf->second;
    for (const Record* at = std::lower_bound(here.begin(), here.end(), record); at != here.end();
         ++at) {
      if (!visit(unpack(*at))) return;
    }
  }
}

}  // namespace ringtail::queue
