// Admits the publishes of a shard's sessions to their queues (decision 0086). Work is counted after
// fan-out, from when a batch is sent until it is settled, so one budget bounds what waits in the
// shards' turns, the links between nodes and the journals.
//
// A flow with little in flight sends at once, from a reserve. The others take turns while the
// budget is used up: fairly among virtual hosts, then among the flows of each.
//
// Work that stays unsettled much longer than the rest stops counting. A queue that is stuck
// therefore cannot keep the budget, and a charge that is never settled does not leak.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "broker/queue_client/fair_queue.h"
#include "broker/queue_client/work_limit.h"
#include "broker/runtime/shard.h"

namespace ringtail::broker {

// The cost of unsettled work from the current generation and the one before.
class RecentWork {
 public:
  std::uint64_t total(std::uint32_t now) const {
    if (now == generation_) return current_ + previous_;
    return now == generation_ + 1 ? current_ : 0;
  }
  void add(std::uint32_t now, std::uint64_t cost) {
    if (now != generation_) *this = {now, 0, total(now)};
    current_ += cost;
  }
  void remove(std::uint32_t added_in, std::uint64_t cost) {
    if (added_in == generation_) current_ -= cost;
    if (added_in + 1 == generation_) previous_ -= cost;
  }

  RecentWork() = default;

 private:
  RecentWork(std::uint32_t generation, std::uint64_t current, std::uint64_t previous)
      : generation_(generation), current_(current), previous_(previous) {}

  std::uint32_t generation_ = 0;
  std::uint64_t current_ = 0;
  std::uint64_t previous_ = 0;
};

// What one batch has taken from the budget.
struct WorkCharge {
  std::uint64_t cost = 0;  // 0: nothing
  std::uint64_t sent_us = 0;
  std::uint32_t generation = 0;
  bool is_light = false;
  bool is_probe = false;
};

// One for each shard, on its thread. It outlives its flows.
class WorkBudget final : private runtime::TurnTask {
 public:
  // A flow is light while its work, sent or not, is at most this.
  static constexpr std::uint64_t kLightCost = std::uint64_t{64} * 1024;
  // What a flow may send in one turn while others wait.
  static constexpr std::uint64_t kQuantum = std::uint64_t{256} * 1024;

  // Permission to send until this cost is reached. The last batch may exceed it.
  struct Grant {
    std::uint64_t cost = 0;  // 0: the flow must wait
    bool is_light = false;
  };

  class Flow {
   public:
    // It has left the line. Called at the end of a turn.
    virtual void take_turn(Grant grant) = 0;

   protected:
    ~Flow() = default;

   private:
    friend class WorkBudget;
    RecentWork in_flight_;
  };

  explicit WorkBudget(runtime::Shard& shard);

  // `cost`: of what the flow has to send. It need not be exact above kQuantum.
  Grant request(Flow& flow, std::uint64_t cost);
  // The flow gets take_turn() later, unless it leaves first. It must not be waiting already.
  void wait(Flow& flow, std::string_view vhost, std::uint64_t cost);
  void leave(Flow& flow) { line_.erase(&flow); }

  WorkCharge charge(Flow& flow, std::uint64_t cost, bool is_light);
  // A flow that feeds many queues causes the work of many flows, and does not count as alone.
  void note_fan_out();
  void settle(Flow& flow, const WorkCharge& charge);

 private:
  void read_clock();
  bool is_alone() const { return now_us_ >= shared_until_us_; }
  std::uint64_t room() const;
  void turn_end() noexcept override;

  runtime::Shard& shard_;
  const std::unique_ptr<runtime::Timer> timer_;  // runs while flows wait
  WorkLimit limit_;
  FairQueue<Flow*> line_;
  RecentWork light_;
  RecentWork heavy_;
  std::uint64_t now_us_ = 0;
  std::uint32_t generation_ = 0;
  std::uint64_t generation_began_us_ = 0;
  const Flow* last_sender_ = nullptr;  // only compared
  std::uint64_t shared_until_us_ = 0;
  bool ticking_ = false;
};

}  // namespace ringtail::broker
