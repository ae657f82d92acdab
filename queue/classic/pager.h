// Keeps a queue within its share of the memory budget: writes the tail of a backlog to segments,
// drops from memory what is on disk, and reads the head back ahead of the consumers.
//
// A quarter of the allowance is for the head. The rest is for the tail while it is being written,
// and for messages that are unacknowledged or requeued. Owned by its queue while that has a store.
#pragma once

#include <cstdint>

#include "queue/classic/outbox.h"
#include "queue/classic/queue_state.h"
#include "queue/common/discard.h"
#include "queue/delivery/unacked.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

// What a queue reports to the budget. `store` is null if it has none.
inline std::uint64_t budgeted_bytes(const QueueState& state, const Unacked& unacked,
                                    const store::QueueStore* store) {
  return state.waiting_bytes() + state.returned().releasable_bytes() + unacked.releasable_bytes() +
         (store == nullptr ? 0 : store->loader().loading_bytes());
}

// In memory, with a message's overhead.
std::uint64_t mean_ready_size(const QueueState& state);

class Pager {
 public:
  struct Demand {
    std::uint64_t allowance = 0;
    bool needs_next = false;         // a consumer, a get or a rule needs the next message
    const Outbox* outbox = nullptr;  // it may wait for dead letters that are paged out
  };

  Pager(const store::StoreOptions& options, store::QueueStore& store, QueueState& state,
        Unacked& unacked, Discard& discard)
      : options_(options), store_(store), state_(state), unacked_(unacked), discard_(discard) {}

  HeadLimit head_limit(std::uint64_t allowance) const;
  // Pages ready messages out and in. Returns whether it needs another turn at once.
  bool page(const Demand& demand);
  // Releases the bodies of unacknowledged messages, and of requeued ones behind `keep_up_to`, when
  // they take more than half of the allowance. Returns whether it may have released any.
  bool release_bodies(std::uint64_t allowance, Position keep_up_to);

 private:
  bool page_out_tail(std::uint8_t lane, HeadLimit keep, bool urgent);
  void page_head(std::uint8_t lane, HeadLimit keep, bool over_allowance, const Demand& demand);
  std::uint64_t releasable_bytes() const {
    return state_.returned().releasable_bytes() + unacked_.releasable_bytes();
  }

  const store::StoreOptions& options_;
  store::QueueStore& store_;
  QueueState& state_;
  Unacked& unacked_;
  Discard& discard_;
  // At the last release of bodies: what was written, and what could not be released.
  std::uint64_t released_up_to_ = 0;
  std::uint64_t unreleased_bytes_ = 0;
  bool head_evicted_ = false;  // so it is read again only when it is needed
};

}  // namespace ringtail::queue
