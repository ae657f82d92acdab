// Limits the pages that a standby has asked for and not stored yet. One page may be larger.
//
// All replies share one connection. Large pages are therefore limited to what the link has carried
// in the last few seconds, so that a burst on a slow link does not hold up the others for long.
#pragma once

#include <algorithm>
#include <cstdint>

namespace ringtail::broker::standby {

// What every queue may be asked for. Most such pages are empty.
inline constexpr std::uint64_t kPageBytesMin = std::uint64_t{16} * 1024;

class ReadWindow {
 public:
  // False: there is no room.
  bool reserve(std::uint64_t bytes, std::uint64_t now_ms) {
    age(now_ms);
    const std::uint64_t large = large_part(bytes);
    if (reserved_ != 0 && reserved_ + bytes > kBytesMax) return false;
    if (large != 0 && large_ != 0 && large_ + large > std::max(recent_, kLargeBytesMin))
      return false;
    reserved_ += bytes;
    large_ += large;
    return true;
  }
  void release(std::uint64_t bytes) {
    reserved_ -= bytes;
    large_ -= large_part(bytes);
  }
  void note_carried(std::uint64_t bytes, std::uint64_t now_ms) {
    age(now_ms);
    recent_ += bytes;
  }

 private:
  static constexpr std::uint64_t kBytesMax = std::uint64_t{16} * 1024 * 1024;
  static constexpr std::uint64_t kLargeBytesMin = std::uint64_t{2} * 1024 * 1024;
  static constexpr std::uint64_t kHalfLifeMs = 2000;

  static std::uint64_t large_part(std::uint64_t bytes) {
    return bytes - std::min(bytes, kPageBytesMin);
  }
  void age(std::uint64_t now_ms) {
    const std::uint64_t period = now_ms / kHalfLifeMs;
    recent_ >>= std::min<std::uint64_t>(period - period_, 63);
    period_ = period;
  }

  std::uint64_t reserved_ = 0;
  std::uint64_t large_ = 0;  // of those, the bytes beyond each page's minimum
  std::uint64_t recent_ = 0;
  std::uint64_t period_ = 0;
};

}  // namespace ringtail::broker::standby
