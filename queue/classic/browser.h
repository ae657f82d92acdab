// Replies to Browse requests: lists a queue's ready messages in delivery order, from memory and
// from segments, and changes nothing. A page is not a snapshot, because the queue keeps working
// while the disk is read.
//
// For a backup it lists every message by position instead, whatever its state. A message keeps its
// position for life, so none is missed because it is delivered, requeued or paged between two
// pages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/status.h"
#include "queue/classic/features/parked_messages.h"
#include "queue/classic/queue_state.h"
#include "queue/common/letters.h"
#include "queue/store/range_reader.h"

namespace ringtail::queue {

// Owned by its queue, on the queue's shard, and destroyed before the queue's store. It serves one
// request at a time, so that it holds one page and one read at most.
class Browser {
 public:
  struct Owner {
    std::function<store::QueueStore*()> store;
    std::function<const ParkedMessages*()> parked;  // null: there are none
    // Sets the flags and the expiry as a delivery would. False: the message is not ready, but a
    // dead letter on its way out.
    std::function<bool(BrowsedMessage&, Terms)> describe;
    std::function<Terms(const store::StoredMessage&)> terms_of;
    std::function<void(const runtime::Address&, runtime::LetterPtr)> reply;

    // For BrowseRange::everything.
    std::function<void(std::uint64_t, const QueueState::Visit&)> visit_above;  // as StoreOwner's
    std::function<std::uint64_t()> now_ms;
    std::function<std::uint64_t()> forwarded_up_to;
    std::function<bool()> holds_lease;
  };

  Browser(const QueueState& state, Owner owner) : state_(state), owner_(std::move(owner)) {}

  void browse(const Browse& letter);
  // Fails the requests that are waiting.
  void refuse_all(Answer answer);

 private:
  struct Request {
    runtime::Address from;
    BrowseRange range;
    std::unique_ptr<Browsed> reply;
    std::size_t bytes = 0;
    std::size_t reads = 0;
    bool listed = false;  // only released bodies are still to be read
  };

  void resume();
  // Lists what lies before the paged messages of the lane.
  void list_head(Request& request) const;
  // Each returns false if it waits for the disk.
  bool list(Request& request);
  bool list_paged(Request& request, std::uint8_t lane);
  bool read_released(Request& request);
  bool list_everything(Request& request);
  bool list_written(Request& request, std::uint64_t last);
  // Lists the rest of the lane, which is in memory.
  void list_unwritten(Request& request) const;
  // False: the page is complete.
  bool add(Request& request, const Entry& entry, Terms terms) const;
  bool add_whole(Request& request, const Entry& entry, Terms terms) const;
  // False: there is nothing to read, and `take` will not run.
  bool read(Position first, std::uint64_t last,
            std::function<void(std::vector<store::StoredMessage>&)> take);
  void finish_first(Answer answer);

  const QueueState& state_;
  const Owner owner_;
  std::deque<Request> requests_;
  std::unique_ptr<store::RangeReader> reader_;  // null: no read is in progress
};

}  // namespace ringtail::queue
