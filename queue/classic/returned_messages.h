// The messages of a queue that were delivered and came back. They come in any order and leave by
// position, so they are a heap. Its slots count towards the memory alarm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "queue/common/entry.h"
#include "queue/common/entry_fifo.h"
#include "queue/common/terms.h"

namespace ringtail::queue {

class ReturnedMessages {
 public:
  struct Returned {
    Entry entry;
    Terms terms;
  };

  ReturnedMessages() = default;
  ReturnedMessages(const ReturnedMessages&) = delete;
  ReturnedMessages& operator=(const ReturnedMessages&) = delete;
  ~ReturnedMessages() { free_slots(); }

  bool empty() const { return heap_.empty(); }
  // The one with the smallest position. Only when there is one.
  const Returned& first() const { return heap_.front(); }
  Returned take_first();
  void add(Returned returned);
  EntryFifo take_all();
  // Whether they go before all other messages, even those of higher priorities.
  bool preferred() const { return preferred_; }
  void set_preferred(bool preferred) { preferred_ = preferred; }
  // In no order.
  const std::vector<Returned>& all() const { return heap_; }
  // Up to `limit` of those behind `after` in its lane, in order.
  std::vector<const Returned*> first_behind(Position after, std::size_t limit) const;

  // --- bodies (released_bodies.h) ---
  // How many lack their bodies.
  std::uint64_t released() const { return released_; }
  std::uint64_t releasable_bytes() const { return releasable_bytes_; }
  // Of those behind position `after` with numbers up to `up_to`, which are on the disk.
  void release_bodies(Position after, std::uint64_t up_to);
  // Calls `change` for each in order, until it returns false. It may replace an entry's message.
  void change_first(const std::function<bool(Entry&)>& change);

 private:
  void free_slots();
  void count_slots(std::size_t capacity_before) const;

  std::vector<Returned> heap_;
  std::uint64_t released_ = 0;
  std::uint64_t releasable_bytes_ = 0;
  bool preferred_ = false;
};

}  // namespace ringtail::queue
