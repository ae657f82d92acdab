#include "queue/classic/features/unacked_budget.h"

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
  charge_->account.set(exceeds_ration ? count * kMessageBytes : 0);
  set_rationed(exceeds_ration && charge_->account.room() < kMessageBytes);
}

void UnackedBudget::set_rationed(bool rationed) {
  Consumers& consumers = dispatcher_.consumers();
  if (rationed && consumers.count() > 0) charge_->retry->start(kRationRetryMs);
  if (rationed == consumers.is_rationed()) return;
  consumers.set_rationed(rationed, core_.links);
  if (!rationed) dispatcher_.dispatch();
}

}  // namespace ringtail::queue
