// What the mirrored queues of a shard share, and what they ask of the rest of the node.
#pragma once

#include <cstdint>
#include <functional>

#include "queue/classic/queue_core.h"
#include "queue/common/waiter.h"
#include "queue/mirror/cut_tails.h"
#include "queue/replica/membership.h"

namespace ringtail::queue {

// Since the node began: how often a copy of this shard became the master in another's place, and
// how often of those it lacked something that may have been lost with others.
struct Promotions {
  std::uint64_t all = 0;
  std::uint64_t lossy = 0;
};

// RC1. Wakes the waiter when the sessions of all reachable nodes have made their claims to the
// masters that this shard knows of now. Never within the call.
using AwaitClaims = std::function<void(Waiter&)>;

// All of it outlives the queues.
struct MirrorServices {
  const QueueServices& queues;
  const ReplicaServices& replicas;
  CutTails* cut_tails;  // null where nothing is kept on a disk
  Promotions& promotions;
  AwaitClaims await_claims = {};  // empty: the node has no sessions (in tests)
};

}  // namespace ringtail::queue
