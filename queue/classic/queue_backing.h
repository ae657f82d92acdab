// Makes a classic queue's changes last: writes them to its store and reports them to its mirrors,
// settles publishes when the disk has them, and keeps the queue within its memory allowance.
//
// A durable queue has a store from its first persistent message on. Any other gets one when its
// backlog has to leave memory.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "queue/classic/delay_pager.h"
#include "queue/classic/pager.h"
#include "queue/classic/queue_core.h"
#include "queue/classic/released_bodies.h"
#include "queue/delivery/pending_confirms.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

class QueueBacking final : private store::MemoryHolder {
 public:
  QueueBacking(QueueCore& core, store::StoreOwner& owner) : core_(core), owner_(owner) {}
  QueueBacking(const QueueBacking&) = delete;
  QueueBacking& operator=(const QueueBacking&) = delete;

  // --- the store ---
  // Null: the queue has nothing on disk.
  store::QueueStore* store() const { return store_.get(); }
  store::QueueStore& make_store() { return store_ == nullptr ? open(stored_qid()) : *store_; }
  // Creates the store with the files of that number.
  store::QueueStore& open(Qid stored);
  Qid stored_qid() const;
  // From a mirror that is promoted, and to the mirror that a master becomes.
  void adopt(std::unique_ptr<store::QueueStore> store);
  std::unique_ptr<store::QueueStore> release();
  // A restart has found nothing, so the store goes at the end of the turn.
  void mark_idle() { stored_->idle = true; }
  // The queue is deleted.
  void erase();
  // Before the parts that the store reads from are destroyed.
  void close();
  // Up to this number every message is in a segment, and perhaps nowhere else.
  std::uint64_t written() const { return store_ == nullptr ? 0 : store_->written(); }
  Terms terms_of(const store::StoredMessage& message) const;

  // --- damage ---
  runtime::Status damage() const {
    return stored_ == nullptr ? runtime::Status() : stored_->damage;
  }
  bool refuses_writes() const { return core_.keeps && stored_ != nullptr && !stored_->damage.ok(); }
  bool is_unreadable() const { return stored_ != nullptr && stored_->unreadable; }
  // Both reject the publishes that wait for the disk.
  void write_failed(const runtime::Status& why);
  void read_failed(const runtime::Status& why);

  // --- changes ---
  // Before the persistent message enters the queue's state.
  void keep(const MessageRef& message, std::uint8_t priority, Terms terms, bool delivered) {
    make_store().publish(core_.state.next_position(priority), *message, terms, delivered);
    if (core_.tap != nullptr) [[unlikely]]
      tap_added(message, terms);
  }
  // Applies, stores and replicates a row of the side tables.
  void write_row(SideRow row);
  // The same for one that the mirrors already have.
  const SideRow& keep_row(SideRow row);
  // A message has left the queue for good.
  void removed(const Entry& entry, Terms terms) {
    if (store_ != nullptr || core_.ring != nullptr || core_.tables.has_message_rows()) [[unlikely]]
      removed({entry.position(), store::facts_of(*entry.message(), terms)});
  }
  void removed(const store::CountedMessage& message);
  // The same for one that went straight to a consumer, and that the store never had.
  void passed(const Entry& entry, Terms terms) {
    if (core_.ring != nullptr) [[unlikely]]
      core_.ring->removed({entry.position(), store::facts_of(*entry.message(), terms)});
  }
  // All messages have left but `spared`.
  void purged(std::vector<store::CountedMessage> spared);
  // Whether the next message is in memory, and the disk and the mirrors know that it may be
  // delivered. True if there is none. Otherwise QueueEvents::resume() follows.
  bool may_deliver_next() {
    if ((store_ == nullptr && core_.ring == nullptr) || core_.state.ready() == 0) [[likely]]
      return true;
    return may_deliver_first();
  }

  // --- confirms ---
  // Settles the channel's publishes now, or when what was kept for them is on the disk.
  void settle_publishes(ChannelLink& link, std::uint64_t from, std::uint64_t up_to);
  // Settles them up to `up_to` when the journal has reached that position.
  void settle_when_kept(const runtime::Address& channel, std::uint64_t up_to,
                        store::JournalPosition position);
  // Sends the reply when the removals so far are on the disk, or never will be. A purge then fails.
  void reply_when_kept(const runtime::Address& channel, runtime::LetterPtr reply);
  // For a replicated queue: memory is short, and too much of the backlog is not paged out yet. A
  // turn follows when that may have changed.
  bool delays_confirms() const;
  // The journal or the segments have advanced.
  void settle_kept();
  void peer_down(runtime::NodeId peer);
  // When the oldest publish that waits for the disk arrived; `now_ms` if there is none.
  std::uint64_t unsettled_since_ms(std::uint64_t now_ms) const {
    return stored_ == nullptr ? now_ms : stored_->confirms.since_ms(now_ms);
  }

  // --- memory ---
  // Pages messages out and in. `needs_next`: a consumer, a get or a rule needs the next message.
  void page(Unacked& unacked, bool needs_next, const Outbox* outbox);
  // For a delay queue whose messages were restored without being read.
  void survey(DelayPager::Survey survey);
  // Null: no body was ever released.
  ReleasedBodies* released() const { return released_.get(); }

 private:
  struct WaitingReply {
    store::JournalPosition position = 0;
    runtime::Address channel;
    runtime::LetterPtr reply;
  };
  // What exists only together with a store.
  struct Stored {
    PendingConfirms confirms;
    std::vector<WaitingReply> replies;  // one for each channel at most
    std::optional<Pager> pager;
    runtime::Status damage;
    bool has_backlog = false;  // that is not in memory
    bool idle = false;
    bool unreadable = false;
  };

  void tap_added(const MessageRef& message, Terms terms) const;
  bool may_deliver_first();
  void send_replies(store::JournalPosition up_to);
  void note_damage(const runtime::Status& why);
  std::uint64_t awaited_write() const;
  void write_for_confirms();
  void page_stored(Unacked& unacked, Pager::Demand demand);
  std::uint64_t parked_bytes() const {
    return core_.parked == nullptr ? 0 : core_.parked->resident_bytes();
  }
  void release_parked(std::uint64_t allowance);
  void make_released_bodies();
  void stop_reading();
  void memory_wanted() noexcept override { core_.ask_turn(); }

  QueueCore& core_;
  store::StoreOwner& owner_;
  std::unique_ptr<Stored> stored_;
  std::unique_ptr<store::QueueStore> store_;
  std::unique_ptr<DelayPager> delay_pager_;
  std::unique_ptr<ReleasedBodies> released_;
};

}  // namespace ringtail::queue
