#include "queue/delivery/unacked.h"

#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/memory_gauge.h"
#include "queue/delivery/channel_link.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

namespace {

// A token: attempt in the upper bits, index of the slot in the lower. A thousand million
// deliveries can be held; attempts repeat after 8 thousand million, and an old token does harm
// only when exactly so many later its slot is used again.
constexpr unsigned kIndexBits = 30;
constexpr std::uint64_t kIndexMask = (std::uint64_t{1} << kIndexBits) - 1;

}  // namespace

Unacked::~Unacked() {
  RT_CHECK(count_ == 0, "deliveries must be released before their table");
  free_.clear();
  runtime::MemoryGauge::add(-static_cast<std::int64_t>(chunks_.size() * sizeof(Chunk)));
}

DeliveryToken Unacked::hold(Entry entry, Terms terms, ChannelLink& link, Consumer* consumer) {
  if (free_.empty()) grow();
  UnackedSlot& slot = free_.front();
  free_.pop_front();
  if (++attempts_ >> (63 - kIndexBits) != 0) attempts_ = 1;
  slot.token = attempts_ << kIndexBits | (slot.token & kIndexMask);
  bytes_ += entry.message()->body_size();
  releasable_bytes_ += entry.releasable_size();
  slot.entry = std::move(entry);
  slot.terms = terms;
  slot.consumer = consumer;
  slot.link = &link;
  slot.sent_ms = link.sent_ms;
  link.held.push_back(slot);
  if (consumer == nullptr) ++link.got;
  ++count_;
  return slot.token;
}

void Unacked::hold_reclaimed(Entry entry, Terms terms, ChannelLink& link) {
  if (reclaimed_ == nullptr) reclaimed_ = std::make_unique<decltype(reclaimed_)::element_type>();
  UnackedSlot* const slot = find(hold(std::move(entry), terms, link, nullptr), link);
  (*reclaimed_)[slot->entry.position()] = slot;
}

[[gnu::noinline]] UnackedSlot* Unacked::find_reclaimed(Position position, const ChannelLink& link) {
  if (reclaimed_ == nullptr) return nullptr;
  const auto found = reclaimed_->find(position);
  return found != reclaimed_->end() && found->second->link == &link ? found->second : nullptr;
}

[[gnu::noinline]] void Unacked::forget_reclaimed(Position position) {
  reclaimed_->erase(position);
  if (reclaimed_->empty()) reclaimed_.reset();
}

UnackedSlot* Unacked::find(DeliveryToken token, const ChannelLink& link) {
  if ((token & kReclaimedTokenBit) != 0) [[unlikely]]
    return find_reclaimed(token & ~kReclaimedTokenBit, link);
  const std::size_t index = token & kIndexMask;
  if (index >> kChunkBits >= chunks_.size()) return nullptr;
  UnackedSlot& slot = (*chunks_[index >> kChunkBits])[index & (kChunkSlots - 1)];
  return slot.link == &link && slot.token == token ? &slot : nullptr;
}

[[gnu::flatten]] Unacked::Held Unacked::release(DeliveryToken token, ChannelLink& link) {
  UnackedSlot* const slot = find(token, link);
  return slot == nullptr ? Held() : release(*slot, link);
}

Unacked::Held Unacked::release_first(ChannelLink& link) {
  if (link.held.empty()) return {};
  return release(link.held.front(), link);
}

Unacked::Held Unacked::release(UnackedSlot& slot, ChannelLink& link) {
  if (reclaimed_ != nullptr) [[unlikely]]
    forget_reclaimed(slot.entry.position());
  Held held{std::move(slot.entry), slot.terms, slot.consumer};
  if (slot.consumer == nullptr) --link.got;
  slot.consumer = nullptr;
  slot.link = nullptr;
  link.held.erase(link.held.iterator_to(slot));
  free_.push_front(slot);
  --count_;
  bytes_ -= held.entry.message()->body_size();
  releasable_bytes_ -= held.entry.releasable_size();
  return held;
}

void Unacked::release_bodies(std::uint64_t up_to) {
  for (const std::unique_ptr<Chunk>& chunk : chunks_) {
    for (UnackedSlot& slot : *chunk) {
      if (slot.link == nullptr || store::number_of(slot.entry.position()) > up_to) continue;
      const std::size_t size = slot.entry.releasable_size();
      if (size == 0) continue;
      releasable_bytes_ -= size;
      slot.entry.release_body();
    }
  }
}

void Unacked::restore_body(UnackedSlot& slot, MessageRef message) {
  if (!slot.entry.message()->body_released()) return;
  slot.entry = Entry(std::move(message), slot.entry.position(), slot.entry.redelivered());
  releasable_bytes_ += slot.entry.releasable_size();
}

void Unacked::grow() {
  const std::size_t first = chunks_.size() * kChunkSlots;
  RT_CHECK(first + kChunkSlots <= kIndexMask, "too many deliveries are unacknowledged");
  chunks_.push_back(std::make_unique<Chunk>());
  runtime::MemoryGauge::add(sizeof(Chunk));
  Chunk& chunk = *chunks_.back();
  for (std::size_t at = 0; at < kChunkSlots; ++at) {
    chunk[at].token = first + at;
    free_.push_back(chunk[at]);
  }
}

void Unacked::trim() {
  if (count_ != 0 || chunks_.size() <= 1) return;
  free_.clear();
  runtime::MemoryGauge::add(-static_cast<std::int64_t>(chunks_.size() * sizeof(Chunk)));
  std::vector<std::unique_ptr<Chunk>>().swap(chunks_);
  // The attempts go on counting, so that tokens of the slots that are gone stay unknown.
  grow();
}

}  // namespace ringtail::queue
