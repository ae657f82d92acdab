// Accounting for the memory that clients make a node hold. All of it is used on one shard's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::broker {

// Bytes that count towards the memory alarm until this is destroyed.
class CountedBytes {
 public:
  explicit CountedBytes(std::size_t size = 0) { set(size); }
  CountedBytes(CountedBytes&& other) noexcept : size_(std::exchange(other.size_, 0)) {}
  CountedBytes& operator=(CountedBytes&& other) noexcept {
    std::swap(size_, other.size_);
    return *this;
  }
  ~CountedBytes() { set(0); }

  std::size_t size() const { return size_; }
  void set(std::size_t size) {
    if (size == size_) return;
    runtime::MemoryGauge::add(static_cast<std::int64_t>(size) - static_cast<std::int64_t>(size_));
    size_ = size;
  }

 private:
  std::size_t size_ = 0;
};

// One holder's part of a total that has a limit. The total must outlive it.
class BytesShare {
 public:
  explicit BytesShare(std::size_t& total) : total_(total) {}
  BytesShare(const BytesShare&) = delete;
  BytesShare& operator=(const BytesShare&) = delete;
  ~BytesShare() { set(0); }

  std::size_t size() const { return size_; }
  std::size_t total() const { return total_; }
  void set(std::size_t size) { total_ = total_ - std::exchange(size_, size) + size; }

 private:
  std::size_t& total_;
  std::size_t size_ = 0;
};

// The incomplete input of a connection that has not logged in.
class LoginInput {
 public:
  static constexpr const char* kRefusal =
      "refused: too many connections are sending a large login request";

  explicit LoginInput(std::size_t& shard_total) : share_(shard_total) {}

  // False: the connection must be closed.
  bool hold(std::size_t size) {
    const bool grows = size > share_.size() && size > kUncountedMax;
    share_.set(size > kUncountedMax ? size : 0);
    if (!grows || share_.total() <= kShardMax) return true;
    share_.set(0);
    return false;
  }

 private:
  // A login with a password is smaller, so it is never refused.
  static constexpr std::size_t kUncountedMax = 4096;
  // 256 of the largest tokens, each of which normally arrives within a few round trips.
  static constexpr std::size_t kShardMax = 16 * 1024 * 1024;

  BytesShare share_;
};

}  // namespace ringtail::broker
