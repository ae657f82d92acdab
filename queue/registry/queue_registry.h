// The queues of one shard: makes a QueueActor when the shard's replica learns of a queue that
// lives here, or of a copy of a mirrored one, ends it when the queue is removed, and answers
// letters to queues that are gone.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/removed_bindings.h"
#include "cluster/metadata/view.h"
#include "gm/node_judge.h"
#include "queue/common/discard.h"
#include "queue/common/queue_actor.h"
#include "queue/common/removals.h"
#include "queue/mirror/mirror_services.h"

namespace ringtail::queue {

struct DeferredChanges;
class QueueProcess;
class ReplicaPacer;
class ReplicatedQueue;
class StreamCodec;
enum class ReplicaOrigin : std::uint8_t;
namespace stream {
class StreamShard;
}

// Lives as long as its shard and the shard's replica, on its thread. Makes itself an observer of
// the replica (and makes what is in it already) and the shard's fallback for letters without a
// receiver.
class QueueRegistry : public runtime::Actor,
                      public cluster::metadata::Observer,
                      private runtime::TurnTask {
 public:
  // `proposer` asks the metadata owner to remove a queue (a deleted or auto-delete one). It is a
  // function because the queue layer may only read the metadata (STYLE 3.1).
  // `propose_view`, for the same reason: another view of a mirrored queue. `stores` and
  // `holds_lease`: as in ReplicaServices. `ring`: sizes; a test makes them small.
  QueueRegistry(runtime::Shard& shard, cluster::metadata::View& view, RemoveQueue proposer,
                DeadLetterRouter& dead_letters, store::StoreShard* stores = nullptr,
                ProposeView propose_view = {}, std::function<bool()> holds_lease = {},
                const gm::MemberOptions& ring = {});
  ~QueueRegistry() override;

  // Before the node serves. It outlives the queues.
  void set_stream_codec(const StreamCodec& codec);

  void set_await_claims(AwaitClaims await) { mirror_services_.await_claims = std::move(await); }
  // Null: there is none, or only a slave of it.
  ServedQueue* find(Qid qid);
  // The same for a classic or quorum queue.
  QueueProcess* find_process(Qid qid);
  // With the copies of mirrored ones.
  std::size_t size() const { return queues_.size(); }
  // For listings, which must not hold the shard for long: visits up to `limit` queues behind
  // `after` in the order of their qids; the last one visited, or Qid{0} when there is no more.
  Qid visit_some(Qid after, std::size_t limit, const std::function<void(ServedQueue&)>& visit);

  // Of this shard's replica, be it the master or a mirror. Empty, null or nothing if it has none.
  ReplicaUsage usage_of(Qid qid) const;
  const cluster::metadata::QueueRecord* record_of(Qid qid);
  void release_disk(Qid qid);

  // MR22. The replicas that have not yet acted on all changes of the metadata.
  std::size_t deferred_replicas() const;
  // The queues with a catch-up that makes no progress, as far as this shard knows.
  std::vector<Qid> stalled_syncs() const;

  // --- for the metrics: totals since the node began ---
  const std::array<DeathCounts, cluster::metadata::kQueueTypeCount>& deaths() const {
    return outboxes_.deaths();
  }  // by type
  const Promotions& promotions() const { return promotions_; }
  // Of messages that are of no queue's history (queue/mirror/cut_tails.h), as far as it has looked.
  std::uint64_t octets_kept_aside() const;

  // A start, on one shard: removes the files of streams that this node no longer has. Blocks.
  void remove_unused_streams();
  // A start: every queue of the node has what it had.
  void serve();
  // MR22. Runs `action` once, when no replica's start or change is deferred any more, or at once.
  void after_deferred(std::function<void()> action);

  // That node's channels have ended: what came from them is here already, nothing reaches them.
  void peer_down(runtime::NodeId peer);
  // What is sent there arrives.
  void peer_up(runtime::NodeId peer);

  void receive(runtime::LetterPtr letter) noexcept override;
  void queue_added(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override;
  void queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override;
  void view_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record,
                    bool one_of_many) override;
  void sliced_change_began() override;
  void sliced_change_ended() override;
  void queue_moved(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override {
    outboxes_.queue_changed(*record);
  }
  void queue_removed(const cluster::metadata::QueueRecord& record) override;
  void binding_removed(const cluster::metadata::BindingRecord& record) override {
    removed_bindings_.add(view_, record);
  }
  void node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& record) override;
  void node_removed(const cluster::metadata::NodeRecord& record) override;
  void state_restored() override;
  void vhost_mode_changed(const cluster::metadata::VhostRecord& vhost) override;
  void feature_level_changed(runtime::FeatureLevel level) override;

 private:
  using RecordPtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

  runtime::Address address_of(Qid qid) const;
  // Null: this shard has no copy of it, or the queue is not mirrored.
  ReplicatedQueue* find_mirrored(Qid qid);
  void add_replica(const RecordPtr& record, const gm::MemberId& self,
                   std::unique_ptr<QueueProcess> process, ReplicaOrigin origin);
  // Takes an unmirrored queue out, for its first mirrors. Null: it is not here.
  std::unique_ptr<QueueProcess> take_process(const RecordPtr& record);
  // This shard's copy of a mirrored queue, in the node's present life.
  std::optional<gm::MemberId> own_member(const cluster::metadata::QueueRecord& record) const;
  // Null: the queue is not mirrored, or its replica must act at once.
  ReplicatedQueue* as_deferrable(QueueActor& queue) const;
  bool defer_view(const RecordPtr& record);
  void apply_deferred(ReplicatedQueue& replica, const DeferredChanges& changes);
  void nodes_changed();
  void leave_if_left_out(const cluster::metadata::QueueRecord& record);
  void mirror(const RecordPtr& record);
  bool mirror_ended(const RecordPtr& record);
  bool mirror_former(const RecordPtr& record);
  void mirror_dormant(const RecordPtr& record);
  void mirror_anew(const RecordPtr& record, const gm::MemberId& self);
  void end_mirrors_that_left();
  void keep_messages(const cluster::metadata::QueueRecord& deleted);
  store::QueueStore* store_of(const cluster::metadata::QueueRecord& record);
  // Letters to this queue go to it, or to whoever answers in its place.
  void release(Qid qid);
  // Makes directories of new queues, some in each turn.
  void turn_end() noexcept override;

  runtime::Shard& shard_;
  const cluster::metadata::View& view_;
  cluster::metadata::RemovedBindings removed_bindings_;
  // To queues that this shard has not heard of yet: who sends them has, being further in the
  // metadata's log.
  std::map<Qid, std::vector<runtime::LetterPtr>> early_;
  Removals removals_;
  Discard discard_;
  Outboxes outboxes_;
  store::StoreShard* const stores_;
  std::list<Qid> without_directory_;
  int making_directories_ = 0;
  const runtime::Alive alive_;
  std::unique_ptr<CutTails> cut_tails_;  // null: nothing is kept on a disk
  Promotions promotions_;
  const QueueServices queue_services_{shard_, removals_, discard_, outboxes_, stores_};
  gm::NodeJudge judge_;
  ReplicaTimers timers_{shard_.env()};
  ReplicaLog log_{shard_.env()};
  ReplicaServices replica_services_;
  MirrorServices mirror_services_{queue_services_, replica_services_, cut_tails_.get(),
                                  promotions_};
  std::unique_ptr<stream::StreamShard> streams_;  // null: nothing is kept on a disk
  const std::unique_ptr<ReplicaPacer> pacer_;
  std::map<Qid, std::unique_ptr<QueueActor>> queues_;
  // The node has no copy of these any more, unless it gets one in this very turn: then that one
  // goes on with what they had.
  std::set<Qid> leaving_;
  std::set<Qid> elsewhere_;  // mirrored queues without a copy on this shard
};

}  // namespace ringtail::queue
