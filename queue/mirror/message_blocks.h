// The messages that a mirror has in memory, by number. Consecutive numbers share a block, so that
// access in order rarely needs a lookup or an allocation.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "queue/common/message.h"
#include "queue/common/terms.h"

namespace ringtail::queue {

// A part of Contents.
class MessageBlocks {
 public:
  struct Slot {
    MessageRef message;
    Terms terms;
    std::uint8_t lane = 0;
  };
  // The range of numbers of one block, and how many messages the block holds.
  struct Extent {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    std::size_t used = 0;
  };

  std::size_t size() const { return size_; }
  // The size of the messages as the memory budget counts it.
  std::uint64_t bytes() const { return bytes_; }

  // Null if no message has this number.
  Slot* find(std::uint64_t number) {
    const std::uint64_t at = number / kBlockSlots * kBlockSlots;
    if (last_block_ == nullptr || last_block_at_ != at) {
      const auto found = blocks_.find(at);
      if (found == blocks_.end()) return nullptr;
      last_block_ = found->second.get();
      last_block_at_ = at;
    }
    Slot& slot = last_block_->slots[number - at];
    return slot.message ? &slot : nullptr;
  }

  // The number must be unused.
  void add(std::uint64_t number, MessageRef message, Terms terms, std::uint8_t lane) {
    ++size_;
    bytes_ += message->budgeted_size();
    const std::uint64_t at = number / kBlockSlots * kBlockSlots;
    if (last_block_ == nullptr || last_block_at_ != at) {
      std::unique_ptr<Block>& block = blocks_[at];
      if (block == nullptr) block = std::make_unique<Block>();
      last_block_ = block.get();
      last_block_at_ = at;
    }
    ++last_block_->used;
    last_block_->slots[number - at] = {std::move(message), terms, lane};
  }

  // `slot` is the result of find(number). A block is freed with its last message.
  void erase(std::uint64_t number, Slot& slot) {
    --size_;
    bytes_ -= slot.message->budgeted_size();
    slot = {};
    const std::uint64_t at = number / kBlockSlots * kBlockSlots;
    Block& block = last_block_ != nullptr && last_block_at_ == at ? *last_block_ : *blocks_.at(at);
    if (--block.used > 0) return;
    last_block_ = nullptr;
    blocks_.erase(at);
  }

  // The block that contains `number`, or else the next one.
  std::optional<Extent> block_from(std::uint64_t number) const {
    const auto block = blocks_.lower_bound(number / kBlockSlots * kBlockSlots);
    if (block == blocks_.end()) return std::nullopt;
    return Extent{block->first, block->first + kBlockSlots - 1, block->second->used};
  }

  // Calls `visit(number, slot)` for the messages from `first` to `last`, until it returns false.
  template <typename Visit>
  void for_each(std::uint64_t first, std::uint64_t last, const Visit& visit) const {
    auto block = blocks_.lower_bound(first / kBlockSlots * kBlockSlots);
    for (; block != blocks_.end() && block->first <= last; ++block) {
      for (std::uint64_t at = 0; at < kBlockSlots; ++at) {
        const Slot& slot = block->second->slots[at];
        const std::uint64_t number = block->first + at;
        if (slot.message && number >= first && number <= last && !visit(number, slot)) return;
      }
    }
  }

  // Calls `take(number, slot)` for every message in order, and then removes them all.
  template <typename Take>
  void drain(const Take& take) {
    for (auto& [first, block] : blocks_) {
      for (std::uint64_t at = 0; at < kBlockSlots; ++at) {
        if (block->slots[at].message) take(first + at, block->slots[at]);
      }
    }
    blocks_.clear();
    last_block_ = nullptr;
    size_ = 0;
    bytes_ = 0;
  }

 private:
  static constexpr std::uint64_t kBlockSlots = 64;
  struct Block {
    std::array<Slot, kBlockSlots> slots;
    std::size_t used = 0;
  };

  std::map<std::uint64_t, std::unique_ptr<Block>> blocks_;  // by the first of their numbers
  Block* last_block_ = nullptr;
  std::uint64_t last_block_at_ = 0;
  std::size_t size_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace ringtail::queue
