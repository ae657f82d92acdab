// MR22. Keeps the changes that a node's failure, return or start brings for the replicas at rest,
// and applies them to a limited number of replicas at a time. A replica that is needed earlier gets
// its changes at once. Queues with clients therefore never wait behind idle ones, whether on this
// shard, on the links or in the metadata log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "broker/runtime/env.h"
#include "queue/replica/replicated_queue.h"

namespace ringtail::queue {

// To be applied in the order of the fields.
struct DeferredChanges {
  std::vector<QueueRecordPtr> records;  // oldest first
  bool serve = false;                   // QueueActor::serve()
  bool nodes_changed = false;           // QueueActor::nodes_changed()
};

// Owned by a shard's registry, on that shard.
class ReplicaPacer final : private ReplicaWaker {
 public:
  // It wakes no further replica while so many have not come to rest again.
  static constexpr std::size_t kWokenMax = 512;

  struct Owner {
    std::function<ReplicatedQueue*(Qid)> find;  // null: the replica has gone
    std::function<void(ReplicatedQueue&, const DeferredChanges&)> apply;
  };

  ReplicaPacer(runtime::Env& env, Owner owner);

  // Simulations have few queues, so some of them defer whatever may be deferred, and for longer.
  static bool is_exercised();

  // The replica's changes, for the caller to add to. It must be woken before it is destroyed.
  DeferredChanges& defer(Qid qid, ReplicatedQueue& replica);
  // Applies its changes, if it has any.
  void wake(Qid qid);
  // The same, but during a pause it waits for the end of that.
  void ask_to_wake(Qid qid) override;
  // While the shard applies a node's event in slices, it applies no later command. A replica that
  // learned of the event would stop confirming until it got those commands, so none is woken.
  void pause() { is_paused_ = true; }
  void end_pause();
  bool is_paused() const { return is_paused_; }
  // The replicas that have deferred changes.
  std::size_t size() const { return deferred_.size(); }
  // Runs `action` once, when there are none. It replaces an earlier one.
  void when_empty(std::function<void()> action);

 private:
  struct Deferred {
    ReplicatedQueue* replica = nullptr;
    DeferredChanges changes;
    bool is_needed = false;  // it is in `needed_`
  };
  struct Woken {
    Qid qid;
    std::uint64_t until_ms = 0;
  };

  void start_timer();
  void tick();

  runtime::Clock& clock_;
  const Owner owner_;
  const std::unique_ptr<runtime::Timer> timer_;
  bool ticking_ = false;
  bool is_paused_ = false;
  std::vector<Qid> needed_;  // to be woken when the pause ends
  std::map<Qid, Deferred> deferred_;
  Qid last_woken_;  // all nodes work through their replicas in the same order
  std::vector<Woken> woken_;
  std::function<void()> when_empty_;
};

}  // namespace ringtail::queue
