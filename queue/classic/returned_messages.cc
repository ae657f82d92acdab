#include "queue/classic/returned_messages.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/memory_gauge.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

namespace {

// A larger heap gives its memory back when it is empty.
constexpr std::size_t kReturnedSlotsKept = 64;

bool returns_later(const ReturnedMessages::Returned& left,
                   const ReturnedMessages::Returned& right) {
  return left.entry.position() > right.entry.position();
}

}  // namespace

ReturnedMessages::Returned ReturnedMessages::take_first() {
  std::pop_heap(heap_.begin(), heap_.end(), returns_later);
  Returned returned = std::move(heap_.back());
  heap_.pop_back();
  releasable_bytes_ -= returned.entry.releasable_size();
  if (returned.entry.message()->body_released()) --released_;
  if (heap_.empty() && heap_.capacity() > kReturnedSlotsKept) free_slots();
  return returned;
}

void ReturnedMessages::add(Returned returned) {
  releasable_bytes_ += returned.entry.releasable_size();
  if (returned.entry.message()->body_released()) ++released_;
  const std::size_t capacity = heap_.capacity();
  heap_.push_back(std::move(returned));
  if (heap_.capacity() != capacity) count_slots(capacity);
  std::push_heap(heap_.begin(), heap_.end(), returns_later);
}

EntryFifo ReturnedMessages::take_all() {
  EntryFifo entries;
  for (Returned& returned : heap_) entries.push(std::move(returned.entry));
  free_slots();
  released_ = 0;
  releasable_bytes_ = 0;
  return entries;
}

std::vector<const ReturnedMessages::Returned*> ReturnedMessages::first_behind(
    Position after, std::size_t limit) const {
  std::vector<const Returned*> found;
  for (const Returned& returned : heap_) {
    const Position position = returned.entry.position();
    if (position > after && store::lane_of(position) == store::lane_of(after)) {
      found.push_back(&returned);
    }
  }
  const auto end = found.begin() + static_cast<std::ptrdiff_t>(std::min(limit, found.size()));
  std::partial_sort(found.begin(), end, found.end(),
                    [](const auto* one, const auto* other) { return returns_later(*other, *one); });
  found.erase(end, found.end());
  return found;
}

void ReturnedMessages::release_bodies(Position after, std::uint64_t up_to) {
  for (Returned& returned : heap_) {
    Entry& entry = returned.entry;
    const std::size_t size = entry.releasable_size();
    if (size == 0 || entry.position() <= after || store::number_of(entry.position()) > up_to) {
      continue;
    }
    releasable_bytes_ -= size;
    ++released_;
    entry.release_body();
  }
}

void ReturnedMessages::change_first(const std::function<bool(Entry&)>& change) {
  std::vector<Returned> taken;
  while (!heap_.empty() && change(taken.emplace_back(take_first()).entry)) {
  }
  for (Returned& returned : taken) add(std::move(returned));
}

void ReturnedMessages::free_slots() {
  const std::size_t capacity = heap_.capacity();
  std::vector<Returned>().swap(heap_);
  count_slots(capacity);
}

void ReturnedMessages::count_slots(std::size_t capacity_before) const {
  const auto size = [](std::size_t capacity) {
    return static_cast<std::int64_t>(capacity * sizeof(Returned));
  };
  runtime::MemoryGauge::add(size(heap_.capacity()) - size(capacity_before));
}

}  // namespace ringtail::queue
