// What a queue that is not plain works by: its options (arguments and policies merged), and how
// often they have acted lately.
#pragma once

#include <array>
#include <cstdint>
#include <limits>

#include "broker/runtime/burst.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/queue_options.h"
#include "queue/common/dead_letters.h"
#include "queue/common/features.h"

namespace ringtail::queue {

// Messages that one queue drops in one round beyond those that come in it: with dead lettering a
// turn of rounds is some milliseconds.
inline constexpr std::uint64_t kDropsPerRound = 8'000 / runtime::kRoundsPerTurn;

// Lives in its queue from the first option, message with an expiration, discard or requeue loop on.
struct Rules {
  static constexpr std::uint64_t kNone = std::numeric_limits<std::uint64_t>::max();

  // Takes over what is asked for now.
  void set(cluster::metadata::QueueOptions asked, const QueueFeatures& enabled);

  cluster::metadata::QueueOptions options;
  QueueFeatures features;
  // The same, ready for use; kNone: no limit.
  std::uint64_t ttl_ms = kNone;
  std::uint64_t max_length = kNone;
  std::uint64_t max_bytes = kNone;
  std::uint64_t delivery_limit = kNone;
  std::uint64_t unused_ms = kNone;
  bool drops_head = false;      // above a limit
  bool refuses = false;         // what would go above a limit
  bool counts_returns = false;  // consumers are told, so the counts are replicated and stored
  bool features_look = false;   // at every publish
  bool paused = false;
  // Every message is looked at when it comes.
  bool looks_at_publishes() const {
    return ttl_ms != kNone || drops_head || refuses || options.max_priority != 0 || features_look;
  }

  // See FlowFacts.
  runtime::Burst rejected;
  runtime::Burst dropped;
  runtime::Burst unrouted;
  runtime::Burst looping;
  std::array<runtime::Burst, kDeathReasons> discarded;
};

}  // namespace ringtail::queue
