// The node's budget for messages that queues and mirrors hold in memory although the disk could
// hold them (docs/decisions/0028-memory-budget.md).
//
// Each holder reports what it has and is told its allowance: an equal share of the budget, or half
// of what the others leave unused if that is more. Above its allowance it pages out. While the node
// is over budget, holders above their allowance are woken, so that idle queues page out too.
//
// Holders count a shared body once each, so their sum can be far above the memory in use. While the
// MemoryGauge is below half of the budget, no holder is above its allowance.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <memory>

#include "broker/runtime/memory_account.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/shard_tally.h"

namespace ringtail::queue::store {

// What all shards of a node have reported.
struct NodeMemory {
  explicit NodeMemory(std::size_t shards) : bytes(shards), holders(shards), pools(shards) {}
  runtime::ShardTally bytes;
  runtime::ShardTally holders;
  runtime::PoolTallies pools;
};

// A queue or a mirror. It must report 0 bytes before it is destroyed.
class MemoryHolder {
 public:
  MemoryHolder() = default;
  MemoryHolder(const MemoryHolder&) = delete;
  MemoryHolder& operator=(const MemoryHolder&) = delete;

  // It is above its allowance. It must not call the budget from here.
  virtual void memory_wanted() noexcept = 0;

 protected:
  ~MemoryHolder() = default;

 private:
  friend class MemoryBudget;
  boost::intrusive::list_member_hook<> hook_;
  std::uint64_t bytes_ = 0;
  bool has_store_ = false;
};

// One shard's view of the budget, on its thread.
class MemoryBudget {
 public:
  // `node` outlives it; null: this shard has the whole budget.
  MemoryBudget(runtime::Shard& shard, std::uint64_t bytes, NodeMemory* node);

  // `short_above`: of the MemoryGauge; see memory_is_short().
  void set_limits(std::uint64_t bytes, std::uint64_t short_above);
  std::uint64_t bytes() const { return budget_; }
  // The node is near its high watermark. Only then do holders without a store count, and make one.
  bool memory_is_short() const { return memory_is_short_; }
  // The same, from a fresh reading of the gauge.
  bool memory_is_short_now() const;

  void report(MemoryHolder& holder, std::uint64_t bytes, bool has_store) {
    if (bytes != holder.bytes_ || has_store != holder.has_store_) update(holder, bytes, has_store);
  }
  std::uint64_t allowance(const MemoryHolder& holder) const;

  // The budgets for memory that cannot be paged out.
  runtime::MemoryPools& pools() { return pools_; }

 private:
  struct Usage {
    std::uint64_t bytes = 0;
    std::uint64_t holders = 0;
  };

  void update(MemoryHolder& holder, std::uint64_t bytes, bool has_store);
  void look_at_gauge();
  void changed();
  void check_in(std::uint64_t delay_ms);
  void check();
  bool counts(const MemoryHolder& holder) const { return holder.has_store_ || memory_is_short_; }
  std::uint64_t reported_bytes() const { return with_store_.bytes + without_store_.bytes; }
  bool is_exceeded() const { return !memory_is_ample_ && of_node().bytes > budget_; }
  Usage of_shard() const;
  Usage of_node() const;

  runtime::Shard& shard_;
  NodeMemory* const node_;
  runtime::MemoryPools pools_{node_ == nullptr ? nullptr : &node_->pools, shard_.id()};
  std::uint64_t budget_;
  std::uint64_t short_above_ = UINT64_MAX;
  std::uint64_t looked_at_bytes_ = 0;  // reported_bytes() at the last look at the gauge
  bool memory_is_short_ = false;
  bool memory_is_ample_ = false;
  Usage with_store_;
  Usage without_store_;
  // Those that hold anything, in the order in which they are next looked at.
  boost::intrusive::list<
      MemoryHolder, boost::intrusive::member_hook<
                        MemoryHolder, boost::intrusive::list_member_hook<>, &MemoryHolder::hook_>>
      holders_;
  std::unique_ptr<runtime::Timer> timer_;
  std::uint64_t timer_ms_ = 0;  // the delay that it was started with; 0: it does not run
};

}  // namespace ringtail::queue::store
