#include "queue/classic/delay_pager.h"

#include <algorithm>
#include <span>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/classic/pager.h"

namespace ringtail::queue {

void DelayPager::survey(Survey survey) {
  survey_ = std::move(survey);
  reader_.survey(
      survey_.up_to,
      [this](std::span<const store::ScatteredReader::Found> found) { take_found(found); },
      [this] { end_survey(); });
}

void DelayPager::take_found(std::span<const store::ScatteredReader::Found> found) {
  const std::uint64_t wall_ms = core_.shard.env().clock().wall_ms();
  const std::uint64_t here_ms = core_.services.stores->monotonic_of(wall_ms);
  for (const store::ScatteredReader::Found& one : found) {
    const std::uint64_t sum_ms = here_ms + one.expires_at_ms;
    const std::uint64_t due_ms = sum_ms - std::min(sum_ms, wall_ms);
    const store::CountedMessage message{store::position_at(0, one.number),
                                        {one.body_size, true, true}};
    if (survey_.is_leaving(message, Terms::expiring_at(due_ms))) {
      core_.state.found_letter(one.body_size);
    } else {
      core_.state.found(due_ms, one.number, one.body_size);
    }
  }
}

void DelayPager::end_survey() {
  if (const std::int64_t lost = core_.state.found_all(); lost != 0) {
    runtime::log(runtime::LogLevel::kError, "storage",
                 "exchange '{}' in vhost '{}': {} delayed messages are lost because their files "
                 "are damaged; the others are delivered",
                 core_.record->delayed_exchange(), core_.record->vhost, lost);
  }
  // A purge that has waited for this may destroy the pager.
  QueueCore& core = core_;
  std::exchange(survey_.done, nullptr)();
  core.events.resume();
  core.ask_turn();
}

// No consumer can drain the queue, so large messages leave memory however few they are.
void DelayPager::page(HeadLimit keep) {
  QueueState& state = core_.state;
  if (!state.knows_all()) return;
  if (state.ready() == 0) return state.schedule().end_tail();
  // The first message must be in memory to be sent, even if the queue has no allowance.
  keep.bytes = std::max<std::uint64_t>(keep.bytes, 1);
  const bool long_head = state.is_long(keep);
  // Publishes may wait for this write, and estimate their size by the mean of all messages.
  if (long_head || state.has_tail()) {
    const std::uint64_t newest = state.schedule().mean_above(store_.written());
    store_.write_tail(std::max(mean_ready_size(state), newest), keep.bytes);
  }
  if (long_head) {
    EntryFifo out = state.page_out_late(keep, store_.written(),
                                        core_.services.stores->options().paged_out_messages);
    if (!out.empty()) core_.ask_turn();
    core_.services.discard.add(std::move(out));
  }
  if (state.paged() == 0) {
    if (!long_head) state.schedule().end_tail();
    return;
  }
  if (reader_.is_busy()) return;
  std::vector<std::uint64_t> numbers = state.wanted(keep);
  if (numbers.empty()) return;
  reader_.read(std::move(numbers),
               [this](std::vector<store::StoredMessage>& messages) { take_head(messages); });
}

void DelayPager::take_head(std::vector<store::StoredMessage>& messages) {
  std::vector<Entry> entries;
  entries.reserve(messages.size());
  for (store::StoredMessage& one : messages) {
    entries.emplace_back(std::move(one.message), one.position, one.delivered);
  }
  core_.state.page_in_head(entries);
  core_.events.resume();
  core_.ask_turn();
}

}  // namespace ringtail::queue
