// What the mirrored queues of a shard share, and what they ask of the rest of the node.
#pragma once

#include <cstdint>
#include <functional>

#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "gm/directory.h"
#include "gm/member.h"
#include "queue/classic/outbox.h"
#include "queue/discard.h"
#include "queue/mirror/cut_tails.h"
#include "queue/removals.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue {

// Asks the metadata for another view of the queue. It may be lost; the views that follow tell.
using ProposeView =
    std::function<void(const cluster::metadata::QueueRecord&, const gm::ViewChange&)>;

// Since the node began: how often a copy of this shard became the master in another's place, and
// how often of those it lacked something that may have been lost with others.
struct Promotions {
  std::uint64_t all = 0;
  std::uint64_t lossy = 0;
};

// All of it outlives the queues.
struct MirrorServices {
  runtime::Shard& shard;
  const cluster::metadata::View& view;
  Removals& removals;
  Discard& discard;
  Outboxes& outboxes;
  store::StoreShard* stores;
  CutTails* cut_tails;  // null as `stores` is
  Promotions& promotions;
  ProposeView propose;
  // Nobody else leads in this node's place yet. None: the node is asked by nobody.
  std::function<bool()> holds_lease = {};
  gm::MemberOptions ring;  // its sizes
};

}  // namespace ringtail::queue
