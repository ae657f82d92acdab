// A node's copy of a mirrored classic queue: the actor that all letters to the queue come to, and
// the state that its Replica (queue/replica/) replicates. As the master it has the queue's process,
// as a slave the contents alone. Here is what becomes of the messages when the role or the
// membership changes; what happens to the queue is the roles' affair:
//
//   copy.h        what they share
//   master.h      publishes and changes into the ring, answers out of it
//   slave.h       changes out of the ring; joining.h: what is older
//
// README.md beside this file numbers the rules (MR1 ...).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "queue/classic/queue_process.h"
#include "queue/mirror/copy.h"
#include "queue/mirror/delivery_reports.h"
#include "queue/mirror/master.h"
#include "queue/mirror/reclamation.h"
#include "queue/mirror/slave.h"
#include "queue/mirror/unbuffered_publishes.h"
#include "queue/replica/replica.h"
#include "queue/replica/replicated_queue.h"

namespace ringtail::queue {

// Owned by its shard's registry, on that shard.
class MirroredQueue final : public ReplicatedQueue,
                            private ReplicatedState,
                            private runtime::TurnTask {
 public:
  using RecordPtr = QueueRecordPtr;
  using Origin = ReplicaOrigin;

  // `self`: this node's membership. `process`: of a queue that is mirrored from here on; null: the
  // copy begins with nothing, or with what a restart finds.
  MirroredQueue(const MirrorServices& services, RecordPtr record, const gm::MemberId& self,
                std::unique_ptr<QueueProcess> process, Origin origin = Origin::kMember);
  ~MirroredQueue() override;
  MirroredQueue(const MirroredQueue&) = delete;
  MirroredQueue& operator=(const MirroredQueue&) = delete;

  // The master's; null: this is a slave, or nothing at present.
  QueueProcess* process() { return master_ == nullptr ? nullptr : &master_->process(); }
  // The queue is mirrored no more: its process, if this is the master, to go on alone. To be
  // destroyed next.
  std::unique_ptr<QueueProcess> release(const cluster::metadata::QueueRecord& without_mirrors);

  // --- ReplicatedQueue ---
  const cluster::metadata::QueueRecord& latest_record() const override { return *copy_.record; }
  bool is_member(const gm::MemberId& id) const override {
    return awaited_ ? *awaited_ == id : copy_.member != nullptr && copy_.self == id;
  }
  void suspend(RecordPtr record) override;
  void renew(RecordPtr record, const gm::MemberId& self) override;
  void leave() override;
  bool is_at_rest() const override { return replica_.is_at_rest(); }
  void receive(runtime::LetterPtr letter) noexcept override {
    wake_for(*letter);
    replica_.receive(std::move(letter));
  }
  ServedQueue* served() override { return process(); }
  // With the same membership in its view.
  void changed(RecordPtr record) override;
  void serve() override;
  void peer_down(runtime::NodeId peer) override;
  void peer_up(runtime::NodeId peer) override { replica_.peer_up(peer); }
  void nodes_changed() override;
  bool is_sync_stalled() const override { return copy_.is_sync_stalled(); }
  ReplicaUsage usage() const override;
  void release_disk() override;
  void removed() override;

 private:
  void set_record(RecordPtr record);
  // `superseded`: the replacement may have confirmed messages.
  void reinstate_retained(bool superseded);
  bool is_reinstated_by(const cluster::metadata::QueueView& next) const;
  void stop_resuming();
  bool take_former_files(const gm::MemberId& self);
  void wake_as_slave();
  void begin_anew(std::uint64_t had);
  void erase_all();
  void promote();
  void finish_reclamation();
  void turn_end() noexcept override {
    wake_unless_at_rest();
    replica_.turn_end();
  }

  // --- ReplicatedState ---
  bool is_master() const override { return master_ != nullptr; }
  bool serves() const override { return master_ != nullptr && master_->serves(); }
  bool begin_to_serve() override;
  void demote() override;
  void view_changed(bool new_epoch, bool alone) override;
  void apply(gm::Number entry) override;
  void set_aside(const std::vector<const gm::Entry*>& entries) override {
    copy_.set_aside(entries);
  }
  bool restart_behind_gap() override;
  bool holds_entries() const override { return slave_ != nullptr && slave_->holds_entries(); }
  void handle(runtime::LetterPtr request) override {
    if (reclamation_ != nullptr) [[unlikely]]
      return reclamation_->handle(std::move(request));
    master_->handle(std::move(request));
  }
  void handle_sync(runtime::LetterPtr letter) override;
  void begin_turn_end() override;
  void end_turn() override;
  std::uint64_t tick_ms() const override;
  void tick() override;
  store::ReplicaStore* store() override;
  std::uint64_t length() const override;
  ReplicaCondition condition(bool damaged) override;

  Copy copy_;
  // One of them is there, never both.
  std::unique_ptr<Master> master_;
  std::unique_ptr<Slave> slave_;
  std::unique_ptr<Reclamation> reclamation_;  // null unless a new master awaits claims
  std::unique_ptr<UnbufferedPublishes> unbuffered_;
  DeliveryReports reports_;
  Replica replica_;
  // Of copies that join, to the master that it is or may become.
  std::vector<std::unique_ptr<Missing>> questions_;
  std::optional<gm::MemberId> awaited_;  // of renew(), while the disk is still being read
};

}  // namespace ringtail::queue
