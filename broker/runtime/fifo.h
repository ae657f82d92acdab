// First in, first out, for a thing of which there are many and most are idle: it takes memory only
// while it holds something. (An empty std::deque of libstdc++ has a block of 512 bytes, and a table
// for it.) Adding may move what is there, so that references do not last.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "broker/runtime/check.h"

namespace ringtail::runtime {

// It keeps room for up to `kRoomKept` elements once it has had it.
template <typename T, std::uint32_t kRoomKept = 0>
class Fifo {
  struct Iterator {
    T& operator*() const { return (*fifo)[at]; }
    Iterator& operator++() {
      ++at;
      return *this;
    }
    bool operator!=(const Iterator& other) const { return at != other.at; }

    Fifo* fifo;
    std::size_t at;
  };

 public:
  Fifo() = default;
  Fifo(Fifo&& other) noexcept
      : slots_(std::exchange(other.slots_, nullptr)),
        first_(std::exchange(other.first_, 0)),
        size_(std::exchange(other.size_, 0)),
        room_(std::exchange(other.room_, 0)) {}
  Fifo& operator=(Fifo&& other) noexcept {
    Fifo taken(std::move(other));
    std::swap(slots_, taken.slots_);
    std::swap(first_, taken.first_);
    std::swap(size_, taken.size_);
    std::swap(room_, taken.room_);
    return *this;
  }
  ~Fifo() {
    clear();
    if (slots_ != nullptr) std::allocator<T>().deallocate(slots_, room_);
  }

  bool empty() const { return size_ == 0; }
  std::size_t size() const { return size_; }
  T& operator[](std::size_t at) { return slots_[place(at)]; }
  const T& operator[](std::size_t at) const { return slots_[place(at)]; }
  Iterator begin() { return {this, 0}; }
  Iterator end() { return {this, size_}; }
  // Only when not empty, as pop_front() and pop_back().
  T& front() { return (*this)[0]; }
  const T& front() const { return (*this)[0]; }
  T& back() { return (*this)[size_ - 1]; }
  const T& back() const { return (*this)[size_ - 1]; }

  // Not of something that is in it.
  T& push_back(T value) {
    if (size_ == room_) grow();
    T* const added = std::construct_at(slots_ + place(size_), std::move(value));
    ++size_;
    return *added;
  }
  void pop_front() {
    std::destroy_at(&front());
    first_ = static_cast<std::uint32_t>(place(1));
    if (--size_ == 0) give_back();
  }
  void pop_back() {
    std::destroy_at(&back());
    if (--size_ == 0) give_back();
  }
  void clear() {
    while (!empty()) pop_back();
  }

 private:
  static_assert(std::is_nothrow_move_constructible_v<T>);
  static constexpr std::uint32_t kFirstRoom = sizeof(T) > 32 ? 1 : 4;

  // The room is a power of two.
  std::size_t place(std::size_t at) const { return (first_ + at) & (room_ - 1); }
  void grow() {
    RT_CHECK(room_ < 1U << 31, "a fifo without end");
    const std::uint32_t room = std::max(kFirstRoom, 2 * room_);
    T* const slots = std::allocator<T>().allocate(room);
    for (std::size_t at = 0; at < size_; ++at) {
      std::construct_at(slots + at, std::move((*this)[at]));
      std::destroy_at(&(*this)[at]);
    }
    if (slots_ != nullptr) std::allocator<T>().deallocate(slots_, room_);
    slots_ = slots;
    first_ = 0;
    room_ = room;
  }
  void give_back() {
    if (room_ <= kRoomKept) return;
    std::allocator<T>().deallocate(std::exchange(slots_, nullptr), std::exchange(room_, 0));
    first_ = 0;
  }

  T* slots_ = nullptr;
  std::uint32_t first_ = 0;
  std::uint32_t size_ = 0;
  std::uint32_t room_ = 0;
};

// For the message path, where it is filled and emptied all the time.
template <typename T>
using BusyFifo = Fifo<T, 256>;

// The index of the first element for which `before` is false. Those for which it is true come
// first.
template <typename Sequence, typename Before>
std::size_t partition_index(const Sequence& sequence, const Before& before) {
  std::size_t low = 0;
  for (std::size_t high = sequence.size(); low < high;) {
    const std::size_t middle = low + (high - low) / 2;
    if (before(sequence[middle])) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

}  // namespace ringtail::runtime
