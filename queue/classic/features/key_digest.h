// What a queue remembers of a deduplication key: the first 120 bits of its SHA-256. Keys of any
// length take the same memory, and no publisher can find a key that stands for another one.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace ringtail::queue {

struct KeyDigest {
  static constexpr std::size_t kSize = 15;  // fits into a std::string without an allocation

  static KeyDigest of(std::string_view key);
  // From the first kSize bytes; missing ones count as 0.
  static KeyDigest from_bytes(std::string_view stored);

  std::string_view text() const { return {bytes.data(), bytes.size()}; }
  // For a NumberMap.
  std::uint64_t prefix() const;
  bool operator==(const KeyDigest&) const = default;

  std::array<char, kSize> bytes{};
};

}  // namespace ringtail::queue
