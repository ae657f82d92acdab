// Goes through all of a queue's messages in the order of their numbers, a portion at a time, while
// the queue serves. It is how a joining mirror and a standby catch up.
//
// A message that leaves the queue while a portion is put together may still be in it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "queue/classic/master_port.h"
#include "queue/store/backlog_reader.h"
#include "queue/store/live_scan.h"

namespace ringtail::queue {

// Ends before the queue's store.
class BacklogWalk {
 public:
  enum class Step : std::uint8_t {
    kDone,
    kLater,   // it waits for the disk; repeat the call after `moved`
    kFailed,  // a segment cannot be read; the log says why
  };
  struct Portion {
    std::size_t& weight;  // grows with each message
    std::size_t limit;    // the portion ends with the message that reaches this weight
    std::function<std::size_t(Position, const Message&)> weight_of;
    // The expiry is in milliseconds since 1970.
    std::function<void(Position, const MessageRef&, std::uint64_t expires_at_ms)> take;
  };

  // `stores`: null where nothing is kept on a disk.
  BacklogWalk(const MasterPort& queue, store::StoreShard* stores, std::function<void()> moved)
      : queue_(queue), stores_(stores), moved_(std::move(moved)) {}

  // Both take messages above `reached` and at most `up_to`, and advance `reached` past them.
  // `alive` is set only with kDone.
  Step list(std::uint64_t& reached, std::uint64_t up_to, store::RangeSet& alive);
  Step read(std::uint64_t& reached, std::uint64_t up_to, const Portion& portion);
  // Before a call with a lower `reached` than the last one.
  void forget();
  // Before a list() that does not repeat the last one.
  void forget_list();

 private:
  Step read_disk(std::uint64_t& reached, std::uint64_t up_to, const Portion& portion);

  const MasterPort& queue_;
  store::StoreShard* const stores_;
  const std::function<void()> moved_;
  std::unique_ptr<store::BacklogReader> reader_;  // null: nothing was read
  std::unique_ptr<store::LiveScan> scan_;         // of the list() that waits,
  store::RangeSet scanned_;                       // and what it has found so far
};

}  // namespace ringtail::queue
