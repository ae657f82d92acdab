// The most recent deduplication keys of a queue, oldest first: a master's index of the table
// kWindowKeys. A pure data structure. Its times are those of the shard's monotonic clock.
//
//   value of a row = (digest:15 bytes expires-at:varint)*     ; milliseconds since 1970; 0: never
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "queue/classic/features/key_digest.h"
#include "queue/classic/features/number_map.h"
#include "queue/common/gauged_size.h"
#include "queue/common/side_tables.h"

namespace ringtail::queue {

void append_to_window_row(std::string& value, const KeyDigest& digest, std::uint64_t expires_at_ms);
void visit_window_row(const SideRow& row,
                      const std::function<void(const KeyDigest&, std::uint64_t)>& visit);

class KeyWindow {
 public:
  struct Key {
    KeyDigest digest;
    bool persistent = false;          // its message is
    std::uint64_t expires_at_ms = 0;  // 0: never
    std::uint64_t number = 0;         // of its message, or of a later one in the same row

    bool expired(std::uint64_t now_ms) const {
      return expires_at_ms != 0 && expires_at_ms <= now_ms;
    }
  };

  explicit KeyWindow(std::uint64_t seed) : serials_(seed) {}

  bool empty() const { return keys_.empty(); }
  std::size_t size() const { return keys_.size(); }
  // Only when not empty.
  const Key& oldest() const { return keys_.front(); }

  // Null: the key is unknown or has expired.
  const Key* find(const KeyDigest& digest, std::uint64_t now_ms) const;
  // In the order of their numbers.
  void add(const Key& key);
  // Forgets the oldest keys while they have expired, or there are more than `size_max`. Returns how
  // many of them had time to live left.
  std::uint64_t trim(std::uint64_t size_max, std::uint64_t now_ms);

 private:
  std::deque<Key> keys_;
  std::uint64_t first_serial_ = 1;  // of keys_.front()
  NumberMap serials_;               // by a digest's prefix, that of its newest key
  GaugedSize memory_;
};

}  // namespace ringtail::queue
