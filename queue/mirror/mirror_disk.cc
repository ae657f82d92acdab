#include "queue/mirror/mirror_disk.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/runtime/log/log.h"

namespace ringtail::queue {

using store::QueueStore;

MirrorDisk::MirrorDisk(std::uint64_t joined, store::StoreShard* stores, ContentsOwner& owner,
                       const MessageBlocks& messages, const SideTables& tables)
    : joined_(joined),
      stores_(stores),
      owner_(&owner),
      keeps_(stores != nullptr && owner.queue().durable && !owner.queue().exclusive()),
      messages_(messages),
      tables_(tables) {}

QueueStore& MirrorDisk::make_store() {
  if (store_ != nullptr) return *store_;
  cluster::metadata::QueueRecord stored = owner_->queue();
  stored.qid = store::qid_of_copy(stored.qid, joined_);
  store::StoreOwner& owner = *this;
  store_ = std::make_unique<QueueStore>(*stores_, stored, owner);
  return *store_;
}

void MirrorDisk::set_store(std::unique_ptr<QueueStore> store, std::uint64_t stored_up_to) {
  store_ = std::move(store);
  stored_up_to_ = persistent_up_to_ = stored_up_to;
  store::StoreOwner& owner = *this;
  if (store_ != nullptr) store_->set_owner(owner);
}

void MirrorDisk::erase() {
  if (store_ != nullptr) {
    store_->erase();
    store_.reset();
  } else if (keeps_) {
    const cluster::metadata::QueueRecord& queue = owner_->queue();
    stores_->remove_directory(stores_->directory_of(queue.vhost, queue.name, true));
  }
  stored_up_to_ = persistent_up_to_ = 0;
}

void MirrorDisk::publish(std::uint64_t number, const MessageBlocks::Slot& slot) {
  if (!slot.message->traits().persistent || !keeps_) return;
  if (!is_kept()) return store_->count_unstored(*slot.message);
  make_store().publish(store::position_at(slot.lane, number), *slot.message, slot.terms,
                       number <= delivered_up_to_);
  persistent_up_to_ = number;
}

void MirrorDisk::store_range(std::uint64_t up_to, std::size_t limit) {
  auto block = messages_.block_from(stored_up_to_ + 1);
  for (; block && block->first <= up_to; block = messages_.block_from(block->last + 1)) {
    if (limit == 0) {
      stored_up_to_ = std::max(stored_up_to_, block->first - 1);
      return;
    }
    messages_.for_each(std::max(block->first, stored_up_to_ + 1), std::min(block->last, up_to),
                       [this](std::uint64_t number, const MessageBlocks::Slot& slot) {
                         publish(number, slot);
                         return true;
                       });
    limit -= std::min(limit, block->used);
  }
  stored_up_to_ = std::max(stored_up_to_, up_to);
}

void MirrorDisk::note_delivered(std::uint64_t number) {
  delivered_up_to_ = number;
  if (store_ == nullptr || number == 0) return;
  for (std::size_t lane = 0; lane < lanes(); ++lane) {
    store_->may_deliver(store::position_at(static_cast<std::uint8_t>(lane), number));
  }
}

void MirrorDisk::begin_source(runtime::Qid source, std::uint64_t up_to) {
  if (is_kept()) make_store().journal().begin_source(source, up_to);
}

void MirrorDisk::know_source(runtime::Qid source, std::uint64_t up_to) {
  if (is_kept()) make_store().journal().know_source(source, up_to);
}

void MirrorDisk::forget_source(runtime::Qid source) {
  if (store_ != nullptr) store_->journal().forget_source(source);
}

void MirrorDisk::outbox(const OutboxRun& run) {
  if (!is_kept()) return;
  make_store().journal().outbox(run);
  store_->published_again();
}

store::JournalPosition MirrorDisk::take_published() {
  if (store_ == nullptr) return 0;
  store_->end_publish();
  const store::JournalPosition position = store_->take_published();
  if (position != 0) store_->await();
  return position;
}

void MirrorDisk::visit_above(std::uint64_t above, const Visit& visit) const {
  std::array<bool, 256> over{};
  std::size_t lanes_left = lanes();
  messages_.for_each(above + 1, stored_up_to_, [&](std::uint64_t number, const auto& slot) {
    if (over[slot.lane]) return true;
    // As in the journal. The store's own marks end at the messages that it had when they came.
    const Entry entry(slot.message, store::position_at(slot.lane, number),
                      number <= delivered_up_to_);
    over[slot.lane] = !visit(entry, slot.terms, Whereabouts::kWaiting);
    return !over[slot.lane] || --lanes_left > 0;
  });
}

void MirrorDisk::store_failed(const runtime::Status& why) noexcept {
  runtime::log(runtime::LogLevel::kError, "storage",
               "the mirror of queue '{}' in vhost '{}' can no longer be stored: {}",
               owner_->queue().name, owner_->queue().vhost, why.text());
  owner_->contents_kept();
}

}  // namespace ringtail::queue
