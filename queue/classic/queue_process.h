// A classic queue: the actor that decides the order of everything that happens to it. It routes
// requests (requests.h), and the events of its store, to its parts (queue_parts.h), and it handles
// what concerns the queue as a whole: its start, its options and its deletion.
//
// Replies leave at once; deliveries and Settled are batched (channel_links.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "broker/runtime/owned_by.h"
#include "queue/classic/features/purge_replies.h"
#include "queue/classic/queue_parts.h"
#include "queue/common/queue_actor.h"

namespace ringtail::queue {

class Browser;
class StandbyPort;
class UnusedTimer;
class Withdrawals;

class QueueProcess final : public QueueActor,
                           public ServedQueue,
                           private runtime::TurnTask,
                           private QueueEvents,
                           private store::StoreOwner {
 public:
  // `ring`: of a mirrored queue, whose requests come through its MirroredQueue. Null: the queue
  // receives them itself.
  QueueProcess(const QueueServices& services, QueueRecordPtr record, MasterRing* ring = nullptr);
  ~QueueProcess() override;
  QueueProcess(const QueueProcess&) = delete;
  QueueProcess& operator=(const QueueProcess&) = delete;

  // --- QueueActor ---
  void receive(runtime::LetterPtr letter) noexcept override;
  ServedQueue* served() override { return this; }
  void changed(QueueRecordPtr record) override;
  void serve() override;
  void peer_down(runtime::NodeId peer) override;
  void removed() override;

  // --- ServedQueue ---
  const QueueRecordPtr& shared_record() const override { return parts_.core.record; }
  QueueStats stats() const override { return parts_.meter.stats(); }
  std::vector<ConsumerStats> holders() const override;
  FlowFacts flow_facts() const override { return parts_.meter.flow_facts(); }
  bool is_starved() override;
  void reconfigure() override;
  store::QueueStore* store() override { return parts_.backing.store(); }
  runtime::Status damage() const override { return parts_.backing.damage(); }
  Qid stored_qid() const override { return parts_.backing.stored_qid(); }
  bool takes_any_files() const override;
  void restore(Qid stored, store::JournaledQueue journaled,
               std::function<void(const runtime::Status&)> done) override;

  // For a consumer on this shard that uses the queue as a store (features/delivered_messages.h).
  void set_admission(Admission::Filter admits) { parts_.admission.set_filter(std::move(admits)); }

  // --- for the master of a mirrored queue ---
  // For its MasterPort, for handing the contents over, and for DeliveredMessages.
  QueueParts& parts() { return parts_; }
  // The queue is mirrored from here on, or no longer (null).
  void set_ring(MasterRing* ring);
  // Null: no delayed message was ever to be cancelled.
  Withdrawals* withdrawals() const { return withdrawals_.get(); }
  PurgeReplies& purge_replies() { return purge_replies_; }
  // Before its store is taken away.
  void stop_reading();
  // Which of the node's copies of the queue the restart has found (QueueMember::joined).
  std::uint64_t found_copy() const { return found_copy_; }
  // Of an auto-delete queue that had consumers under another master: while they may come back it
  // stays, whoever leaves. False: it goes if nobody consumes.
  void await_consumers(bool wait);

 private:
  // --- requests ---
  // Those that the dispatcher handles alone.
  template <typename Request>
  void handle(const Request& letter) {
    parts_.dispatcher.handle(letter);
  }
  void handle(const Cancel& letter);
  void handle(const Browse& letter);
  void handle(const Withdraw& letter);
  void handle(const Purge& letter);
  void handle(const Inspect& letter);
  void handle(const Delete& letter);
  void handle(const ChannelGone& letter);
  void receive_deferred();
  void make_browser();

  // --- the queue as a whole ---
  void apply_options();
  void take_restored(store::RestoredQueue& restored);
  void note_use();
  // The channels, none twice, have ended.
  void forget(std::span<ChannelLink* const> channels, bool may_claim);
  void consumer_left();
  // False: it must stay for now.
  bool expire();
  void remove_self(cluster::metadata::DeletionCause cause);
  void refuse_waiting();
  void page();
  void turn_end() noexcept override;

  // --- QueueEvents ---
  void resume() override;
  void dead_letters_restored() override { receive_deferred(); }
  void dying_message_loaded(DeathReason reason, Entry entry, Terms terms) override {
    parts_.dead_letters.send(reason, std::move(entry), terms);
  }
  void files_unreadable(const runtime::Status& why) override;

  // --- StoreOwner ---
  void visit_above(std::uint64_t above, const Visit& visit) const override {
    parts_.visit_above(above, visit);
  }
  std::uint64_t last_number() const override { return parts_.core.last_number(); }
  void visit_outbox(const std::function<void(const OutboxRun&)>& visit) const override {
    parts_.dead_letters.visit_runs(visit);
  }
  const SideTables& side_tables() const override { return parts_.core.tables; }
  bool has_other_replicas() const override;
  void store_kept() noexcept override;
  void store_moved() noexcept override;
  void store_loaded(std::uint8_t lane,
                    std::vector<store::StoredMessage>& messages) noexcept override;
  void store_failed(const runtime::Status& why) noexcept override;

  runtime::OwnedBy owner_;
  QueueParts parts_;
  // Requests that came while the node was starting, and purges that wait for dead letters.
  std::vector<runtime::LetterPtr> deferred_;
  std::unique_ptr<UnusedTimer> unused_;  // null: it never had an expiry
  std::unique_ptr<Browser> browser_;     // null: it was never browsed
  std::unique_ptr<Withdrawals> withdrawals_;
  std::unique_ptr<StandbyPort> standby_;  // null: no standby's link has called it
  PurgeReplies purge_replies_{parts_.backing};
  std::uint64_t found_copy_ = 0;
  bool awaits_consumers_ = false;
};

}  // namespace ringtail::queue
