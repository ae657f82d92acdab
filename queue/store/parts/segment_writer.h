// Writes a queue's messages from memory to segments, in the order of their numbers. Checkpointer
// syncs the segments later.
#pragma once

#include <cstdint>
#include <vector>

#include "queue/store/parts/body_linker.h"
#include "queue/store/parts/store_core.h"
#include "queue/store/replica_store.h"
#include "queue/store/write_window.h"

namespace ringtail::queue::store {

void sort_by_number(std::vector<StoredMessage>& messages);

// A part of QueueStore.
class SegmentWriter {
 public:
  // Both callbacks may run inside write_some().
  class Listener {
   public:
    virtual void write_finished() = 0;
    // written() has caught up without a write, because no message was left above it.
    virtual void write_skipped() = 0;

   protected:
    ~Listener() = default;
  };

  SegmentWriter(StoreCore& core, BodyLinker& linker, Listener& listener)
      : core_(core), linker_(linker), listener_(listener), window_(core.shared.write_window()) {}

  // Every live message up to this number is in a segment.
  std::uint64_t written() const { return written_; }
  // Like written(), but includes the write in progress.
  std::uint64_t assigned() const { return assigned_; }
  // The persistent messages above assigned(). Callers count those that enter or leave the queue.
  PersistentAmount& above_assigned() { return above_assigned_; }
  const PersistentAmount& above_assigned() const { return above_assigned_; }
  void restore(std::uint64_t covered) { written_ = assigned_ = covered; }

  // Writes about StoreOptions::write_bytes, unless a write or an index commit is in progress.
  void write_some();
  // Calls write_some() if the unwritten messages, at `each` bytes, fill a write or reach `bytes`.
  void write_tail(std::uint64_t each, std::uint64_t bytes);
  // Abandons a write that waits for the journal. Returns whether there was one.
  bool stop_waiting() {
    if (!linker_.stop_waiting()) return false;
    core_.writing = false;
    return true;
  }

 private:
  // The encoded records for one segment.
  struct Outgoing {
    std::uint64_t segment = 0;
    std::uint64_t offset = 0;
    ByteBuffer bytes;
  };

  SegmentWrite collect() const;
  // Starts a write that had to wait.
  void resume();
  void encode(const SegmentWrite& write);
  Segment& segment_for(std::uint8_t lane, Outgoing& out);
  void send(Outgoing& outgoing);
  void write_done(const runtime::Status& status);

  StoreCore& core_;
  BodyLinker& linker_;
  Listener& listener_;
  std::uint64_t assigned_ = 0;
  std::uint64_t written_ = 0;
  PersistentAmount above_assigned_;
  WriteWindow::Share window_;
  int writes_under_way_ = 0;
  std::vector<std::uint64_t> writing_to_;  // segment numbers
};

}  // namespace ringtail::queue::store
