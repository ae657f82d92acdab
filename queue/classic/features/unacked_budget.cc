#include "queue/classic/features/unacked_budget.h"

#include <algorithm>

#include "broker/runtime/memory_gauge.h"
#include "queue/classic/dispatcher.h"
#include "queue/classic/queue_core.h"

namespace ringtail::queue {

namespace {

// Nothing tells a queue that others have given memory back.
constexpr std::uint64_t kRationRetryMs = 1000;

}  // namespace

UnackedBudget::Charge::Charge(QueueCore& core)
    : account(core.services.stores->memory().pools().queue_deliveries, core.record->vhost),
      retry(core.shard.env().timers().make([&core] { core.ask_turn(); })) {}

void UnackedBudget::review() {
  if (core_.services.stores == nullptr) return;
  const std::uint64_t count = dispatcher_.unacked().count() + core_.state.returned().all().size();
  const bool exceeds_ration = count >= Consumers::kRation;
  if (charge_ == nullptr) {
    if (!exceeds_ration) return;
    charge_ = std::make_unique<Charge>(core_);
  }
  const std::uint64_t bytes = exceeds_ration ? count * kMessageBytes : 0;
  if (bytes != charge_->account.bytes()) charge_->changed_ms = core_.now_ms();
  charge_->account.set(bytes);
  const bool lacks_room = exceeds_ration && charge_->account.room() < kMessageBytes;
  if (lacks_room && dispatcher_.consumers().count() > 0) charge_->retry->start(kRationRetryMs);
  set_ration(lacks_room && is_memory_short() ? next_ration() : 0);
}

bool UnackedBudget::is_memory_short() const {
  store::MemoryBudget& memory = core_.services.stores->memory();
  const auto half = static_cast<std::int64_t>(memory.pools().read_ceiling / 2);
  return memory.memory_is_short_now() || runtime::MemoryGauge::total() > half;
}

// A consumer may acknowledge nothing until it has a whole batch, so the ration grows while nothing
// else happens.
std::uint16_t UnackedBudget::next_ration() const {
  const std::uint32_t ration = dispatcher_.consumers().ration();
  const bool grows = ration == 0 || core_.now_ms() >= charge_->changed_ms + kRationRetryMs;
  return static_cast<std::uint16_t>(
      std::min<std::uint32_t>(ration + (grows ? Consumers::kRation : 0), UINT16_MAX));
}

void UnackedBudget::set_ration(std::uint16_t ration) {
  if (ration == dispatcher_.consumers().ration()) return;
  charge_->changed_ms = core_.now_ms();
  dispatcher_.consumers().set_ration(ration, core_.links);
  dispatcher_.dispatch();
}

}  // namespace ringtail::queue
