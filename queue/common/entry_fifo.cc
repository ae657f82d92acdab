#include "queue/common/entry_fifo.h"

namespace ringtail::queue {

EntryFifo::~EntryFifo() {
  // One after the other: a chain of unique pointers would destroy itself by recursion.
  while (head_ != nullptr) head_ = std::move(head_->next);
}

void EntryFifo::swap(EntryFifo& other) noexcept {
  std::swap(head_, other.head_);
  std::swap(tail_, other.tail_);
  std::swap(spare_, other.spare_);
  std::swap(head_at_, other.head_at_);
  std::swap(tail_at_, other.tail_at_);
  std::swap(size_, other.size_);
  std::swap(bytes_, other.bytes_);
}

void EntryFifo::grow() {
  std::unique_ptr<Chunk> chunk = spare_ != nullptr ? std::move(spare_) : std::make_unique<Chunk>();
  Chunk* added = chunk.get();
  (tail_ == nullptr ? head_ : tail_->next) = std::move(chunk);
  tail_ = added;
  tail_at_ = 0;
}

void EntryFifo::advance() {
  if (size_ == 0) {
    // Whatever was popped was moved out, so the chunk can be used from its start again.
    head_at_ = 0;
    tail_at_ = 0;
    spare_.reset();
    return;
  }
  std::unique_ptr<Chunk> used = std::move(head_);
  head_ = std::move(used->next);
  head_at_ = 0;
  spare_ = std::move(used);
}

EntryFifo EntryFifo::split_off(std::size_t keep, std::uint64_t keep_bytes) {
  EntryFifo rest;
  if (size_ <= keep && bytes_ <= keep_bytes) return rest;
  swap(rest);
  while (size_ < keep && bytes_ + rest.front().message()->budgeted_size() <= keep_bytes) {
    push(rest.pop());
  }
  return rest;
}

}  // namespace ringtail::queue
