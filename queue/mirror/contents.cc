#include "queue/mirror/contents.h"

#include <algorithm>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/classic/priorities.h"
#include "queue/common/persistence.h"

namespace ringtail::queue {

using store::QueueStore;

namespace {

// What goes to the store in one turn, of a copy that joins.
constexpr std::size_t kStoredAtOnce = 2048;

// The run's messages as this replica has stored them.
store::MessageFacts stored_facts(const MessageRun& run, bool persists_all) {
  return {run.facts.body_size, run.facts.persistent || persists_all, run.facts.expires};
}

// Delivery counts have a rule of their own (queue/common/return_counts.h).
SideRow as_stored(SideRow row, bool persists_all) {
  row.persistent |= persists_all && row.table != SideTable::kDeliveryCounts;
  return row;
}

}  // namespace

Contents::Contents(runtime::Shard& shard, std::uint64_t joined, store::StoreShard* stores,
                   ContentsOwner& owner)
    : shard_(shard),
      joined_(joined),
      stores_(stores),
      owner_(&owner),
      keeps_(stores != nullptr && owner.queue().durable && !owner.queue().exclusive()),
      persists_all_(owner.queue().type().persists_all) {}

Contents::~Contents() {
  if (stores_ != nullptr) stores_->memory().report(*this, 0, false);
}

// --- messages -----------------------------------------------------------------------------------

std::uint8_t lane_in(const cluster::metadata::QueueRecord& record, const Message& message) {
  return static_cast<std::uint8_t>(record.options.max_priority -
                                   priority_level(record.options, message));
}

Contents::Slot* Contents::find(std::uint64_t number) {
  const std::uint64_t at = number / kBlockSlots * kBlockSlots;
  if (last_block_ == nullptr || last_block_at_ != at) {
    const auto found = blocks_.find(at);
    if (found == blocks_.end()) return nullptr;
    last_block_ = found->second.get();
    last_block_at_ = at;
  }
  Slot& slot = last_block_->slots[number - at];
  return slot.message ? &slot : nullptr;
}

Contents::Slot& Contents::make(std::uint64_t number) {
  const std::uint64_t at = number / kBlockSlots * kBlockSlots;
  if (last_block_ == nullptr || last_block_at_ != at) {
    std::unique_ptr<Block>& block = blocks_[at];
    if (block == nullptr) block = std::make_unique<Block>();
    last_block_ = block.get();
    last_block_at_ = at;
  }
  ++last_block_->used;
  return last_block_->slots[number - at];
}

void Contents::add(std::uint64_t number, MessageRef message, Terms terms, std::uint8_t lane) {
  if (persists_all_) make_persistent(message);
  ++size_;
  bytes_ += message->budgeted_size();
  make(number) = {std::move(message), terms, lane};
}

void Contents::take_out(std::uint64_t number, Slot& slot) {
  --size_;
  bytes_ -= slot.message->budgeted_size();
  slot = {};
  const std::uint64_t at = number / kBlockSlots * kBlockSlots;
  Block& block = last_block_ != nullptr && last_block_at_ == at ? *last_block_ : *blocks_.at(at);
  if (--block.used > 0) return;
  last_block_ = nullptr;
  blocks_.erase(at);
}

void Contents::push(PublishedMessage message, bool in_order) {
  const std::uint64_t number = next_++;
  // One that joins may have got it from its donor already.
  if (find(number) == nullptr && (gone_.empty() || !gone_.contains(number))) {
    const std::uint8_t lane = lane_in(owner_->queue(), *message.message);
    const Terms terms = message.expires_at_ms == kNoExpiration || stores_ == nullptr
                            ? Terms()
                            : Terms::expiring_at(stores_->monotonic_of(message.expires_at_ms));
    add(number, std::move(message.message), terms, lane);
    if (in_order) store(number, *find(number));
  }
  if (in_order) {
    stored_up_to_ = number;
  } else if (!whole_ && !has_room()) {
    forget_new();
  }
}

// They are the master's, and come again when what is older has come.
void Contents::forget_new() {
  if (next_ <= stored_up_to_ + 1) return;
  forgotten_up_to_ = next_ - 1;
  remove_from_memory({stored_up_to_ + 1, forgotten_up_to_});
}

void Contents::roll_back() {
  const NumberRange unstored{stored_up_to_ + 1, store::kNumberMask};
  remove_from_memory(unstored);
  forget(unstored);
  tables_.truncate(unstored.first);
  next_ = unstored.first;
  sure_up_to_ = std::min(sure_up_to_, stored_up_to_);
  new_from_ = forgotten_up_to_ = 0;
  whole_ = false;
  gone_.clear();
  absent_.clear();
  purged_ = {};
}

bool Contents::has_room() const {
  if (store_ == nullptr) return true;
  const store::StoreOptions& options = stores_->options();
  if (bytes_ > options.unwritten_bytes) return false;
  return bytes_ <= options.write_bytes || bytes_ <= stores_->memory().allowance(*this);
}

bool Contents::is_paging_out() const {
  return store_ != nullptr && store_->writing() && store_->failure().ok() &&
         bytes_ > stores_->memory().allowance(*this);
}

void Contents::insert(KeptMessage message) {
  const std::uint64_t number = store::number_of(message.position);
  if (number <= stored_up_to_ || find(number) != nullptr || gone_.contains(number)) return;
  add(number, std::move(message.message), message.terms, store::lane_of(message.position));
}

void Contents::came_up_to(std::uint64_t number) {
  store_range(number, SIZE_MAX);
  sure_up_to_ = std::max(sure_up_to_, number);
}

void Contents::remove(const MessageRun& run, bool remember) {
  if (remember) gone_.add(run.numbers.first, run.numbers.last);
  if (run.numbers.first <= on_disk_.up_to) remove_from_disk(run);
  remove_from_memory(run.numbers);
  forget(run.numbers);
}

// What is known of single messages beside themselves.
void Contents::forget(NumberRange numbers) {
  const auto erase_from = [numbers](auto& map) {
    if (!map.empty()) map.erase(map.lower_bound(numbers.first), map.upper_bound(numbers.last));
  };
  erase_from(absent_);
  erase_from(purged_.kept);
  if (tables_.has_message_rows()) tables_.messages_removed(numbers.first, numbers.last);
}

void Contents::remove_from_memory(NumberRange numbers) {
  auto block = blocks_.lower_bound(numbers.first / kBlockSlots * kBlockSlots);
  while (block != blocks_.end() && block->first <= numbers.last) {
    const std::uint64_t first = std::max(numbers.first, block->first);
    const std::uint64_t last = std::min(numbers.last, block->first + kBlockSlots - 1);
    // Its last message takes the block with it.
    const std::uint64_t at = block->first;
    for (std::uint64_t number = first; number <= last; ++number) {
      Slot* slot = find(number);
      if (slot == nullptr) continue;
      if (store_ != nullptr && number <= stored_up_to_) {
        store_->removed(store::position_at(slot->lane, number),
                        store::facts_of(*slot->message, slot->terms));
      }
      take_out(number, *slot);
    }
    block = blocks_.upper_bound(at);
  }
}

void Contents::remove_from_disk(const MessageRun& run) {
  const std::uint64_t last = std::min(run.numbers.last, on_disk_.up_to);
  for (std::uint64_t number = run.numbers.first; number <= last; ++number) {
    // What had left before is in no segment, though perhaps between two that are.
    if (has_left(number)) continue;
    const Position position = store::position_at(run.lane, number);
    if (!store_->removed(position, stored_facts(run, persists_all_))) continue;
    --on_disk_.count;
    --on_disk_.lanes[run.lane];
    on_disk_.bytes -= run.facts.body_size;
    if (run.facts.expires) --on_disk_.expiring;
  }
}

void Contents::apply_row(SideRow row, bool stored) {
  const SideRow& current = tables_.apply(as_stored(std::move(row), persists_all_));
  if (stored && current.persistent && is_kept()) make_store().side_row(current);
}

void Contents::restore_row(const SideRow& row) {
  if (row.table == SideTable::kWindowKeys || !gone_.contains(store::number_of(row.position))) {
    tables_.restore(as_stored(row, persists_all_));
  }
}

void Contents::store_rows() {
  if (tables_.empty() || !is_kept()) return;
  // A start drops keys whose numbers it does not know, and their messages may have left long ago.
  if (tables_.first_window_number() != 0) {
    stores_->journal().checkpoint(make_store().qid(), {.next = next_});
  }
  tables_.snapshot([this](const SideRow& row) {
    if (row.persistent) make_store().side_row(row);
  });
  if (store_ != nullptr) store_->published_again();
}

bool Contents::purge(std::uint64_t up_to, const std::vector<MessageRun>& kept, bool remember) {
  if (up_to < on_disk_.up_to && on_disk_.count > 0) return false;
  std::uint64_t from = 1;
  const auto remove_up_to = [&](std::uint64_t last) {
    if (from > last) return;
    if (remember) gone_.add(from, last);
    remove_from_memory({from, last});
    forget({from, last});
  };
  for (const MessageRun& run : kept) {
    remove_up_to(run.numbers.first - 1);
    from = run.numbers.last + 1;
  }
  remove_up_to(up_to);
  if (on_disk_.count > 0) purge_disk(kept);
  if (purged_.up_to <= up_to) end_purge(kept);
  return true;
}

// Another one has taken the place of the one that the ring did not know. What that took and this
// spares is still not here.
void Contents::end_purge(const std::vector<MessageRun>& kept) {
  for (const MessageRun& run : kept) {
    const std::uint64_t last = std::min(run.numbers.last, purged_.up_to);
    for (std::uint64_t number = run.numbers.first; number <= last; ++number) {
      if (has_left(number)) absent_[number] = {store::position_at(run.lane, number), run.facts};
    }
  }
  purged_ = {};
}

bool Contents::has_left(std::uint64_t number) const {
  return absent_.contains(number) || (number <= purged_.up_to && !purged_.kept.contains(number));
}

void Contents::purge_disk(const std::vector<MessageRun>& kept) {
  std::vector<store::CountedMessage> alive;
  on_disk_ = {.up_to = on_disk_.up_to, .lanes = {}};
  for (const MessageRun& run : kept) {
    const std::uint64_t last = std::min(run.numbers.last, on_disk_.up_to);
    for (std::uint64_t number = run.numbers.first; number <= last; ++number) {
      if (has_left(number)) continue;
      alive.push_back({store::position_at(run.lane, number), stored_facts(run, persists_all_)});
      ++on_disk_.count;
      ++on_disk_.lanes[run.lane];
      on_disk_.bytes += run.facts.body_size;
      if (run.facts.expires) ++on_disk_.expiring;
    }
  }
  // What is in memory may be in segments, too.
  for (const auto& [at, block] : blocks_) {
    for (std::uint64_t slot_at = 0; slot_at < kBlockSlots; ++slot_at) {
      const Slot& slot = block->slots[slot_at];
      if (!slot.message || at + slot_at > stored_up_to_) continue;
      alive.push_back({store::position_at(slot.lane, at + slot_at),
                       store::facts_of(*slot.message, slot.terms)});
    }
  }
  store_->end_publish();  // of the same entry
  store_->purged(stored_up_to_, lanes(), std::move(alive));
}

void Contents::drain(const std::function<void(KeptMessage&)>& take) {
  for (auto& [at, block] : blocks_) {
    for (std::uint64_t slot_at = 0; slot_at < kBlockSlots; ++slot_at) {
      Slot& slot = block->slots[slot_at];
      if (!slot.message) continue;
      KeptMessage one{std::move(slot.message), store::position_at(slot.lane, at + slot_at),
                      slot.terms};
      take(one);
    }
  }
  blocks_.clear();
  last_block_ = nullptr;
  size_ = 0;
  bytes_ = 0;
  report_memory();
}

// --- the disk -----------------------------------------------------------------------------------

void Contents::store(std::uint64_t number, const Slot& slot) {
  if (!slot.message->traits().persistent || !is_kept()) return;
  make_store().publish(store::position_at(slot.lane, number), *slot.message, slot.terms,
                       number <= delivered_up_to_);
  persistent_up_to_ = number;
}

QueueStore& Contents::make_store() {
  if (store_ != nullptr) return *store_;
  cluster::metadata::QueueRecord stored = owner_->queue();
  stored.qid = store::qid_of_copy(stored.qid, joined_);
  store::StoreOwner& owner = *this;
  store_ = std::make_unique<QueueStore>(*stores_, stored, owner);
  return *store_;
}

// About `limit` messages at most: a block is not divided.
void Contents::store_range(std::uint64_t up_to, std::size_t limit) {
  auto block = blocks_.lower_bound((stored_up_to_ + 1) / kBlockSlots * kBlockSlots);
  for (; block != blocks_.end() && block->first <= up_to; ++block) {
    if (limit == 0) {
      stored_up_to_ = std::max(stored_up_to_, block->first - 1);
      return;
    }
    for (std::uint64_t at = 0; at < kBlockSlots; ++at) {
      const std::uint64_t number = block->first + at;
      const Slot& slot = block->second->slots[at];
      if (slot.message && number > stored_up_to_ && number <= up_to) store(number, slot);
    }
    limit -= std::min(limit, block->second->used);
  }
  stored_up_to_ = std::max(stored_up_to_, up_to);
}

bool Contents::store_some() {
  if (next_ == 0) return false;
  if (stored_up_to_ + 1 < next_) store_range(next_ - 1, kStoredAtOnce);
  return stored_up_to_ + 1 < next_;
}

store::JournalPosition Contents::take_published() {
  if (store_ == nullptr) return 0;
  store_->end_publish();
  const store::JournalPosition position = store_->take_published();
  if (position != 0) store_->await();
  return position;
}

void Contents::note_delivered(std::uint64_t number) {
  delivered_up_to_ = number;
  if (store_ == nullptr || number == 0) return;
  for (std::size_t lane = 0; lane < lanes(); ++lane) {
    store_->may_deliver(store::position_at(static_cast<std::uint8_t>(lane), number));
  }
}

void Contents::end_turn() {
  if (store_ != nullptr) {
    store_->end_publish();
    store_->end_turn();
  }
  if (stores_ != nullptr) look_at_backlog();
}

// As the master does it (QueueBacking::page()), but for the head: nobody takes it here.
void Contents::look_at_backlog() {
  report_memory();
  if (size_ == 0 || (store_ == nullptr && !stores_->memory().memory_is_short())) return;
  const std::uint64_t allowance = stores_->memory().allowance(*this);
  const bool full = bytes_ > allowance || !has_room();
  const store::StoreOptions& options = stores_->options();
  const bool is_long = size_ > 2 * options.head_messages_max || bytes_ > 2 * options.head_bytes_max;
  if (!full && !is_long && on_disk_.count == 0) return;
  if (!make_store().failure().ok()) return;
  store_->write_tail(bytes_ / size_, full ? 0 : allowance / 2);
  page_out(std::min(store_->written(), sure_up_to_));
  report_memory();
}

void Contents::report_memory() {
  if (stores_ != nullptr) stores_->memory().report(*this, bytes_, store_ != nullptr);
}

// All up to there is in segments.
void Contents::page_out(std::uint64_t up_to) {
  std::size_t left = stores_->options().paged_out_messages;
  while (on_disk_.up_to < up_to) {
    const auto block = blocks_.begin();
    if (block == blocks_.end() || block->first > up_to) {
      on_disk_.up_to = up_to;
      return;
    }
    if (left == 0) return owner_->contents_kept();  // the next turn goes on
    const std::uint64_t at = block->first;
    const std::uint64_t last = std::min(up_to, at + kBlockSlots - 1);
    for (std::uint64_t number = std::max(at, on_disk_.up_to + 1); number <= last; ++number) {
      Slot* slot = find(number);
      if (slot == nullptr) continue;
      ++on_disk_.count;
      ++on_disk_.lanes[slot->lane];
      on_disk_.bytes += slot->message->body_size();
      if (slot->terms.expires()) ++on_disk_.expiring;
      take_out(number, *slot);
      if (left > 0) --left;
    }
    on_disk_.up_to = last;
  }
}

runtime::Status Contents::failure() const {
  return store_ == nullptr ? runtime::Status() : store_->failure();
}

void Contents::store_failed(const runtime::Status& why) noexcept {
  runtime::log(runtime::LogLevel::kError, "storage",
               "the mirror of queue '{}' in vhost '{}' can no longer be stored: {}",
               owner_->queue().name, owner_->queue().vhost, why.text());
  owner_->contents_kept();
}

void Contents::visit_above(std::uint64_t above, const Visit& visit) const {
  std::array<bool, 256> over{};
  std::size_t lanes_left = lanes();
  for (auto block = blocks_.lower_bound((above + 1) / kBlockSlots * kBlockSlots);
       block != blocks_.end(); ++block) {
    for (std::uint64_t at = 0; at < kBlockSlots; ++at) {
      const Slot& slot = block->second->slots[at];
      const std::uint64_t number = block->first + at;
      if (!slot.message || number <= above || number > stored_up_to_ || over[slot.lane]) continue;
      const Entry entry(slot.message, store::position_at(slot.lane, number));
      over[slot.lane] = !visit(entry, slot.terms, Whereabouts::kWaiting);
      if (over[slot.lane] && --lanes_left == 0) return;
    }
  }
}

std::unique_ptr<QueueStore> Contents::take_store() {
  on_disk_ = {};
  return std::move(store_);
}

void Contents::set_store(std::unique_ptr<QueueStore> store, OnDisk on_disk,
                         std::uint64_t stored_up_to) {
  store_ = std::move(store);
  on_disk_ = std::move(on_disk);
  stored_up_to_ = persistent_up_to_ = stored_up_to;
  store::StoreOwner& owner = *this;
  if (store_ != nullptr) store_->set_owner(owner);
}

void Contents::retain(ContentsOwner& owner) {
  owner_ = &owner;
  make_store().retain();
}

void Contents::reinstate(ContentsOwner& owner) {
  owner_ = &owner;
  store_->reinstate();
}

void Contents::quarantine() {
  if (store_ == nullptr || (size() == 0 && store_->damage().ok())) return erase();
  store_->quarantine();
}

void Contents::erase() {
  if (store_ != nullptr) {
    store_->erase();
    store_.reset();
  } else if (keeps_) {
    const cluster::metadata::QueueRecord& queue = owner_->queue();
    stores_->remove_directory(stores_->directory_of(queue.vhost, queue.name, true));
  }
  drain([](KeptMessage&) {});
  gone_.clear();
  absent_.clear();
  purged_ = {};
  tables_ = {};
  on_disk_ = {};
  next_ = 1;
  stored_up_to_ = persistent_up_to_ = 0;
}

}  // namespace ringtail::queue
