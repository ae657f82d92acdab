// Counts the memory of buffered request bodies, or of buffered answers, against a limit.
#pragma once

#include <cstddef>
#include <set>

#include "broker/http/transport/limits.h"

namespace ringtail::broker::http {

// Small buffers and the single largest one are not counted. Used on one thread.
class BufferBudget {
 public:
  explicit BufferBudget(std::size_t limit) : limit_(limit) {}

  static bool counts(std::size_t size) { return size > kSmallMessageMax; }

  // A buffer has changed its size. `charged` is its last size, 0 at first, and is updated.
  void resize(std::size_t& charged, std::size_t size) {
    if (counts(charged)) {
      sizes_.erase(sizes_.find(charged));
      total_ -= charged;
    }
    charged = size;
    if (counts(size)) {
      sizes_.insert(size);
      total_ += size;
    }
  }

  bool exceeded() const { return !sizes_.empty() && total_ - *sizes_.rbegin() > limit_; }

 private:
  const std::size_t limit_;
  std::multiset<std::size_t> sizes_;
  std::size_t total_ = 0;
};

}  // namespace ringtail::broker::http
