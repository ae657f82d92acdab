// The disk side of a mirror's Contents. It creates the QueueStore on first use, gives it messages
// in the order of their numbers, and answers its callbacks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/metadata/records.h"
#include "queue/common/side_tables.h"
#include "queue/mirror/message_blocks.h"
#include "queue/store/queue_store.h"

namespace ringtail::queue {

class ContentsOwner {
 public:
  virtual const cluster::metadata::QueueRecord& queue() const = 0;
  // The store has made progress or has failed.
  virtual void contents_kept() noexcept = 0;
  // See StoreOwner::visit_outbox().
  virtual void visit_outbox(const std::function<void(const OutboxRun&)>& visit) const = 0;

 protected:
  ~ContentsOwner() = default;
};

// A part of Contents, whose `messages` and `tables` outlive it.
class MirrorDisk final : private store::StoreOwner {
 public:
  // See the constructor of Contents for `joined` and `stores`.
  MirrorDisk(std::uint64_t joined, store::StoreShard* stores, ContentsOwner& owner,
             const MessageBlocks& messages, const SideTables& tables);
  MirrorDisk(const MirrorDisk&) = delete;
  MirrorDisk& operator=(const MirrorDisk&) = delete;

  ContentsOwner& owner() const { return *owner_; }
  void set_owner(ContentsOwner& owner) { owner_ = &owner; }
  std::size_t lanes() const { return owner_->queue().options.max_priority + std::size_t{1}; }
  // True if the queue is durable and its store has not failed.
  bool is_kept() const { return keeps_ && (store_ == nullptr || store_->failure().ok()); }

  // Null until the mirror needs the disk.
  store::QueueStore* store() const { return store_.get(); }
  store::QueueStore& make_store();
  std::unique_ptr<store::QueueStore> take_store() { return std::move(store_); }
  // Adopts a store, or null, that has every message up to `stored_up_to`.
  void set_store(std::unique_ptr<store::QueueStore> store, std::uint64_t stored_up_to);
  // Deletes the store and the queue's directory.
  void erase();

  // Every live message up to this number has been offered to the store.
  std::uint64_t stored_up_to() const { return stored_up_to_; }
  void set_stored_up_to(std::uint64_t number) { stored_up_to_ = number; }
  // The stored messages above this number are transient or have been removed.
  std::uint64_t persistent_up_to() const { return persistent_up_to_; }
  // Writes the message to the journal if it is persistent. Does not advance stored_up_to().
  void publish(std::uint64_t number, const MessageBlocks::Slot& slot);
  // Advances stored_up_to() towards `up_to`, by `limit` messages rounded up to whole blocks.
  void store_range(std::uint64_t up_to, std::size_t limit);
  // Records for a restart that messages up to this number may be delivered, even future ones.
  void note_delivered(std::uint64_t number);

  // These four record dead letters. See JournalWriter.
  void begin_source(runtime::Qid source, std::uint64_t up_to);
  void know_source(runtime::Qid source, std::uint64_t up_to);
  void forget_source(runtime::Qid source);
  void outbox(const OutboxRun& run);

  // Returns and awaits the journal position of the writes since the last call, or 0 if none.
  store::JournalPosition take_published();
  // The journal is on stable storage up to this position.
  store::JournalPosition kept() const { return store_ == nullptr ? 0 : store_->kept(); }
  // Requests ContentsOwner::contents_kept() for when kept() has grown.
  void await() {
    if (store_ != nullptr) store_->await();
  }

  // Visits the messages in memory up to stored_up_to().
  void visit_above(std::uint64_t above, const Visit& visit) const override;

 private:
  bool has_other_replicas() const override { return true; }
  std::uint64_t last_number() const override { return stored_up_to_; }
  void visit_outbox(const std::function<void(const OutboxRun&)>& visit) const override {
    owner_->visit_outbox(visit);
  }
  const SideTables& side_tables() const override { return tables_; }
  void store_kept() noexcept override { owner_->contents_kept(); }
  void store_moved() noexcept override { owner_->contents_kept(); }
  void store_loaded(std::uint8_t, std::vector<store::StoredMessage>&) noexcept override {}
  void store_failed(const runtime::Status& why) noexcept override;

  const std::uint64_t joined_;
  store::StoreShard* const stores_;
  ContentsOwner* owner_;
  const bool keeps_;  // persistent messages go to the disk
  const MessageBlocks& messages_;
  const SideTables& tables_;
  std::uint64_t stored_up_to_ = 0;
  std::uint64_t persistent_up_to_ = 0;
  std::uint64_t delivered_up_to_ = 0;
  std::unique_ptr<store::QueueStore> store_;
};

}  // namespace ringtail::queue
