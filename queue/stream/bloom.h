// The Bloom filter of a chunk's filter values. Its first bit says that a message has no value; a
// chunk in which none has one has no filter. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/bytes.h"
#include "broker/runtime/checksum.h"

namespace ringtail::queue::stream {

inline constexpr std::size_t kFilterBytesMin = 16;
inline constexpr std::size_t kFilterBytesMax = 255;

// The two bits of one value. They are stored.
class BloomHash {
 public:
  explicit BloomHash(std::string_view value) {
    // Mixed, because the checksums of similar values differ in a regular way.
    hash_ = (runtime::checksum(0, runtime::as_bytes(value)) + std::uint64_t{1}) * kMultiplier;
    hash_ = (hash_ ^ (hash_ >> 32)) * kMultiplier;
  }

  void add_to(std::span<std::uint8_t> filter) const {
    for (const unsigned shift : {40U, 16U}) {
      const std::size_t at = bit(shift, filter.size());
      filter[at / 8] |= static_cast<std::uint8_t>(1U << (at % 8));
    }
  }
  bool may_be_in(std::span<const std::uint8_t> filter) const {
    const auto is_set = [&](unsigned shift) {
      const std::size_t at = bit(shift, filter.size());
      return ((filter[at / 8] >> (at % 8)) & 1U) != 0;
    };
    return is_set(40) && is_set(16);
  }

 private:
  static constexpr std::uint64_t kMultiplier = 0x9E3779B97F4A7C15;

  std::size_t bit(unsigned shift, std::size_t bytes) const {
    return 1 + ((hash_ >> shift) & 0xFFFFFF) % (bytes * 8 - 1);
  }

  std::uint64_t hash_;
};

// Which chunks a consumer wants.
class ChunkFilter {
 public:
  ChunkFilter() = default;
  ChunkFilter(const std::vector<std::string>& values, bool match_unfiltered)
      : hashes_(values.begin(), values.end()), match_unfiltered_(match_unfiltered) {}

  std::size_t values() const { return hashes_.size(); }
  bool admits(std::span<const std::uint8_t> filter) const {
    if (hashes_.empty()) return true;
    if (filter.empty()) return match_unfiltered_;
    return (match_unfiltered_ && (filter[0] & 1) != 0) ||
           std::any_of(hashes_.begin(), hashes_.end(),
                       [filter](const BloomHash& one) { return one.may_be_in(filter); });
  }

 private:
  std::vector<BloomHash> hashes_;
  bool match_unfiltered_ = false;
};

}  // namespace ringtail::queue::stream
