// Finds the numbers of the messages that are alive in a queue's segments. It reads only those
// segments whose table entry does not tell: the ones with gaps, or with the numbers of other lanes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "queue/store/backlog_reader.h"
#include "queue/store/range_set.h"

namespace ringtail::queue::store {

// On the store's shard; ends before the store.
class LiveScan {
 public:
  // Begins above `above`. `moved`: step() may continue.
  LiveScan(QueueStore& store, std::size_t lanes, std::uint64_t above, std::function<void()> moved)
      : store_(store), lanes_(lanes), moved_(std::move(moved)), reached_(above) {}

  enum class Step : std::uint8_t {
    kAdvanced,  // reached() has grown
    kLater,     // it is reading
    kFailed     // a segment cannot be read; the log says why
  };
  // Adds the next numbers to `alive`, at most those of one segment that must be read. `up_to` is
  // above reached(), not above the store's written(), and does not fall from call to call. A
  // message that leaves the queue meanwhile may be among them.
  Step step(std::uint64_t up_to, RangeSet& alive);
  // All numbers up to here have been added.
  std::uint64_t reached() const { return reached_; }

 private:
  void take_from_table(std::uint64_t up_to, RangeSet& alive);
  Step read(RangeSet& alive);

  QueueStore& store_;
  const std::size_t lanes_;
  const std::function<void()> moved_;
  std::uint64_t reached_;
  std::uint64_t reading_up_to_ = 0;
  std::unique_ptr<BacklogReader> reader_;  // while it is below reading_up_to_
};

}  // namespace ringtail::queue::store
