#include "queue/classic/schedule.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

namespace {

// A turn waits some twenty milliseconds for so many.
constexpr std::size_t kAddedAtOnce = 128 * 1024;
// Of a conversion to the wall clock and back (runtime::WallTime).
constexpr std::uint64_t kStoredTimeErrorMs = 4;

}  // namespace

Due Schedule::due_of(const Kept& one) {
  return Due::of(one.terms.expires() ? one.terms.expires_at_ms() : 0,
                 store::number_of(one.entry.position()), one.entry.message()->body_size());
}

void Schedule::push(Entry entry, Terms terms) {
  Kept kept{std::move(entry), terms};
  const Due due = due_of(kept);
  index_.add(due);
  here_bytes_ += due.weight();
  here_.emplace_hint(here_.end(), due.number, std::move(kept));
}

void Schedule::push_paged(Due due) {
  pushed_.push_back(due);
  head_end_ = std::min(head_end_, due);
  if (pushed_.size() == kAddedAtOnce) index_.add_all(pushed_);
}

void Schedule::end_push_paged() {
  index_.add_all(pushed_);
  pushed_ = {};
}

bool Schedule::first_is_here() const {
  return !index_.empty() && here_.contains(index_.first().number);
}

Entry Schedule::take(Terms& terms) {
  const auto at = here_.find(index_.first().number);
  RT_DCHECK(at != here_.end(), "take what is not here");
  Entry entry = std::move(at->second.entry);
  terms = at->second.terms;
  here_bytes_ -= index_.first().weight();
  here_.erase(at);
  index_.drop_first();
  return entry;
}

std::uint64_t Schedule::mean_above(std::uint64_t number) const {
  constexpr std::uint64_t kMost = 1000;
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
  for (auto at = here_.rbegin(); at != here_.rend() && at->first > number && count < kMost; ++at) {
    bytes += due_of(at->second).weight();
    ++count;
  }
  return count == 0 ? 0 : bytes / count;
}

EntryFifo Schedule::take_all() {
  EntryFifo all;
  for (auto& [number, one] : here_) all.push(std::move(one.entry));
  here_.clear();
  here_bytes_ = 0;
  index_.clear();
  asked_.clear();
  pushed_ = {};
  head_end_ = kDueNever;
  return all;
}

const Schedule::Kept* Schedule::find_here(std::uint64_t number) const {
  const auto at = here_.find(number);
  return at == here_.end() ? nullptr : &at->second;
}

std::optional<Due> Schedule::find_near(Due stored) const {
  if (const Kept* const kept = find_here(stored.number)) return due_of(*kept);
  std::optional<Due> found;
  Due wanted = stored;
  wanted.time_ms -= std::min(stored.time_ms, kStoredTimeErrorMs);
  for (; !found && wanted.time_ms <= stored.time_ms + kStoredTimeErrorMs; ++wanted.time_ms) {
    index_.visit_from(wanted, [&](Due due) {
      if (due == wanted) found = due;
      return false;
    });
  }
  return found;
}

bool Schedule::remove(Due due) {
  const bool removed = index_.remove(due);
  RT_CHECK(removed, "the removal of a message that is not in the schedule");
  asked_.erase(due.number);
  if (here_.erase(due.number) == 0) return false;
  here_bytes_ -= due.weight();
  return true;
}

EntryFifo Schedule::page_out(HeadLimit keep, std::uint64_t up_to, std::size_t limit) {
  EntryFifo out;
  if (!asked_.empty()) return out;
  if (here_bytes_ <= 2 * keep.bytes) keep.bytes = SIZE_MAX;
  head_end_ = std::min(head_end_, index_.behind_first(keep));
  auto at = here_.upper_bound(looked_up_to_);
  for (; limit > 0 && at != here_.end() && at->first <= up_to; --limit) {
    looked_up_to_ = at->first;
    const Due due = due_of(at->second);
    if (due < head_end_) {
      ++at;
      continue;
    }
    here_bytes_ -= due.weight();
    out.push(std::move(at->second.entry));
    at = here_.erase(at);
  }
  if (at == here_.end() || at->first > up_to) looked_up_to_ = 0;
  return out;
}

std::vector<std::uint64_t> Schedule::wanted(HeadLimit keep) {
  std::vector<std::uint64_t> numbers;
  if (!asked_.empty() || head_end_ == kDueNever) return numbers;
  // Every turn asks, and mostly their number is enough to know.
  if (index_.behind_first({keep.messages / 2, SIZE_MAX}) < head_end_ ||
      index_.behind_first({keep.messages / 2, keep.bytes / 2}) < head_end_) {
    return numbers;
  }
  const Due end = index_.behind_first(keep);
  index_.visit_from(head_end_, [&](Due due) {
    if (due >= end) return false;
    if (!here_.contains(due.number)) asked_.emplace(due.number, due);
    return true;
  });
  head_end_ = end;
  for (const auto& [number, due] : asked_) numbers.push_back(number);
  return numbers;
}

bool Schedule::page_in(Entry entry) {
  const std::uint64_t number = store::number_of(entry.position());
  const auto asked = asked_.find(number);
  if (asked == asked_.end()) return false;
  here_bytes_ += asked->second.weight();
  here_.emplace(number, Kept{std::move(entry), Terms::expiring_at(asked->second.time_ms)});
  asked_.erase(asked);
  return true;
}

void Schedule::head_is_here(const std::function<void()>& lost) {
  for (const auto& [number, due] : asked_) {
    index_.remove(due);
    lost();
  }
  asked_.clear();
}

void Schedule::visit_above(std::uint64_t above, const Visit& visit) const {
  for (auto at = here_.upper_bound(above); at != here_.end(); ++at) {
    if (!visit(at->second.entry, at->second.terms)) return;
  }
}

}  // namespace ringtail::queue
