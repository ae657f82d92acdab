// A queue that delays (cluster/metadata/records.h): its messages are ready in the order in which
// they are due (schedule.h), and leave through the outbox like dead letters, to where their
// exchange leads then. Nobody consumes from it.
//
// What is due when, memory alone knows: after a restart, and under a new master, the segments are
// read once before anything leaves. What comes meanwhile waits with the rest.
#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "broker/runtime/log/log.h"
#include "queue/classic/queue_process.h"

namespace ringtail::queue {

using store::StoredMessage;

// Rather a part of a millisecond late than early: now_ms() may be one turn old.
std::uint64_t QueueProcess::due_ms(const Message& message) const {
  const std::uint64_t delay = message.traits().expiration_ms;
  const std::uint64_t next_ms = shard_.env().clock().monotonic_ns() / 1'000'000 + 1;
  return next_ms + (delay == kNoExpiration ? 0 : delay);
}

void QueueProcess::survey(std::uint64_t up_to) {
  if (state_.knows_all()) return;
  reader_ = std::make_unique<store::ScatteredReader>(*store_);
  reader_->survey(
      up_to,
      [this](std::span<const store::ScatteredReader::Found> found) {
        // What the clocks say now is asked once for all of them.
        const std::uint64_t wall_ms = shard_.env().clock().wall_ms();
        const std::uint64_t here_ms = stores_->monotonic_of(wall_ms);
        for (const store::ScatteredReader::Found& one : found) {
          const std::uint64_t due_ms = here_ms + one.expires_at_ms;
          take_found(one, due_ms - std::min(due_ms, wall_ms));
        }
      },
      [this] { surveyed(); });
}

void QueueProcess::take_found(const store::ScatteredReader::Found& one, std::uint64_t due_ms) {
  if (outbox_ != nullptr && outbox_->awaits(store::position_at(0, one.number))) {
    outbox_->resume_paged({store::position_at(0, one.number), {one.body_size, true, true}},
                          Terms::expiring_at(due_ms));
    return state_.found_letter(one.body_size);
  }
  state_.found(due_ms, one.number, one.body_size);
}

void QueueProcess::surveyed() {
  const std::int64_t lost = state_.found_all();
  if (lost != 0) {
    runtime::log(runtime::LogLevel::kError, "storage",
                 "exchange '{}' in vhost '{}': of its delayed messages {} are lost with damaged "
                 "files; the others are delivered",
                 record_->delayed_exchange(), record_->vhost, lost);
  }
  if (outbox_ != nullptr) {
    outbox_->resume_without(store::position_at(0, store::kNumberMask));
    if (!held_) receive_early();
  }
  dispatch();
  shard_.flush_batches_at_turn_end(*this);
}

// Nobody can drain it: what is large leaves memory too, however few they are.
void QueueProcess::page_by_time(HeadLimit keep) {
  if (!state_.knows_all()) return;
  if (state_.ready() == 0) return state_.end_tail();
  const bool long_head = state_.is_long(keep);
  // Publishes may wait until it is written: those do by the mean of all (settle_publishes()).
  if (long_head || state_.has_tail()) {
    store_->write_tail(std::max(mean_ready_size(state_), state_.mean_above(store_->written())),
                       keep.bytes);
  }
  if (long_head) {
    EntryFifo out =
        state_.page_out_late(keep, store_->written(), stores_->options().paged_out_messages);
    if (!out.empty()) shard_.flush_batches_at_turn_end(*this);
    discard_.add(std::move(out));
  }
  if (state_.paged() == 0) {
    if (!long_head) state_.end_tail();
    return;
  }
  if (reader_ == nullptr) reader_ = std::make_unique<store::ScatteredReader>(*store_);
  if (reader_->is_busy()) return;
  std::vector<std::uint64_t> numbers = state_.wanted(keep);
  if (numbers.empty()) return;
  reader_->read(std::move(numbers),
                [this](std::vector<StoredMessage>& messages) { take_head(messages); });
}

void QueueProcess::take_head(std::vector<StoredMessage>& messages) {
  std::vector<Entry> entries;
  entries.reserve(messages.size());
  for (StoredMessage& one : messages) {
    entries.emplace_back(std::move(one.message), one.position, one.delivered);
  }
  state_.page_in_head(entries);
  dispatch();
  shard_.flush_batches_at_turn_end(*this);
}

}  // namespace ringtail::queue
