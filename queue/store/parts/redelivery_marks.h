// Records on disk how far each lane may have been delivered, so that those messages are flagged as
// redelivered after a restart. The marks run ahead of the deliveries.
#pragma once

#include <cstdint>
#include <map>

#include "queue/store/parts/journal_writer.h"
#include "queue/store/parts/store_core.h"

namespace ringtail::queue::store {

// A part of QueueStore.
class RedeliveryMarks {
 public:
  using ByLane = std::map<std::uint8_t, std::uint64_t>;

  RedeliveryMarks(StoreCore& core, JournalWriter& journal) : core_(core), journal_(journal) {}

  // Whether a mark on stable storage covers the message. Writes the next mark when it is due.
  bool may_deliver(Position position);
  void journal_kept(JournalPosition kept);
  // Whether a mark that this run has appended to the journal covers the message.
  bool is_marked(Position position) {
    return number_of(position) <= marks_[lane_of(position)].asked;
  }

  // Whether an earlier run or another node may have delivered the message.
  bool was_delivered(Position position) const;
  // Extends was_delivered() up to this number.
  void raise(std::uint8_t lane, std::uint64_t number);

  void restore_from_index(const ByLane& delivered) { delivered_before_ = delivered; }
  bool differ_from_index() const { return changed_; }
  // Returns the marks for an index commit, and resets differ_from_index().
  ByLane take_for_index();

 private:
  struct Mark {
    std::uint64_t kept = 0;   // on stable storage
    std::uint64_t asked = 0;  // appended to the journal
    JournalPosition position = 0;
    std::uint64_t step = 0;
  };

  void advance(Mark& mark, std::uint8_t lane, std::uint64_t number);

  StoreCore& core_;
  JournalWriter& journal_;
  std::map<std::uint8_t, Mark> marks_;
  ByLane delivered_before_;
  bool changed_ = false;
};

}  // namespace ringtail::queue::store
