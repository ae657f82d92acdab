// The replies to purges of a mirrored queue, which wait until no replica that could become master
// still has the messages (queue/mirror/withdrawal_gate.h). Owned by the queue's QueueProcess. If
// its master is replaced first, the sessions repeat their purges at the next one.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <utility>

#include "queue/classic/queue_backing.h"

namespace ringtail::queue {

class PurgeReplies {
 public:
  explicit PurgeReplies(QueueBacking& backing) : backing_(backing) {}

  bool empty() const { return waiting_.empty(); }
  void add(const runtime::Address& session, runtime::LetterPtr reply) {
    waiting_.push_back({session, std::move(reply), std::nullopt});
  }
  // `is_safe` gets the ring entry that a reply waits for, and chooses it on the first call. A
  // released reply still waits for this node's disk.
  template <typename IsSafe>
  void release_if(const IsSafe& is_safe) {
    for (; !waiting_.empty() && is_safe(waiting_.front().entry); waiting_.pop_front()) {
      backing_.reply_when_kept(waiting_.front().session, std::move(waiting_.front().reply));
    }
  }
  void release_all() {
    release_if([](const auto&) { return true; });
  }
  template <typename IsGone>
  void drop_if(const IsGone& is_gone) {
    std::erase_if(waiting_, [&is_gone](const Waiting& one) { return is_gone(one.session); });
  }

 private:
  struct Waiting {
    runtime::Address session;
    runtime::LetterPtr reply;
    std::optional<std::uint64_t> entry;
  };

  QueueBacking& backing_;
  std::list<Waiting> waiting_;
};

}  // namespace ringtail::queue
