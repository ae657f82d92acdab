// Charges a queue's unacknowledged and requeued messages, whose bookkeeping cannot be paged out, to
// the node's budget for them (docs/decisions/0089-memory-accounts.md). While memory is short and
// the queue has no room in that budget, its consumers are rationed. A part of its queue, on the
// queue's shard.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/runtime/memory_account.h"
#include "broker/runtime/timer.h"

namespace ringtail::queue {

class Dispatcher;
struct QueueCore;

class UnackedBudget {
 public:
  // A slot in the queue and one in the session, a small message or the stand-in of a large one, and
  // a delivery count.
  static constexpr std::uint64_t kMessageBytes = 320;

  UnackedBudget(QueueCore& core, Dispatcher& dispatcher) : core_(core), dispatcher_(dispatcher) {}

  // Call this at the end of each turn of the queue, before its links are flushed. It may deliver.
  void review();

 private:
  struct Charge {
    explicit Charge(QueueCore& core);
    runtime::MemoryAccount account;
    const std::unique_ptr<runtime::Timer> retry;
    std::uint64_t changed_ms = 0;  // the charge or the ration
  };

  bool is_memory_short() const;
  std::uint16_t next_ration() const;
  void set_ration(std::uint16_t ration);

  QueueCore& core_;
  Dispatcher& dispatcher_;
  std::unique_ptr<Charge> charge_;  // null: the queue has never had more than a ration
};

}  // namespace ringtail::queue
