// A stream announces a chunk that is larger than its subscription's window, and sends it when the
// subscription gets credit again. This decides when that is, so that the large chunks on their way
// to one connection fit into the connection's window together.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/runtime/limits.h"

namespace ringtail::broker {

// One per connection. An id is a subscription's, so there are at most 256.
class ChunkGrants {
 public:
  // The subscription has no other announcement.
  void announce(std::uint8_t id, std::uint32_t size) { waiting_.push_back({id, size}); }
  // The announced chunk has arrived, or will not come.
  void release(std::uint8_t id) {
    const auto is_own = [id](const Chunk& one) { return one.id == id; };
    std::erase_if(waiting_, is_own);
    if (const auto own = std::ranges::find_if(granted_, is_own); own != granted_.end()) {
      granted_bytes_ -= own->size;
      granted_.erase(own);
    }
  }

  // The subscription whose turn it is, if its chunk fits. A chunk of any size fits alone.
  std::optional<std::uint8_t> grant_next() {
    if (waiting_.empty()) return std::nullopt;
    const Chunk next = waiting_.front();
    if (!granted_.empty() && granted_bytes_ + next.size > runtime::kConnectionWindowBytes) {
      return std::nullopt;
    }
    waiting_.erase(waiting_.begin());
    granted_.push_back(next);
    granted_bytes_ += next.size;
    return next.id;
  }

 private:
  struct Chunk {
    std::uint8_t id = 0;
    std::uint32_t size = 0;
  };

  std::vector<Chunk> waiting_;  // the oldest first
  std::vector<Chunk> granted_;
  std::uint64_t granted_bytes_ = 0;
};

}  // namespace ringtail::broker
