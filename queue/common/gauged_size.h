// A number of bytes that count towards the memory alarm, also when their owner is copied or moved.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::queue {

class GaugedSize {
 public:
  GaugedSize() = default;
  GaugedSize(const GaugedSize& other) { add(other.bytes_); }
  GaugedSize(GaugedSize&& other) noexcept : bytes_(std::exchange(other.bytes_, 0)) {}
  GaugedSize& operator=(GaugedSize other) noexcept {
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~GaugedSize() { subtract(bytes_); }

  std::size_t bytes() const { return bytes_; }
  void add(std::size_t bytes) {
    bytes_ += bytes;
    if (bytes != 0) runtime::MemoryGauge::add(static_cast<std::int64_t>(bytes));
  }
  void subtract(std::size_t bytes) {
    bytes_ -= bytes;
    if (bytes != 0) runtime::MemoryGauge::add(-static_cast<std::int64_t>(bytes));
  }
  void set(std::size_t bytes) { bytes > bytes_ ? add(bytes - bytes_) : subtract(bytes_ - bytes); }

 private:
  std::size_t bytes_ = 0;
};

}  // namespace ringtail::queue
