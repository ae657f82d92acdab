// What a shard's registry tells one replica of a queue, of whatever type, about its memberships.
#pragma once

#include <cstdint>

#include "gm/ring_view.h"
#include "queue/common/queue_actor.h"
#include "queue/replica/replica.h"

namespace ringtail::queue {

enum class ReplicaOrigin : std::uint8_t {
  kMember,     // of the record's view
  kDormant,    // in sync until its node's incarnation ended: what a restart finds may be needed
  kReturning,  // a new member of the record's view: what a restart finds need not be sent
  kEnded,      // unmirrored until its node's incarnation ended: suspend() must follow
};

// Applies the changes that were deferred for a replica (queue/registry/replica_pacer.h).
class ReplicaWaker {
 public:
  virtual void ask_to_wake(Qid qid) = 0;

 protected:
  ~ReplicaWaker() = default;
};

// QueueActor::changed() is called while the membership stays the same.
class ReplicatedQueue : public QueueActor {
 public:
  virtual const cluster::metadata::QueueRecord& latest_record() const = 0;
  // Whether it has this membership, or is about to.
  virtual bool is_member(const gm::MemberId& id) const = 0;
  // The membership has ended; the messages stay.
  virtual void suspend(QueueRecordPtr record) = 0;
  // Another membership. Unless that is in sync, the replica catches up with the master.
  virtual void renew(QueueRecordPtr record, const gm::MemberId& self) = 0;
  // The node is to have no replica any more.
  virtual void leave() = 0;

  // MR22. No client and no other replica is waiting for this one.
  virtual bool is_at_rest() const = 0;
  // Null: no changes are deferred.
  void set_waker(ReplicaWaker* waker) { waker_ = waker; }

 protected:
  // MR22. Call these before the replica handles a message, and before its turn.
  void wake_for(const runtime::Letter& letter) {
    if (waker_ != nullptr && expects_action(letter)) waker_->ask_to_wake(latest_record().qid);
  }
  void wake_unless_at_rest() {
    if (waker_ != nullptr && !is_at_rest()) waker_->ask_to_wake(latest_record().qid);
  }

 private:
  ReplicaWaker* waker_ = nullptr;
};

}  // namespace ringtail::queue
