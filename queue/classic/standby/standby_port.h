// Serves the requests of a standby's link (queue/common/feed.proto) to one classic queue, at either
// site, one at a time.
//
// A reply that reports a change follows a write of the StandbyRow. It leaves when that row, and so
// everything before it, is on the disks of all in-sync replicas. The primary thus passes on nothing
// that a failover could undo, and the standby acknowledges nothing that one could lose.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "queue/classic/features/purge_replies.h"
#include "queue/classic/standby/feed.h"
#include "queue/classic/standby/follower.h"

namespace ringtail::queue {

// Owned by its QueueProcess from the first request on. Ends before the queue's store.
class StandbyPort {
 public:
  StandbyPort(QueueParts& queue, PurgeReplies& safe_replies);

  void handle(const FeedRequest& request);
  // To be called at the end of each of the queue's turns.
  void resume();
  // Ends the session, and fails the call in progress.
  void close(const char* reason);

 private:
  struct Pending {
    runtime::Address from;
    RequestId request = 0;
    wire::FeedCall call;
    wire::FeedResult result;
  };

  const char* refusal(const wire::FeedCall& call) const;
  bool has_lost() const;
  void begin_session(const wire::FeedCall& call);
  void open();
  void begin_read();
  void begin_apply();
  void finish_read();
  void reply(const wire::FeedResult& result);
  void reply_when_safe();

  QueueParts& queue_;
  PurgeReplies& safe_replies_;
  const std::unique_ptr<runtime::Timer> idle_timer_;
  std::optional<std::uint64_t> session_;
  std::uint64_t next_sequence_ = 0;
  std::optional<Pending> pending_;
  std::unique_ptr<Feed> feed_;
  std::unique_ptr<Follower> follower_;
};

}  // namespace ringtail::queue
