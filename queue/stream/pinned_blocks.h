// The blocks of the log that one consumer's unwritten chunks keep in memory. A chunk is a slice of
// a block, but the consumer's window counts only the chunk.
#pragma once

#include <cstdint>

#include "broker/runtime/bytes.h"
#include "broker/runtime/fifo.h"

namespace ringtail::queue::stream {

class PinnedBlocks {
 public:
  // `chunk` itself, or a copy if the blocks would then have more than `limit` bytes. It is the
  // consumer's delivery with that number.
  runtime::Bytes keep(runtime::Bytes chunk, std::uint64_t delivery, std::uint64_t limit) {
    const runtime::Block* const block = chunk.block();
    // A small chunk is copied into its message anyway, and a large one wastes little.
    if (chunk.size() <= runtime::kInlineBodyMax || block->capacity() <= chunk.size() / 4 * 5) {
      return chunk;
    }
    if (pins_.empty() || pins_.back().block != block) {
      if (bytes_ + block->capacity() > limit) return runtime::Bytes::copy(chunk.span());
      pins_.push_back({block, block->capacity(), 0});
      bytes_ += block->capacity();
    }
    pins_.back().last_delivery = delivery;
    return chunk;
  }

  // The consumer's connection has written so many deliveries.
  void written(std::uint64_t deliveries) {
    for (; !pins_.empty() && pins_.front().last_delivery <= deliveries; pins_.pop_front()) {
      bytes_ -= pins_.front().size;
    }
  }

 private:
  struct Pin {
    const runtime::Block* block = nullptr;  // only compared; it may have been freed
    std::uint64_t size = 0;
    std::uint64_t last_delivery = 0;
  };

  runtime::Fifo<Pin> pins_;
  std::uint64_t bytes_ = 0;
};

}  // namespace ringtail::queue::stream
