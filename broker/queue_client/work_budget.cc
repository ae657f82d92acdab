#include "broker/queue_client/work_budget.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/buggify.h"

namespace ringtail::broker {

namespace {

// A generation lasts this long, or twice the usual delay.
constexpr std::uint64_t kGenerationMinUs = 50'000;
constexpr std::uint64_t kLineTickMs = 25;
// A flow is alone when no other has sent for this long.
constexpr std::uint64_t kAloneAfterUs = 1'000'000;
// A light flow may use this part of what is left of the reserve, so the lightest always find room.
constexpr std::uint64_t kReserveParts = 4;

}  // namespace

WorkBudget::WorkBudget(runtime::Shard& shard)
    : shard_(shard),
      timer_(shard.env().timers().make([this] { shard_.flush_batches_at_turn_end(*this); })) {}

void WorkBudget::read_clock() {
  now_us_ = shard_.env().clock().monotonic_ns() / 1000;
  const std::uint64_t length_us = std::max(kGenerationMinUs, 2 * limit_.delay_us());
  if (now_us_ - generation_began_us_ < length_us) return;
  ++generation_;
  generation_began_us_ = now_us_;
}

std::uint64_t WorkBudget::room() const {
  const std::uint64_t limit = limit_.value(is_alone());
  return limit - std::min(limit, heavy_.total(generation_));
}

WorkBudget::Grant WorkBudget::request(Flow& flow, std::uint64_t cost) {
  read_clock();
  if (RT_BUGGIFY(0.1)) return {};
  const std::uint64_t own = flow.in_flight_.total(generation_) + cost;
  if (own <= kLightCost &&
      light_.total(generation_) + kReserveParts * own <= limit_.value(is_alone())) {
    return {cost, true};
  }
  if (!line_.empty() || room() == 0) return {};
  return {std::max(room(), kQuantum), false};
}

void WorkBudget::wait(Flow& flow, std::string_view vhost, std::uint64_t cost) {
  line_.push(vhost, &flow, std::min(cost, kQuantum));
  limit_.note_waiting();
  if (!std::exchange(ticking_, true)) timer_->start(kLineTickMs, kLineTickMs);
  if (room() > 0 && !RT_BUGGIFY(0.5)) shard_.flush_batches_at_turn_end(*this);
}

WorkCharge WorkBudget::charge(Flow& flow, std::uint64_t cost, bool is_light) {
  read_clock();
  if (std::exchange(last_sender_, &flow) != &flow) shared_until_us_ = now_us_ + kAloneAfterUs;
  const bool is_probe = !is_light && limit_.probes(heavy_.total(generation_), is_alone());
  (is_light ? light_ : heavy_).add(generation_, cost);
  flow.in_flight_.add(generation_, cost);
  return {cost, now_us_, generation_, is_light, is_probe};
}

void WorkBudget::note_fan_out() { shared_until_us_ = now_us_ + kAloneAfterUs; }

void WorkBudget::settle(Flow& flow, const WorkCharge& charge) {
  if (charge.cost == 0) return;
  read_clock();
  (charge.is_light ? light_ : heavy_).remove(charge.generation, charge.cost);
  flow.in_flight_.remove(charge.generation, charge.cost);
  limit_.add_sample(charge.cost, now_us_ - charge.sent_us, charge.is_probe);
  if (!line_.empty()) {
    limit_.note_waiting();
    shard_.flush_batches_at_turn_end(*this);
  }
  if (limit_.is_due(now_us_)) limit_.adjust({now_us_, shard_.env().clock().wall_ms()}, is_alone());
}

void WorkBudget::turn_end() noexcept {
  read_clock();
  while (!line_.empty() && room() > 0) {
    Flow* const flow = line_.pop();
    const std::uint64_t cost = line_.empty() ? std::max(room(), kQuantum) : kQuantum;
    flow->take_turn({RT_BUGGIFY(0.3) ? 1 : cost, false});
  }
  if (line_.empty() && std::exchange(ticking_, false)) timer_->stop();
}

}  // namespace ringtail::broker
