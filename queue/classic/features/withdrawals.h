// Serves Withdraw requests: removes messages from a delay queue before they are due.
//
// A message can be removed as long as it is in the Schedule. One that is in the outbox is on its
// way to its targets, and is left alone. The reply waits until the removal is on this node's disk
// and, if the queue is mirrored, until the master releases it (queue/mirror/withdrawal_gate.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "queue/classic/due_index.h"
#include "queue/classic/queue_backing.h"
#include "queue/classic/queue_core.h"
#include "queue/common/letters.h"
#include "queue/store/scattered_reader.h"

namespace ringtail::queue {

// Owned by its queue, on the queue's shard, and destroyed before the queue's store. It serves one
// request at a time, so no reply relies on an earlier removal that may still be lost.
class Withdrawals {
 public:
  // The last ring entry that the replicas must have on disk. None: the master has not chosen it.
  using AwaitedEntry = std::optional<std::uint64_t>;

  Withdrawals(QueueCore& core, QueueBacking& backing) : core_(core), backing_(backing) {}

  void add(const Withdraw& letter);
  // Does a bounded amount of work. To be called at the end of each of the queue's turns.
  void resume();
  void refuse_all(Answer answer);

  // Not null: the first request only waits for the other replicas.
  AwaitedEntry* awaited_entry();
  // Replies to the first request. Unless the answer is kOk, its messages may or may not be removed.
  void finish_first(Answer answer);

 private:
  enum class Step : std::uint8_t { kLookUp, kSearch, kAwaitDisk, kAwaitReplicas };
  struct Request {
    runtime::Address from;
    std::vector<Position> positions;
    std::unique_ptr<Withdrawn> reply;
    Step step = Step::kLookUp;
    std::size_t looked_up = 0;  // of the positions
    // Stored messages that the index does not have at their stored time: they are in the outbox,
    // or the wall clock was stepped.
    std::map<std::uint64_t, store::MessageFacts> unplaced = {};
    Due searched_up_to = {};
    store::JournalPosition written = 0;
    AwaitedEntry entry = {};
  };

  Answer fault() const;
  // Each returns false if the request has to wait.
  bool advance(Request& request);
  bool look_up(Request& request);
  bool search(Request& request);
  void take_stored(std::vector<store::StoredMessage>& messages);
  void remove(Request& request, Due due, const store::MessageFacts& facts);

  QueueCore& core_;
  QueueBacking& backing_;
  std::deque<Request> requests_;
  std::unique_ptr<store::ScatteredReader> reader_;  // null: no read is in progress
};

}  // namespace ringtail::queue
