#include "queue/classic/pager.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

std::uint64_t mean_ready_size(const QueueState& state) {
  return state.ready_bytes() / std::max<std::size_t>(state.ready(), 1) + store::kMessageOverhead;
}

HeadLimit Pager::head_limit(std::uint64_t allowance) const {
  return {options_.head_messages_max,
          std::min<std::uint64_t>(allowance / 4, options_.head_bytes_max)};
}

bool Pager::page(const Demand& demand) {
  if (state_.ready() == 0) return false;
  std::size_t lanes_in_use = 0;
  for (std::size_t at = 0; at < state_.lanes(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    if (state_.head_size(lane) > 0 || state_.paged(lane) > 0) ++lanes_in_use;
  }
  HeadLimit keep = head_limit(demand.allowance);
  keep.bytes /= std::max<std::size_t>(lanes_in_use, 1);
  const bool over_allowance = budgeted_bytes(state_, unacked_, &store_) > demand.allowance;
  bool more = false;
  for (std::size_t at = 0; at < state_.lanes(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    if (state_.paged(lane) == 0 && state_.tail_size(lane) == 0) {
      const bool is_long = state_.head_size(lane) > 2 * keep.messages ||
                           state_.head_bytes(lane) > 2 * options_.head_bytes_max;
      if (!over_allowance && !is_long) continue;
      state_.begin_tail(lane, keep);
    }
    more |= page_out_tail(lane, keep, over_allowance);
    page_head(lane, keep, over_allowance, demand);
  }
  return more;
}

// Returns whether more could be paged out than one turn allows.
bool Pager::page_out_tail(std::uint8_t lane, HeadLimit keep, bool urgent) {
  if (state_.tail_size(lane) == 0) return false;
  store_.write_tail(mean_ready_size(state_), urgent ? 0 : 2 * keep.bytes);
  const bool first = state_.paged(lane) == 0;
  EntryFifo out = state_.page_out(lane, store_.written(), options_.paged_out_messages);
  if (first && !out.empty()) store_.loader().paged_from(out.front().position());
  const bool more = out.size() == options_.paged_out_messages;
  discard_.add(std::move(out));
  return more;
}

void Pager::page_head(std::uint8_t lane, HeadLimit keep, bool over_allowance,
                      const Demand& demand) {
  const bool outbox_waits = demand.outbox != nullptr && demand.outbox->awaits(lane);
  const bool needed = demand.needs_next || outbox_waits;
  // The allowance has shrunk, or even the first message is too large for it.
  const HeadLimit head = needed ? state_.with_first(lane, keep) : keep;
  if (over_allowance && state_.head_bytes(lane) > 2 * head.bytes) {
    if (state_.head_end(lane) > store_.written()) return store_.write_some();
    EntryFifo out = state_.page_out_head(lane, head);
    store_.loader().paged_from(out.front().position());
    head_evicted_ = true;
    return discard_.add(std::move(out));
  }
  if (state_.paged(lane) == 0 || store_.loader().loading(lane)) return;
  const bool low =
      state_.head_size(lane) <= keep.messages / 2 && state_.head_bytes(lane) <= keep.bytes / 2;
  const bool read_ahead = !head_evicted_ && mean_ready_size(state_) <= keep.bytes;
  if (!outbox_waits && !(low && (needed || read_ahead))) return;
  constexpr std::uint64_t kLoadBytesMin = 4096;
  const std::uint64_t bytes = std::max(keep.bytes / 2, kLoadBytesMin);
  store_.loader().load(lane, std::min<std::uint64_t>(options_.load_bytes, bytes),
                       state_.paged(lane));
}

bool Pager::release_bodies(std::uint64_t allowance, Position keep_up_to) {
  unreleased_bytes_ = std::min(unreleased_bytes_, releasable_bytes());
  if (releasable_bytes() <= allowance / 2) return false;
  const std::uint64_t written = store_.written();
  // Each release looks at all of them, so it waits until something has changed.
  const bool releases =
      written > released_up_to_ || releasable_bytes() > unreleased_bytes_ + allowance / 4;
  if (releases) {
    unacked_.release_bodies(written);
    state_.returned().release_bodies(keep_up_to, written);
    released_up_to_ = written;
    unreleased_bytes_ = releasable_bytes();
  }
  if (releasable_bytes() > allowance / 2 && written < state_.next_number() - 1) store_.write_some();
  return releases;
}

}  // namespace ringtail::queue
