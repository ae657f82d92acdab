// A node's copy of a mirrored queue: a member of the queue's ring (gm/), and the actor that all
// letters to the queue come to. As the master it has the queue's process, as a slave the contents
// alone; which of the two it is, the record's view says (cluster/metadata/records.h). Here is what
// follows from views; what happens to the queue is the roles' affair:
//
//   copy.h        what they share, and what the copy is good for
//   master.h      publishes and changes into the ring, answers out of it
//   slave.h       changes out of the ring; joining.h: what is older
//   candidacy.h   who leads when nobody can for certain
//
// README.md beside this file numbers the rules (MR1 ...).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "broker/runtime/shard.h"
#include "broker/runtime/timer.h"
#include "gm/member.h"
#include "queue/classic/queue_process.h"
#include "queue/mirror/copy.h"
#include "queue/mirror/master.h"
#include "queue/mirror/slave.h"
#include "queue/replica/candidacy.h"
#include "queue/replica/replica_reporter.h"

namespace ringtail::queue {

// Owned by its shard's registry, on that shard.
class MirroredQueue final : public runtime::Actor,
                            private gm::MemberOwner,
                            private gm::Directory,
                            private runtime::TurnTask {
 public:
  using RecordPtr = Copy::RecordPtr;

  enum class Origin : std::uint8_t {
    kMember,     // of the record's view
    kDormant,    // in sync until its life ended: what a restart finds may be needed
    kReturning,  // of the record's view, anew: what a restart finds need not be sent
    kEnded,      // unmirrored until its life ended: suspend() must follow
  };
  // `self`: this node's membership. `process`: of a queue that is mirrored from here on; null: the
  // copy begins with nothing, or with what a restart finds.
  MirroredQueue(const MirrorServices& services, RecordPtr record, const gm::MemberId& self,
                std::unique_ptr<QueueProcess> process, Origin origin = Origin::kMember);
  ~MirroredQueue() override;
  MirroredQueue(const MirroredQueue&) = delete;
  MirroredQueue& operator=(const MirroredQueue&) = delete;

  const cluster::metadata::QueueRecord& record() const { return *copy_.record; }
  // Whether it has this membership, or is about to.
  bool is_member(const gm::MemberId& id) const {
    return awaited_ ? *awaited_ == id : copy_.member != nullptr && copy_.self == id;
  }
  // The master's; null: this is a slave, or nothing at present.
  QueueProcess* process() { return master_ == nullptr ? nullptr : &master_->process(); }
  // Another record of the queue, with the same membership in its view.
  void changed(RecordPtr record);
  // The membership has ended; what is here stays.
  void suspend(RecordPtr record);
  // Another membership: goes on with what is here if that one is in sync, else begins anew.
  void renew(RecordPtr record, const gm::MemberId& self);
  // The node is to have no copy any more.
  void leave();
  // The queue is mirrored no more: its process, if this is the master, to go on alone. To be
  // destroyed next.
  std::unique_ptr<QueueProcess> release(const cluster::metadata::QueueRecord& without_mirrors);
  // The metadata has forgotten the queue.
  void removed();
  // Every queue of the node has what it had (QueueProcess::serve).
  void serve();
  void peer_down(runtime::NodeId peer);
  // Letters to and from that node arrive again; earlier ones may have been lost.
  void peer_up(runtime::NodeId peer);
  // A node has another process, or has been forgotten.
  void nodes_changed();

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  void make_member();
  void apply_view();
  void set_record(RecordPtr record);
  void reinstate_retained();
  void wake_as_slave();
  void begin_anew(std::uint64_t had);
  store::QueueStore* store();
  std::uint64_t length();
  bool is_damaged();
  void check_replica();
  void erase_all();
  void promote();
  void demote();
  void begin_to_serve();
  void receive_queue_letter(runtime::LetterPtr letter);
  void turn_end() noexcept override;
  void note_stored();
  void end_membership();
  void await_return();
  void take_part_in_election();
  void look_again_in(std::uint64_t ms);
  void look_at_timer();
  void tick();

  // --- gm::MemberOwner ---
  void received(const gm::Entry&) override {}
  void committed(gm::Number up_to) override;
  void kept(gm::Number) override { copy_.ask_turn(); }
  void cut(gm::Number above, std::vector<gm::Entry> entries) override;
  void restarted(const gm::Position& base) override;
  void diverged(const gm::Position& at) override;
  void send(const gm::MemberId& to, gm::HandOn frame) override;
  void send(const gm::MemberId& to, const gm::Report& frame) override;
  // --- gm::Directory ---
  void propose(const gm::ViewChange& change) override {
    copy_.services.propose(*copy_.record, change);
  }

  Copy copy_;
  // One of them is there, never both.
  std::unique_ptr<Master> master_;
  std::unique_ptr<Slave> slave_;
  Candidacy candidacy_;
  ReplicaReporter reporter_{copy_};
  // In which the queue gained its mirrors with this master; 0: this copy has not seen that.
  std::uint64_t first_epoch_ = 0;
  gm::Number epoch_begins_ = 0;                      // the first entry of its epoch
  std::vector<runtime::LetterPtr> early_;            // to the master that it may become (MR6)
  std::vector<std::unique_ptr<Missing>> questions_;  // the same, of copies that join
  std::optional<gm::MemberId> awaited_;    // of renew(), while the disk is still being read
  std::unique_ptr<runtime::Timer> timer_;  // null: it does not run
  std::uint64_t timer_ms_ = 0;             // it runs that long; 0: it does not
};

}  // namespace ringtail::queue
