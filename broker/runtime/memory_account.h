// Memory that clients can grow, charged to an owner within a node-wide budget
// (docs/decisions/0089-memory-accounts.md). A MemoryAccount cannot exist without a budget and a
// virtual host. Everything here but PoolTallies is used on one shard's thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "broker/runtime/memory_gauge.h"
#include "broker/runtime/shard_tally.h"

namespace ringtail::runtime {

// One shard's view of the node's budget for one kind of state. Outlives its accounts.
class MemoryPool {
 public:
  // Whether the pool adds its bytes to the MemoryGauge, or they are counted where they are
  // allocated.
  enum class Gauged : std::uint8_t { kByPool, kElsewhere };

  // `tally` outlives it. Null: the node has no other shards.
  MemoryPool(ShardTally* tally, ShardId shard, Gauged gauged = Gauged::kByPool)
      : tally_(tally), shard_(shard), feeds_gauge_(gauged == Gauged::kByPool) {}
  MemoryPool(const MemoryPool&) = delete;
  MemoryPool& operator=(const MemoryPool&) = delete;

  void set_limit(std::uint64_t bytes) {
    limit_ = bytes;
    replace(0, 0);
  }
  std::uint64_t limit() const { return limit_; }
  // On all shards.
  std::uint64_t used() const { return tally_ == nullptr ? own_ : tally_->sum(); }

 private:
  friend class MemoryAccount;
  struct Vhost {
    std::uint64_t bytes = 0;
    std::size_t accounts = 0;
  };
  using Vhosts = std::map<std::string, Vhost, std::less<>>;

  // State that was stored or replicated can exceed the limit. Blocking publishers would not free
  // it, so the excess does not count towards the memory alarm.
  void replace(std::uint64_t before, std::uint64_t after) {
    own_ = own_ - before + after;
    if (tally_ != nullptr) tally_->set(shard_, own_);
    if (!feeds_gauge_) return;
    const std::uint64_t part = limit_ / (tally_ == nullptr ? 1 : tally_->shards());
    const std::uint64_t gauged = own_ <= part || used() <= limit_ ? own_ : part;
    MemoryGauge::add(static_cast<std::int64_t>(gauged) - static_cast<std::int64_t>(gauged_));
    gauged_ = gauged;
  }

  ShardTally* const tally_;
  const ShardId shard_;
  const bool feeds_gauge_;
  std::uint64_t limit_ = UINT64_MAX;
  std::uint64_t own_ = 0;
  std::uint64_t gauged_ = 0;
  Vhosts vhosts_;
};

// What one owner has of a pool, until the account is destroyed.
class MemoryAccount {
 public:
  // An account may grow to this size while the pool has any room at all.
  static constexpr std::uint64_t kFloorBytes = std::uint64_t{8} * 1024;

  MemoryAccount(MemoryPool& pool, std::string_view vhost)
      : pool_(pool), vhost_(pool.vhosts_.try_emplace(std::string(vhost)).first) {
    ++vhost_->second.accounts;
  }
  // A part of `owner`, which outlives it: a consumer of a stream, for example.
  explicit MemoryAccount(MemoryAccount* owner)
      : pool_(owner->pool_), vhost_(owner->vhost_), owner_(owner) {}
  MemoryAccount(const MemoryAccount&) = delete;
  MemoryAccount& operator=(const MemoryAccount&) = delete;
  ~MemoryAccount() {
    set(0);
    if (owner_ == nullptr && --vhost_->second.accounts == 0) pool_.vhosts_.erase(vhost_);
  }

  const MemoryPool& pool() const { return pool_; }
  // With its parts.
  std::uint64_t bytes() const { return bytes_; }

  // How much it may add now. This is a dynamic threshold (Choudhury and Hahne, 1998): what the
  // account, its owners and its virtual host have must together stay below what is free, so the
  // largest stop first and leave room for the others. The last quarter is kept for the floors.
  std::uint64_t room() const {
    const std::uint64_t used = pool_.used();
    std::uint64_t taken = used + vhost_->second.bytes;
    std::uint64_t terms = 2;
    for (const MemoryAccount* one = this; one != nullptr; one = one->owner_, ++terms) {
      taken += one->bytes_;
    }
    const auto left = [](std::uint64_t of, std::uint64_t gone) { return of - std::min(of, gone); };
    return std::max(left(pool_.limit_ - pool_.limit_ / 4, taken) / terms,
                    std::min(left(kFloorBytes, bytes_), left(pool_.limit_, used)));
  }

  // Sets what it has beside its parts. This never fails, because state that has been promised must
  // be kept. Ask room() before promising more.
  void set(std::uint64_t bytes) {
    if (bytes == own_) return;
    for (MemoryAccount* one = this; one != nullptr; one = one->owner_) one->bytes_ += bytes - own_;
    vhost_->second.bytes += bytes - own_;
    pool_.replace(own_, bytes);
    own_ = bytes;
  }

 private:
  MemoryPool& pool_;
  const MemoryPool::Vhosts::iterator vhost_;
  MemoryAccount* const owner_ = nullptr;
  std::uint64_t own_ = 0;
  std::uint64_t bytes_ = 0;
};

// What all shards of a node have charged. Thread-safe.
struct PoolTallies {
  explicit PoolTallies(std::size_t shards)
      : stream_names(shards),
        stream_deliveries(shards),
        queue_deliveries(shards),
        output(shards),
        feeds(shards) {}
  ShardTally stream_names;
  ShardTally stream_deliveries;
  ShardTally queue_deliveries;
  ShardTally output;
  ShardTally feeds;
};

// The pools of one shard. They have no limits until those are set.
struct MemoryPools {
  static constexpr std::uint64_t kFeedBytesMax = std::uint64_t{48} * 1024 * 1024;

  // `node` outlives it. Null: the node has no other shards.
  MemoryPools(PoolTallies* node, ShardId shard)
      : stream_names(node == nullptr ? nullptr : &node->stream_names, shard),
        stream_deliveries(node == nullptr ? nullptr : &node->stream_deliveries, shard),
        queue_deliveries(node == nullptr ? nullptr : &node->queue_deliveries, shard,
                         MemoryPool::Gauged::kElsewhere),
        output(node == nullptr ? nullptr : &node->output, shard, MemoryPool::Gauged::kElsewhere),
        feeds(node == nullptr ? nullptr : &node->feeds, shard, MemoryPool::Gauged::kElsewhere) {}

  void set_watermark(std::uint64_t bytes) {
    stream_names.set_limit(bytes / 4);
    stream_deliveries.set_limit(bytes / 4);
    feeds.set_limit(std::min(bytes / 8, kFeedBytesMax));
  }

  MemoryPool stream_names;       // stored offsets and named publishers
  MemoryPool stream_deliveries;  // the bookkeeping of unsettled deliveries
  MemoryPool queue_deliveries;   // the same of queues, and of their requeued messages
  MemoryPool output;             // what connections with consumers have not written
  MemoryPool feeds;              // changes that standbys have not read yet
  // Of the MemoryGauge: above it, large reads from the disk may be delayed.
  std::uint64_t read_ceiling = UINT64_MAX;
};

}  // namespace ringtail::runtime
