#include "queue/mirror/withdrawal_gate.h"

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::queue {

void WithdrawalGate::release(Withdrawals& withdrawals) {
  Withdrawals::AwaitedEntry* const awaited = withdrawals.awaited_entry();
  if (awaited == nullptr) return;
  if (too_few_in_sync) return withdrawals.finish_first(Answer::kUnavailable);  // MR18
  if (is_safe(*awaited)) withdrawals.finish_first(Answer::kOk);
}

void WithdrawalGate::release(PurgeReplies& purges) {
  if (!too_few_in_sync) purges.release_if([this](auto& awaited) { return is_safe(awaited); });
}

bool WithdrawalGate::is_safe(Withdrawals::AwaitedEntry& awaited) {
  if (!awaited) awaited = own.member->log().last().number + (has_unlogged_changes ? 1 : 0);
  if (!lease.holds() || !confirms.admits(true, store)) return false;  // MR10, MR16
  // A majority would not do: an election compares lengths, which a removal does not change.
  const bool is_only_replica = own.view().members.size() == 1 && own.view().led();
  return is_only_replica || *awaited <= own.member->kept_by_all();
}

void await_removals(store::QueueStore* store) {
  if (store == nullptr) return;
  store->end_publish();
  store->end_turn();
  store->published_again();
}

}  // namespace ringtail::queue
