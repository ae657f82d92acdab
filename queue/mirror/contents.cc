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
      stores_(stores),
      persists_all_(owner.queue().type().persists_all),
      disk_(joined, stores, owner, messages_, tables_) {}

Contents::~Contents() {
  if (stores_ != nullptr) stores_->memory().report(*this, 0, false);
}

// --- messages -----------------------------------------------------------------------------------

std::uint8_t lane_in(const cluster::metadata::QueueRecord& record, const Message& message) {
  return static_cast<std::uint8_t>(record.options.max_priority -
                                   priority_level(record.options, message));
}

void Contents::add(std::uint64_t number, MessageRef message, Terms terms, std::uint8_t lane) {
  if (persists_all_) make_persistent(message);
  messages_.add(number, std::move(message), terms, lane);
}

void Contents::push(PublishedMessage message, bool in_order) {
  const std::uint64_t number = next_++;
  // One that joins may have got it from its donor already.
  if (messages_.find(number) == nullptr && (gone_.empty() || !gone_.contains(number))) {
    const std::uint8_t lane = lane_in(disk_.owner().queue(), *message.message);
    const Terms terms = message.expires_at_ms == kNoExpiration || stores_ == nullptr
                            ? Terms()
                            : Terms::expiring_at(stores_->monotonic_of(message.expires_at_ms));
    add(number, std::move(message.message), terms, lane);
    if (in_order) disk_.publish(number, *messages_.find(number));
  }
  if (in_order) {
    disk_.set_stored_up_to(number);
  } else if (!whole_ && !has_room()) {
    forget_new();
  }
}

// They are the master's, and come again when what is older has come.
void Contents::forget_new() {
  if (next_ <= disk_.stored_up_to() + 1) return;
  forgotten_up_to_ = next_ - 1;
  remove_from_memory({disk_.stored_up_to() + 1, forgotten_up_to_});
}

void Contents::roll_back() {
  const NumberRange unstored{disk_.stored_up_to() + 1, store::kNumberMask};
  remove_from_memory(unstored);
  forget(unstored);
  tables_.truncate(unstored.first);
  next_ = unstored.first;
  sure_up_to_ = std::min(sure_up_to_, disk_.stored_up_to());
  new_from_ = forgotten_up_to_ = 0;
  whole_ = false;
  gone_.clear();
  absent_.clear();
  purged_ = {};
}

bool Contents::has_room() const {
  if (store() == nullptr) return true;
  const store::StoreOptions& options = stores_->options();
  if (messages_.bytes() > options.unwritten_bytes) return false;
  return messages_.bytes() <= options.write_bytes ||
         messages_.bytes() <= stores_->memory().allowance(*this);
}

bool Contents::is_paging_out() const {
  return store() != nullptr && store()->writing() && store()->failure().ok() &&
         messages_.bytes() > stores_->memory().allowance(*this);
}

void Contents::insert(KeptMessage message) {
  const std::uint64_t number = store::number_of(message.position);
  if (number <= disk_.stored_up_to() || messages_.find(number) != nullptr ||
      gone_.contains(number)) {
    return;
  }
  add(number, std::move(message.message), message.terms, store::lane_of(message.position));
}

void Contents::came_up_to(std::uint64_t number) {
  disk_.store_range(number, SIZE_MAX);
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
  auto block = messages_.block_from(numbers.first);
  while (block && block->first <= numbers.last) {
    const std::uint64_t first = std::max(numbers.first, block->first);
    const std::uint64_t last = std::min(numbers.last, block->last);
    for (std::uint64_t number = first; number <= last; ++number) {
      Slot* slot = messages_.find(number);
      if (slot == nullptr) continue;
      if (store() != nullptr && number <= disk_.stored_up_to()) {
        store()->removed(store::position_at(slot->lane, number),
                         store::facts_of(*slot->message, slot->terms));
      }
      messages_.erase(number, *slot);
    }
    block = messages_.block_from(block->last + 1);
  }
}

void Contents::remove_from_disk(const MessageRun& run) {
  const std::uint64_t last = std::min(run.numbers.last, on_disk_.up_to);
  for (std::uint64_t number = run.numbers.first; number <= last; ++number) {
    // What had left before is in no segment, though perhaps between two that are.
    if (has_left(number)) continue;
    const Position position = store::position_at(run.lane, number);
    if (!store()->removed(position, stored_facts(run, persists_all_))) continue;
    --on_disk_.count;
    --on_disk_.lanes[run.lane];
    on_disk_.bytes -= run.facts.body_size;
    if (run.facts.expires) --on_disk_.expiring;
  }
}

void Contents::apply_row(SideRow row, bool stored) {
  const SideRow& current = tables_.apply(as_stored(std::move(row), persists_all_));
  if (stored && current.persistent && disk_.is_kept()) {
    disk_.make_store().journal().side_row(current);
  }
}

void Contents::restore_row(const SideRow& row) {
  if (row.table == SideTable::kWindowKeys || !gone_.contains(store::number_of(row.position))) {
    tables_.restore(as_stored(row, persists_all_));
  }
}

void Contents::store_rows() {
  if (tables_.empty() || !disk_.is_kept()) return;
  // A start drops keys whose numbers it does not know, and their messages may have left long ago.
  // A standby's link, too, relies on the numbers never being used again.
  if (tables_.first_window_number() != 0 || tables_.find(SideTable::kStandby, 0) != nullptr) {
    stores_->journal().checkpoint(disk_.make_store().qid(), {.next = next_});
  }
  tables_.snapshot([this](const SideRow& row) {
    if (row.persistent) disk_.make_store().journal().side_row(row);
  });
  if (store() != nullptr) store()->published_again();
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
  messages_.for_each(0, disk_.stored_up_to(), [&alive](std::uint64_t number, const Slot& slot) {
    alive.push_back(
        {store::position_at(slot.lane, number), store::facts_of(*slot.message, slot.terms)});
    return true;
  });
  store()->end_publish();  // of the same entry
  store()->purged(disk_.stored_up_to(), lanes(), std::move(alive));
}

void Contents::drain(const std::function<void(KeptMessage&)>& take) {
  messages_.drain([&take](std::uint64_t number, Slot& slot) {
    KeptMessage one{std::move(slot.message), store::position_at(slot.lane, number), slot.terms};
    take(one);
  });
  report_memory();
}

// --- the disk -----------------------------------------------------------------------------------

bool Contents::store_some() {
  if (next_ == 0) return false;
  if (disk_.stored_up_to() + 1 < next_) disk_.store_range(next_ - 1, kStoredAtOnce);
  return disk_.stored_up_to() + 1 < next_;
}

void Contents::end_turn() {
  if (store() != nullptr) {
    store()->end_publish();
    store()->end_turn();
  }
  if (stores_ != nullptr) look_at_backlog();
}

// As the master does it (QueueBacking::page()), but for the head: nobody takes it here.
void Contents::look_at_backlog() {
  report_memory();
  if (messages_.size() == 0 || (store() == nullptr && !stores_->memory().memory_is_short())) return;
  const std::uint64_t allowance = stores_->memory().allowance(*this);
  const bool full = messages_.bytes() > allowance || !has_room();
  const store::StoreOptions& options = stores_->options();
  const bool is_long = messages_.size() > 2 * options.head_messages_max ||
                       messages_.bytes() > 2 * options.head_bytes_max;
  if (!full && !is_long && on_disk_.count == 0) return;
  if (!disk_.make_store().failure().ok()) return;
  store()->write_tail(messages_.bytes() / messages_.size(), full ? 0 : allowance / 2);
  const std::size_t before = messages_.size();
  page_out(std::min(store()->written(), sure_up_to_));
  // A mirror that joins may have waited for this room earlier in the turn.
  if (!whole_ && messages_.size() < before) disk_.owner().contents_kept();
  report_memory();
}

void Contents::report_memory() {
  if (stores_ != nullptr) stores_->memory().report(*this, messages_.bytes(), store() != nullptr);
}

// All up to there is in segments.
void Contents::page_out(std::uint64_t up_to) {
  std::size_t left = stores_->options().paged_out_messages;
  while (on_disk_.up_to < up_to) {
    const auto block = messages_.block_from(0);
    if (!block || block->first > up_to) {
      on_disk_.up_to = up_to;
      return;
    }
    if (left == 0) return disk_.owner().contents_kept();  // the next turn goes on
    const std::uint64_t at = block->first;
    const std::uint64_t last = std::min(up_to, block->last);
    for (std::uint64_t number = std::max(at, on_disk_.up_to + 1); number <= last; ++number) {
      Slot* slot = messages_.find(number);
      if (slot == nullptr) continue;
      ++on_disk_.count;
      ++on_disk_.lanes[slot->lane];
      on_disk_.bytes += slot->message->body_size();
      if (slot->terms.expires()) ++on_disk_.expiring;
      messages_.erase(number, *slot);
      if (left > 0) --left;
    }
    on_disk_.up_to = last;
  }
}

std::unique_ptr<QueueStore> Contents::take_store() {
  on_disk_ = {};
  return disk_.take_store();
}

void Contents::set_store(std::unique_ptr<QueueStore> store, OnDisk on_disk,
                         std::uint64_t stored_up_to) {
  on_disk_ = std::move(on_disk);
  disk_.set_store(std::move(store), stored_up_to);
}

void Contents::retain(ContentsOwner& owner) {
  disk_.set_owner(owner);
  disk_.make_store().retain();
}

void Contents::reinstate(ContentsOwner& owner) {
  disk_.set_owner(owner);
  store()->reinstate();
}

void Contents::quarantine() {
  if (store() == nullptr || (size() == 0 && store()->damage().ok())) return erase();
  store()->quarantine();
}

void Contents::erase() {
  disk_.erase();
  drain([](KeptMessage&) {});
  gone_.clear();
  absent_.clear();
  purged_ = {};
  tables_ = {};
  on_disk_ = {};
  next_ = 1;
}

}  // namespace ringtail::queue
