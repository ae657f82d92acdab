// Which entries of the ring have happened to a copy, and which of them wait for its disk. Pure.
#pragma once

#include <algorithm>

#include "broker/runtime/fifo.h"
#include "gm/entry.h"
#include "queue/store/journal/journal.h"

namespace ringtail::queue {

class AppliedEntries {
 public:
  // All up to there has happened, and nothing waits.
  void begin_behind(gm::Number base) {
    last_ = base;
    waiting_.clear();
  }
  gm::Number last() const { return last_; }
  gm::Number next() { return ++last_; }
  // What has happened last is on the disk when that has so much; 0: nothing of it goes there.
  void await(store::JournalPosition position) {
    if (position != 0) waiting_.push_back({std::max(position, awaited()), last_});
  }
  bool awaits() const { return !waiting_.empty(); }
  // When the disk has all of it; 0: it has.
  store::JournalPosition awaited() const { return awaits() ? waiting_.back().position : 0; }
  // Up to which entry the disk has everything that belongs there, now that it has so much.
  gm::Number stored(store::JournalPosition kept) {
    while (awaits() && waiting_.front().position <= kept) waiting_.pop_front();
    return awaits() ? waiting_.front().entry - 1 : last_;
  }

 private:
  struct Waiting {
    store::JournalPosition position = 0;
    gm::Number entry = 0;
  };
  gm::Number last_ = 0;
  runtime::Fifo<Waiting> waiting_;
};

}  // namespace ringtail::queue
