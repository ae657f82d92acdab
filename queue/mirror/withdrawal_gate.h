// When a mirrored queue may report that messages are purged or cancelled: when no replica that
// could become master would still have them after a crash.
#pragma once

#include "queue/classic/features/purge_replies.h"
#include "queue/classic/features/withdrawals.h"
#include "queue/replica/confirm_gate.h"
#include "queue/replica/lease.h"
#include "queue/replica/membership.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

// What the decision depends on, borrowed from a Master for one call.
struct WithdrawalGate {
  Membership& own;
  ConfirmGate& confirms;
  Lease& lease;
  store::QueueStore* store;  // null: the master has nothing on disk
  bool too_few_in_sync;
  bool has_unlogged_changes;  // they will be the next entry

  // Replies to the request that waits for the replicas, if there is one and that is safe.
  void release(Withdrawals& withdrawals);
  void release(PurgeReplies& purges);

 private:
  // Sets `awaited` to the entry with the latest removals, if it is not set.
  bool is_safe(Withdrawals::AwaitedEntry& awaited);
};

// A mirror does not normally wait for removals to reach its disk. This makes the next
// QueueStore::take_published() cover them. `store` may be null.
void await_removals(store::QueueStore* store);

}  // namespace ringtail::queue
