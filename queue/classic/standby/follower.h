// Applies one call of the standby's link to a frozen queue: messages under the numbers that they
// have at the primary, then rows, then removals (docs/decisions/0097-standby.md).
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/runtime/status.h"
#include "queue/classic/standby/change_tap.h"
#include "queue/classic/standby/sweeper.h"
#include "queue/common/feed.h"

namespace ringtail::queue {

// Owned by a StandbyPort, for one call. Ends before the queue's store.
class Follower {
 public:
  explicit Follower(QueueParts& queue) : queue_(queue) {}

  // Changes nothing unless the whole call is well formed. Messages that the queue already has are
  // skipped, so a call may be repeated.
  runtime::Status begin(const wire::FeedCall& call);
  // After kLater, the queue gets another turn.
  BacklogWalk::Step advance();

 private:
  runtime::Status read_page(const wire::FeedPage& page, std::vector<CopiedMessage>& messages);

  QueueParts& queue_;
  std::vector<SideRow> rows_;
  std::optional<std::uint64_t> delivered_;
  std::unique_ptr<Sweeper> sweeper_;
};

}  // namespace ringtail::queue
