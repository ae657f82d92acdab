// The state that all parts of a classic queue work on, and the events that they report to it.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "broker/runtime/shard.h"
#include "queue/classic/features/parked_messages.h"
#include "queue/classic/features/queued_keys.h"
#include "queue/classic/master_ring.h"
#include "queue/classic/outbox.h"
#include "queue/classic/priorities.h"
#include "queue/classic/queue_state.h"
#include "queue/classic/rules.h"
#include "queue/common/annotations.h"
#include "queue/common/discard.h"
#include "queue/common/queue_actor.h"
#include "queue/common/removals.h"
#include "queue/common/side_tables.h"
#include "queue/delivery/channel_links.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue {

// What the classic queues of a shard share. All of it outlives them.
struct QueueServices {
  runtime::Shard& shard;
  Removals& removals;
  Discard& discard;
  Outboxes& outboxes;
  store::StoreShard* stores;  // null where nothing is kept on a disk (in tests)
};

// A part calls only the parts that are built before it. What concerns the others, it reports here
// to QueueProcess. None of these is called for each message.
class QueueEvents {
 public:
  // Deliveries and gets that had to wait may be possible now.
  virtual void resume() = 0;
  // The dead letters of a former run are all known, so a purge that waited for them can proceed.
  virtual void dead_letters_restored() = 0;
  // A message that died while its body was on the disk has been read back.
  virtual void dying_message_loaded(DeathReason reason, Entry entry, Terms terms) = 0;
  virtual void files_unreadable(const runtime::Status& why) = 0;

 protected:
  ~QueueEvents() = default;
};

struct QueueCore {
  // `turn_task` must flush the links.
  QueueCore(const QueueServices& shared, QueueRecordPtr of, MasterRing* master,
            runtime::TurnTask& turn_task, QueueEvents& owner)
      : services(shared),
        shard(shared.shard),
        turn(turn_task),
        events(owner),
        record(std::move(of)),
        qid(record->qid),
        address{shard.node(), shard.id(), runtime::ActorId{qid.value}},
        ring(master),
        keeps(shared.stores != nullptr && record->durable && !record->exclusive()),
        held(shared.stores != nullptr && shared.stores->starting()),
        state(record->options.max_priority, ordering_of(*record)),
        links(shard, address, turn_task) {}

  std::uint64_t now_ms() const { return shard.env().clock().monotonic_ms(); }
  void ask_turn() { shard.flush_batches_at_turn_end(turn); }
  std::uint64_t last_number() const { return state.next_number() - 1; }
  bool is_kept(const Message& message) const { return keeps && message.traits().persistent; }
  // Nothing is delivered, dropped or expired.
  bool is_suspended() const { return mode != cluster::metadata::VhostMode::kServing; }
  // Only a standby's link changes the queue.
  bool is_frozen() const { return mode == cluster::metadata::VhostMode::kFrozen; }
  Rules& make_rules() {
    if (rules == nullptr) rules = std::make_unique<Rules>();
    return *rules;
  }
  // The message as others see it, with the annotations of consumers.
  MessageRef annotated(const MessageRef& message, Position position) const {
    return with_annotations(tables, message, position, services.outboxes.router().annotator());
  }
  // Null: the queue cannot have retries, groups or deduplication.
  const FeatureSource* feature_source() const {
    return services.outboxes.router().feature_source();
  }
  // Null: nothing is kept on a disk.
  store::Journal* journal() const {
    return services.stores == nullptr ? nullptr : &services.stores->journal();
  }
  Position next_position(const Message& message) const {
    return state.next_position(priority_level(record->options, message));
  }

  // --- the ready messages, with those that are parked ---
  std::uint64_t ready() const { return state.ready() + (parked == nullptr ? 0 : parked->size()); }
  std::uint64_t ready_bytes() const {
    return state.ready_bytes() + (parked == nullptr ? 0 : parked->body_bytes());
  }
  void unpark(ParkedMessages::Parked one) {
    state.put_back(std::move(one.entry), one.terms, false);
  }
  // The message will not be delivered again, so the next one of its group may be.
  void end_turn_of(Position position) {
    if (turns != nullptr) [[unlikely]]
      pass_turn(position);
  }

  const QueueServices& services;
  runtime::Shard& shard;
  runtime::TurnTask& turn;
  QueueEvents& events;
  QueueRecordPtr record;
  const Qid qid;
  const runtime::Address address;
  MasterRing* ring;            // null: the queue is not mirrored
  const bool keeps;            // persistent messages are written to the disk
  bool held;                   // the node is starting: nothing is delivered, dropped or expired
  bool going = false;          // its deletion has been requested: nothing is delivered any more
  bool awaits_claims = false;  // RC1: a new master delivers, drops and expires nothing
  cluster::metadata::VhostMode mode = cluster::metadata::VhostMode::kServing;
  ChangeTap* tap = nullptr;  // null: no standby reads the queue
  // Null: it has no options, and has had no message that expires.
  std::unique_ptr<Rules> rules;
  QueueState state;   // the ready messages, but for those that are parked
  SideTables tables;  // changed through QueueBacking::write_row()
  QueueCounts counts;
  ChannelLinks links;
  // Each is null unless the queue uses it.
  std::unique_ptr<ParkedMessages> parked;
  std::unique_ptr<GroupTurns> turns;
  std::unique_ptr<QueuedKeys> queued_keys;

 private:
  [[gnu::noinline]] void pass_turn(Position position) {
    const GroupKey group = turns->end(position);
    auto next = group == 0 ? std::nullopt : parked->take_first_of(group);
    if (!next) return;
    turns->begin(group, next->entry.position());
    unpark(std::move(*next));
  }
};

}  // namespace ringtail::queue
