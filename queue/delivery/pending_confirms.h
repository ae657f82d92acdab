// Publishes that a queue has taken and not settled, in their order. They wait until the journal has
// synced them and, when a backlog grows faster than it is written, until segments have caught up.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>

#include "queue/delivery/channel_links.h"
#include "queue/store/journal/journal.h"

namespace ringtail::queue {

class PendingConfirms {
 public:
  struct Batch {
    store::JournalPosition position;  // that the journal must have synced
    std::uint64_t written;            // the message number that segments must have reached
    runtime::Address channel;
    std::uint64_t from;  // the channel's publish numbers
    std::uint64_t up_to;
    std::uint64_t since_ms;
  };

  bool empty() const { return batches_.empty(); }
  // What the newest batch waits for; 0 if there is none.
  store::JournalPosition last_position() const { return empty() ? 0 : batches_.back().position; }
  std::uint64_t last_written() const { return empty() ? 0 : batches_.back().written; }
  // When the oldest batch began to wait; `now_ms` if there is none.
  std::uint64_t since_ms(std::uint64_t now_ms) const {
    return empty() ? now_ms : batches_.front().since_ms;
  }
  // A batch is settled after the earlier ones, so it also waits for their writes.
  void add(Batch batch) {
    batch.written = std::max(batch.written, last_written());
    batches_.push_back(batch);
  }

  // Settles the batches that wait no longer. Returns whether the next one waits for the journal.
  bool settle(ChannelLinks& links, store::JournalPosition synced, std::uint64_t written) {
    for (; !empty(); batches_.pop_front()) {
      const Batch& first = batches_.front();
      if (first.position > synced) return true;
      if (first.written > written) return false;
      links.settle(first.channel, first.up_to);
    }
    return false;
  }
  // For a queue that has been deleted.
  void settle_all(ChannelLinks& links) {
    for (const Batch& one : std::exchange(batches_, {})) links.settle(one.channel, one.up_to);
  }
  // For a queue whose store has failed.
  void reject_all(ChannelLinks& links) {
    for (const Batch& one : std::exchange(batches_, {})) {
      links.reject(one.channel, one.from, one.up_to);
    }
  }
  // The node's next incarnation reuses its addresses, so nothing may be sent to them.
  void drop_node(runtime::NodeId node) {
    std::erase_if(batches_, [node](const Batch& one) { return one.channel.node == node; });
  }

 private:
  std::deque<Batch> batches_;
};

}  // namespace ringtail::queue
