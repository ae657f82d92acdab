#include "queue/mirror/slave.h"

#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/classic/features/row_times.h"
#include "queue/mirror/withdrawal_gate.h"

namespace ringtail::queue {

Slave::Slave(Copy& copy) : copy_(copy), joining_(copy) { make_contents(); }

void Slave::make_contents() {
  ContentsOwner& owner = copy_;
  contents_ = std::make_unique<Contents>(copy_.services.shard, copy_.self.joined,
                                         copy_.services.stores, owner);
  if (copy_.joins()) contents_->set_next(0);
}

void Slave::begin_empty() {
  contents_->erase();
  make_contents();
}

void Slave::begin_behind_gap() {
  copy_.keep_former(std::move(contents_));
  make_contents();
  joining_.begin_behind_gap();
}

void Slave::apply(const gm::Entry& entry) {
  if (entry.begins_epoch || holds_entries()) return;
  const std::uint64_t arrived_ms = entry.origin_clock_ms == 0 ? 0 : copy_.wall_of(entry.arrived_ms);
  copy_.master_clock.observe(entry.at.epoch, entry.origin_clock_ms, arrived_ms);
  // Messages and their deduplication keys reach the disk together.
  store::StoreShard* const stores = copy_.services.stores;
  const store::Journal::Atomic atomic(stores == nullptr ? nullptr : &stores->journal());
  if (read_changes(entry, *this)) {
    if (std::exchange(removals_awaited_, false)) await_removals(contents_->store());
    return copy_.applied.await(contents_->disk().take_published());
  }
  runtime::log(runtime::LogLevel::kError, "mirror",
               "queue '{}' in vhost '{}': entry {} of the replication log is invalid; this mirror "
               "is resynchronising",
               copy_.record->name, copy_.record->vhost, entry.at.number);
  copy_.join_anew(Copy::State::kBroken);
}

void Slave::begins(std::uint64_t next, std::uint64_t mark, std::uint64_t sure) {
  if (mark > copy_.mark) {
    copy_.mark = mark;
    if (joining_.is_stored()) contents_->disk().note_delivered(mark);
  }
  Resumption* const resumption = joining_.resumption();
  if (resumption != nullptr && next < resumption->length()) {
    return resumption->fail("it is ahead of the replication log");
  }
  contents_->note_sure(sure);
  if (contents_->next() == 0) contents_->set_next(next);
  if (contents_->next() == next) return;
  runtime::log(runtime::LogLevel::kError, "mirror",
               "queue '{}' in vhost '{}': the next message is {} here and {} at the master",
               copy_.record->name, copy_.record->vhost, contents_->next(), next);
  copy_.join_anew(Copy::State::kBroken);
}

void Slave::published(Published& published) {
  if (holds_entries()) return;
  const bool are_copies = !published.numbers.empty();
  if (!are_copies) {
    copy_.producers.took(published.producer, published.up_to, published.refused);
    copy_.producers.applied(published.producer, published.up_to);
  }
  // Not yet of a copy that leads before it had everything.
  const bool in_order = joining_.is_stored() && contents_->stored_up_to() + 1 >= contents_->next();
  if (in_order && !are_copies && published.producer.is_queue()) {
    contents_->disk().begin_source(published.producer.queue(), published.up_to);
  }
  auto number = published.numbers.begin();
  for (PublishedMessage& one : published.messages) {
    if (are_copies) [[unlikely]]
      contents_->set_next(*number++);
    one.expires_at_ms = copy_.master_clock.to_local(one.expires_at_ms);
    contents_->push(std::move(one), in_order);
  }
}

void Slave::removed(const MessageRun& run) {
  joining_.messages_left();
  const std::size_t in_transit = copy_.outbox.size();
  copy_.outbox.remove(run.numbers);
  // A delayed message that leaves without having been in transit was cancelled, or unroutable.
  removals_awaited_ |= copy_.record->delays &&
                       in_transit - copy_.outbox.size() <= run.numbers.last - run.numbers.first;
  Resumption* const resumption = joining_.resumption();
  if (resumption == nullptr) return contents_->remove(run, joining_.expects_older());
  const MessageRun rest = resumption->postpone(run);
  if (rest.numbers.first <= rest.numbers.last) contents_->remove(rest, joining_.expects_older());
}

void Slave::purged(std::uint64_t up_to, const std::vector<MessageRun>& kept) {
  joining_.messages_left();
  Resumption* const resumption = joining_.resumption();
  if (resumption != nullptr && !resumption->is_done()) {
    return resumption->fail("the queue was purged meanwhile");
  }
  removals_awaited_ = true;
  if (!contents_->purge(up_to, kept, joining_.expects_older())) {
    copy_.join_anew(Copy::State::kStale);
  }
}

void Slave::producer_gone(const Producer& producer) {
  copy_.producers.forget(producer);
  if (producer.is_queue()) contents_->disk().forget_source(producer.queue());
}

void Slave::side_row(SideRow& row) {
  if (holds_keys(row.table) && holds_entries()) return;  // as published() does with their messages
  removals_awaited_ |= row.table == SideTable::kStandby;
  translate_times(row, [this](std::uint64_t at_ms) { return copy_.master_clock.to_local(at_ms); });
  contents_->apply_row(std::move(row), joining_.is_stored());
}

void Slave::outbox(const OutboxRun& run) {
  copy_.outbox.add(run);
  if (joining_.is_stored()) contents_->disk().outbox(run);
}

}  // namespace ringtail::queue
