#include "queue/store/memory_budget.h"

#include <algorithm>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::queue::store {

namespace {

// While the node is over budget. Waking a holder may start a write, so few are woken at a time.
constexpr std::uint64_t kReclaimMs = 10;
constexpr std::size_t kLookedAtAtOnce = 1024;
constexpr std::size_t kWokenAtOnce = 128;
// Otherwise, on a shard that holds anything: other shards may need the memory by then.
constexpr std::uint64_t kWatchMs = 1000;
// The gauge is a sum over all threads, so it is read only after so much growth.
constexpr std::uint64_t kGaugeStepBytes = 256 * 1024;

}  // namespace

MemoryBudget::MemoryBudget(runtime::Shard& shard, std::uint64_t bytes, NodeMemory* node)
    : shard_(shard),
      node_(node),
      budget_(bytes),
      timer_(shard.env().timers().make([this] { check(); })) {}

void MemoryBudget::set_limits(std::uint64_t bytes, std::uint64_t short_above) {
  budget_ = bytes;
  short_above_ = short_above;
  look_at_gauge();
  changed();
}

void MemoryBudget::look_at_gauge() {
  looked_at_bytes_ = reported_bytes();
  memory_is_short_ = memory_is_short_now();
  const std::uint64_t reported = of_node().bytes;
  const auto used =
      static_cast<std::uint64_t>(std::max<std::int64_t>(runtime::MemoryGauge::total(), 0));
  memory_is_ample_ = !memory_is_short_ && used < budget_ / 2 && used < reported / 2;
}

bool MemoryBudget::memory_is_short_now() const {
  const std::int64_t used = runtime::MemoryGauge::total();
  return used > 0 && static_cast<std::uint64_t>(used) > short_above_;
}

MemoryBudget::Usage MemoryBudget::of_shard() const {
  if (!memory_is_short_) return with_store_;
  return {with_store_.bytes + without_store_.bytes, with_store_.holders + without_store_.holders};
}

MemoryBudget::Usage MemoryBudget::of_node() const {
  return node_ == nullptr ? of_shard() : Usage{node_->bytes.sum(), node_->holders.sum()};
}

void MemoryBudget::update(MemoryHolder& holder, std::uint64_t bytes, bool has_store) {
  const bool counted = counts(holder);
  Usage& before = holder.has_store_ ? with_store_ : without_store_;
  before.bytes -= holder.bytes_;
  before.holders -= holder.bytes_ > 0 ? 1 : 0;
  if (holder.bytes_ == 0 && bytes > 0) holders_.push_back(holder);
  if (holder.bytes_ > 0 && bytes == 0) holders_.erase(holders_.iterator_to(holder));
  holder.bytes_ = bytes;
  holder.has_store_ = has_store;
  Usage& after = has_store ? with_store_ : without_store_;
  after.bytes += bytes;
  after.holders += bytes > 0 ? 1 : 0;
  looked_at_bytes_ = std::min(looked_at_bytes_, reported_bytes());
  if (reported_bytes() > looked_at_bytes_ + kGaugeStepBytes) look_at_gauge();
  if (counted || counts(holder) || timer_ms_ == 0) changed();
}

void MemoryBudget::changed() {
  const Usage here = of_shard();
  if (node_ != nullptr) {
    node_->bytes.set(shard_.id(), here.bytes);
    node_->holders.set(shard_.id(), here.holders);
  }
  if (holders_.empty()) return;
  if (here.bytes > 0 && is_exceeded()) return check_in(kReclaimMs);
  if (node_ != nullptr || short_above_ != UINT64_MAX || memory_is_ample_) check_in(kWatchMs);
}

void MemoryBudget::check_in(std::uint64_t delay_ms) {
  if (timer_ms_ != 0 && timer_ms_ <= delay_ms) return;
  timer_ms_ = delay_ms;
  timer_->start(delay_ms);
}

std::uint64_t MemoryBudget::allowance(const MemoryHolder& holder) const {
  const Usage used = of_node();
  const std::uint64_t others =
      used.bytes - std::min(used.bytes, counts(holder) ? holder.bytes_ : 0);
  const std::uint64_t unused = budget_ - std::min(budget_, others);
  const std::uint64_t share =
      std::max(budget_ / std::max<std::uint64_t>(used.holders, 2), unused / 2);
  return memory_is_ample_ ? std::max(share, holder.bytes_ + kGaugeStepBytes) : share;
}

void MemoryBudget::check() {
  look_at_gauge();
  timer_ms_ = 0;
  changed();
  if (!is_exceeded()) return;
  std::size_t woken = 0;
  for (std::size_t left = std::min(holders_.size(), kLookedAtAtOnce);
       left > 0 && woken < kWokenAtOnce; --left) {
    MemoryHolder& holder = holders_.front();
    holders_.splice(holders_.end(), holders_, holders_.begin());
    if (!counts(holder) || holder.bytes_ <= allowance(holder)) continue;
    holder.memory_wanted();
    ++woken;
  }
  // A holder that frees anything reports it, which brings the next check forward. Those that cannot
  // are not woken all the time.
  timer_ms_ = 0;
  if (!holders_.empty()) check_in(holders_.size() > kWokenAtOnce ? 10 * kReclaimMs : kWatchMs);
}

}  // namespace ringtail::queue::store
