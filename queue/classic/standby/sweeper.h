// Removes ready messages from anywhere in a frozen queue, by their numbers. Numbers that the queue
// does not have are ignored. A message that is paged out is read first, because the store, the
// mirrors and the queue's totals all need its size.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "queue/classic/features/backlog_walk.h"
#include "queue/store/range_set.h"
#include "queue/store/scattered_reader.h"

namespace ringtail::queue {

// Owned by a Follower, for one call. Ends before the queue's store.
class Sweeper {
 public:
  Sweeper(QueueParts& queue, store::RangeSet numbers);

  // Does a bounded amount of work. After kLater, the queue gets another turn.
  BacklogWalk::Step advance();

 private:
  void unpark_all();
  bool purge_if_all();
  void sweep_memory();
  // The next numbers that may be paged out. Empty (first > last) if there are none.
  store::RangeSet::Range next_range() const;
  BacklogWalk::Step read_range(store::RangeSet::Range range, std::size_t& budget);
  void read_scattered();
  void remove_paged(const store::StoredMessage& message);
  bool withdraw_paged(const store::StoredMessage& message, const store::MessageFacts& facts);

  QueueParts& queue_;
  const store::RangeSet numbers_;
  std::uint64_t highest_ = 0;
  store::RangeSet swept_;      // those that were found in memory
  std::uint64_t reached_ = 0;  // no paged-out message up to this number is left to remove
  bool started_ = false;
  std::unique_ptr<store::BacklogReader> reader_;
  std::unique_ptr<store::ScatteredReader> scattered_;
  std::vector<store::StoredMessage> loaded_;  // by `scattered_`
};

}  // namespace ringtail::queue
