// A hash map from numbers to numbers, in one array: 16 bytes for each slot, of which at least a
// fifth are free. Its memory counts towards the memory alarm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "queue/common/gauged_size.h"

namespace ringtail::queue {

// Values are never 0.
class NumberMap {
 public:
  // Clients choose the keys, so they must not know the seed.
  explicit NumberMap(std::uint64_t seed) : seed_(seed) {}

  std::size_t size() const { return size_; }
  std::size_t bytes() const { return memory_.bytes(); }
  // 0: the key is not there.
  std::uint64_t find(std::uint64_t key) const {
    return slots_.empty() ? 0 : slots_[slot_of(key)].value;
  }
  void set(std::uint64_t key, std::uint64_t value);
  // Returns the value that it had, or 0.
  std::uint64_t erase(std::uint64_t key);
  // `keeps` gets each key and value, in no order.
  template <typename Keeps>
  void keep_if(const Keeps& keeps) {
    std::vector<Slot> old;
    old.swap(slots_);
    size_ = 0;
    memory_.set(0);
    for (const Slot& slot : old) {
      if (slot.value != 0 && keeps(slot.key, slot.value)) set(slot.key, slot.value);
    }
  }

 private:
  struct Slot {
    std::uint64_t key = 0;
    std::uint64_t value = 0;  // 0: the slot is free
  };

  std::size_t home_of(std::uint64_t key) const;
  std::size_t behind(std::size_t at) const { return at + 1 == slots_.size() ? 0 : at + 1; }
  // The key's slot, or the free one that it would get.
  std::size_t slot_of(std::uint64_t key) const;
  void resize(std::size_t slots);

  std::uint64_t seed_;
  std::vector<Slot> slots_;
  std::size_t size_ = 0;
  GaugedSize memory_;
};

}  // namespace ringtail::queue
