// What is written down of a queue's dead letters while they are on their way to other queues
// (outbox.h): in the journal, for a restart.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/runtime/ids.h"
#include "queue/common/dead_letters.h"
#include "queue/common/entry.h"

namespace ringtail::queue {

// A queue that a dead letter goes to; in the vhost of the queue that it comes from.
struct OutboxTarget {
  runtime::Qid qid;
  std::string name;
  friend bool operator==(const OutboxTarget&, const OutboxTarget&) = default;
};

// The only target of an at-least-once dead letter that has none yet. It has no name.
inline constexpr runtime::Qid kNoTarget{};

// Dead letters with numbers that follow each other, which died of the same and go to the same
// queues. Or that there may have been some with all numbers before `first`.
struct OutboxRun {
  std::uint64_t first = 0;  // the number of the first
  DeathReason reason = DeathReason::kRejected;
  std::vector<OutboxTarget> targets;
  std::vector<Position> positions;  // in the queue that they come from
  bool is_end() const { return targets.empty(); }
};

}  // namespace ringtail::queue
