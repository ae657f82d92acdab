#include "queue/classic/features/number_map.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"

namespace ringtail::queue {

namespace {

constexpr std::size_t kNumberMapSlotsMin = 16;

}  // namespace

// The finaliser of SplitMix64, scaled to the number of slots.
std::size_t NumberMap::home_of(std::uint64_t key) const {
  key ^= seed_;
  key = (key ^ key >> 30) * 0xbf58476d1ce4e5b9;
  key = (key ^ key >> 27) * 0x94d049bb133111eb;
  return (key >> 32) * slots_.size() >> 32;
}

std::size_t NumberMap::slot_of(std::uint64_t key) const {
  std::size_t at = home_of(key);
  while (slots_[at].value != 0 && slots_[at].key != key) at = behind(at);
  return at;
}

void NumberMap::set(std::uint64_t key, std::uint64_t value) {
  RT_DCHECK(value != 0, "a value that means a free slot");
  if (5 * size_ >= 4 * slots_.size()) resize(std::max(kNumberMapSlotsMin, slots_.size() * 3 / 2));
  Slot& slot = slots_[slot_of(key)];
  if (slot.value == 0) ++size_;
  slot = {key, value};
}

// Later slots move into the gap, so that no search ends there early (Knuth, TAOCP 6.4, algorithm
// R).
std::uint64_t NumberMap::erase(std::uint64_t key) {
  if (slots_.empty()) return 0;
  std::size_t gap = slot_of(key);
  const std::uint64_t value = slots_[gap].value;
  if (value == 0) return 0;
  for (std::size_t at = behind(gap); slots_[at].value != 0; at = behind(at)) {
    const std::size_t home = home_of(slots_[at].key);
    const bool is_reached = gap < at ? gap < home && home <= at : gap < home || home <= at;
    if (is_reached) continue;
    slots_[gap] = slots_[at];
    gap = at;
  }
  slots_[gap] = {};
  --size_;
  // A small map is left alone, because it may fill and empty in every turn.
  constexpr std::size_t kSlotsKept = 4096;
  if (slots_.size() > kSlotsKept && 16 * size_ < slots_.size()) resize(slots_.size() / 4);
  return value;
}

void NumberMap::resize(std::size_t slots) {
  const std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(slots));
  memory_.set(slots * sizeof(Slot));
  for (const Slot& slot : old) {
    if (slot.value != 0) slots_[slot_of(slot.key)] = slot;
  }
}

}  // namespace ringtail::queue
