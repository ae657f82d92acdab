// Reads back the bodies of messages that were released from memory while they were unacknowledged
// or requeued (Message::without_body()), when they are delivered again or dead-lettered, or when
// their consumer asks for them.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "queue/classic/queue_state.h"
#include "queue/common/dead_letters.h"
#include "queue/store/scattered_reader.h"

namespace ringtail::queue {

// Owned by its queue. Ends before the queue's store and state.
class ReleasedBodies {
 public:
  // A message that has died and waits to be dead-lettered.
  struct Dying {
    Entry entry;
    Terms terms;
    DeathReason reason;
  };
  struct Owner {
    std::function<void(Dying)> dead_letter;  // it has its body again
    // A read is over. kCorrupt: a message is not on the disk.
    std::function<void(const runtime::Status&)> read_done;
  };

  ReleasedBodies(store::QueueStore& store, QueueState& state, Owner owner)
      : store_(store), reader_(store), state_(state), owner_(std::move(owner)) {}

  // Messages are dead-lettered in the order of these calls, whether or not they lack their bodies.
  void add_dying(Dying dying) { dying_.push_back(std::move(dying)); }
  const std::deque<Dying>& dying() const { return dying_; }

  // Starts to read about `bytes` of bodies, unless a read is in progress: those of dying messages,
  // or else, with `redeliver`, those of the next requeued ones.
  void read_next(std::size_t bytes, bool redeliver);
  // Requeued messages up to this position have just been read, and should not be released again.
  Position read_up_to() const { return read_up_to_; }
  // As ScatteredReader::read(), independently of read_next(). It abandons its own earlier read.
  void read_unacknowledged(std::vector<Position> positions,
                           std::function<void(std::vector<store::StoredMessage>&)> done);

 private:
  void take(const std::vector<Position>& wanted, std::vector<store::StoredMessage>& messages);

  store::QueueStore& store_;
  store::ScatteredReader reader_;
  std::unique_ptr<store::ScatteredReader> unacknowledged_reader_;
  QueueState& state_;
  Owner owner_;
  std::deque<Dying> dying_;
  Position read_up_to_ = 0;
};

}  // namespace ringtail::queue
