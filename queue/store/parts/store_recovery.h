// Rebuilds a store at a node's start from its index and its records in the journals. It reads a
// segment only when the index's count of live messages may be out of date.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "queue/store/parts/backlog_loader.h"
#include "queue/store/parts/checkpointer.h"
#include "queue/store/parts/compactor.h"
#include "queue/store/parts/store_core.h"

namespace ringtail::queue::store {

// Owned by its QueueStore for the duration of restore().
class StoreRecovery {
 public:
  // The parts that receive the recovered state.
  struct Parts {
    JournalWriter& journal;
    RedeliveryMarks& marks;
    BodyLinker& linker;
    SegmentWriter& writer;
    Checkpointer& checkpointer;
    Compactor& compactor;
    BacklogLoader& loader;
  };
  // May run inside start(), and may destroy the recovery and its store.
  using Done = std::function<void(RestoredQueue&)>;

  // See QueueStore::restore() for `takes_any`.
  StoreRecovery(StoreCore& core, Parts parts, JournaledQueue journaled, bool takes_any, Done done);

  void start();

 private:
  // A queue has its own journal if an earlier start found it damaged.
  void read_own_journal();
  void take_own_journal(std::span<const std::uint8_t> content);
  void read_name();
  // Moves another queue's directory out of the way, intact.
  void set_aside(const std::string& why);
  void read_index();
  // An earlier run may have renamed the index without syncing that.
  void sync_directory();
  runtime::Status take_index(std::span<const std::uint8_t> content);
  runtime::Status check_restored();
  // Whether the file is there with at least `bytes`. Sets `size` if so.
  runtime::Status check_file(const std::string& path, std::uint64_t bytes, std::uint64_t& size);
  // A removed message may never have been in a segment, so affected segments must be recounted.
  void apply_removals();
  void count_next();
  runtime::Status count(Segment& segment, std::span<const std::uint8_t> content);
  void finish(const runtime::Status& damage);

  StoreCore& core_;
  const Parts parts_;
  FormerRuns& former_;
  JournaledQueue journaled_;
  const bool takes_any_;
  Done done_;
  std::uint64_t next_ = 1;                 // above every message number found so far
  std::vector<std::uint64_t> body_files_;  // the segment numbers of those in the directory
  std::vector<std::uint64_t> to_count_;    // segment numbers
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue::store
