// The deduplication keys of the messages that are in a queue, or on their way into it: a master's
// index of the table kQueuedKeys. It compares 64 bits of a digest. A false match, at most one in
// ten million million, rejects a publish and so loses nothing.
#pragma once

#include <cstddef>
#include <cstdint>

#include "queue/classic/features/key_digest.h"
#include "queue/classic/features/number_map.h"
#include "queue/common/side_tables.h"

namespace ringtail::queue {

class QueuedKeys {
 public:
  explicit QueuedKeys(std::uint64_t seed) : positions_(seed) {}

  std::size_t size() const { return positions_.size(); }
  std::size_t bytes() const { return positions_.bytes(); }
  bool contains(const KeyDigest& key) const { return positions_.find(key.prefix()) != 0; }
  void add(const KeyDigest& key, Position position) { positions_.set(key.prefix(), position); }

  // Before the message's rows are removed.
  void message_removed(const SideTables& tables, Position position) {
    const SideRow* const row = tables.find(SideTable::kQueuedKeys, position);
    if (row == nullptr) return;
    const std::uint64_t prefix = KeyDigest::from_bytes(row->value).prefix();
    if (positions_.find(prefix) == position) positions_.erase(prefix);
  }
  template <typename Stays>
  void keep_if(const Stays& stays) {
    positions_.keep_if([&stays](std::uint64_t, Position position) { return stays(position); });
  }

 private:
  NumberMap positions_;
};

}  // namespace ringtail::queue
