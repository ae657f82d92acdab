// Delays reading a large message from the disk for a consumer while the node has no room for it and
// stalled connections hold much output. Each stalled consumer keeps one message of any size in
// memory, whatever its window. A part of its queue, on the queue's shard.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/runtime/timer.h"

namespace ringtail::queue {

struct QueueCore;

class LargeReadGate {
 public:
  explicit LargeReadGate(QueueCore& core) : core_(core) {}

  // Whether the next message may be read, or stay in memory. If not, the queue gets another turn
  // soon. No message waits longer than a few seconds.
  bool is_open();

 private:
  struct Wait {
    std::uint64_t until_ms = 0;
    std::uint64_t deliveries = 0;  // of the queue, when the wait began
    std::unique_ptr<runtime::Timer> retry;
  };

  bool lacks_room() const;

  QueueCore& core_;
  std::unique_ptr<Wait> wait_;  // null: no message waits
};

}  // namespace ringtail::queue
