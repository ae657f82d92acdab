// A queue: the actor that decides the order of everything that happens to it. Its actor id is its
// qid. What it may be asked, and what it answers, stands in letters.h.
//
// Between two letters either nothing is ready or nobody can take it: every handler that makes a
// message or room for one ends with dispatch(). Answers to requests leave at once; deliveries and
// Settled are batched (channel_links.h).
//
// A queue without options and without messages that expire is plain: it has no Rules, and none of
// what they ask for costs it anything.
//
// A durable queue has a store from its first persistent message on (queue/store/), any other from
// when its backlog has to leave memory. What is persistent is settled when it is kept.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/owned_by.h"
#include "broker/runtime/rates.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/records.h"
#include "queue/annotation_table.h"
#include "queue/classic/master_ring.h"
#include "queue/classic/outbox.h"
#include "queue/classic/pager.h"
#include "queue/classic/queue_state.h"
#include "queue/classic/released_bodies.h"
#include "queue/classic/rules.h"
#include "queue/delivery/channel_links.h"
#include "queue/delivery/consumers.h"
#include "queue/delivery/delivery_order.h"
#include "queue/delivery/pending_confirms.h"
#include "queue/delivery/unacked.h"
#include "queue/discard.h"
#include "queue/flow_facts.h"
#include "queue/letters.h"
#include "queue/mirror/contents.h"
#include "queue/queue_stats.h"
#include "queue/removals.h"
#include "queue/store/backlog_reader.h"
#include "queue/store/queue_store.h"
#include "queue/store/scattered_reader.h"
#include "queue/terms.h"

namespace ringtail::queue {

class Browser;

// Made by its shard's registry when the queue is declared, destroyed by it when the queue was
// removed.
class QueueProcess final : public runtime::Actor,
                           private runtime::TurnTask,
                           private store::StoreOwner,
                           private store::MemoryHolder,
                           private OutboxOwner {
 public:
  // `stores`: null where nothing is kept on a disk (in tests). `ring`: of a mirrored queue, whose
  // letters come through its mirrors' actor; null: it is none, and an actor itself.
  QueueProcess(runtime::Shard& shard, std::shared_ptr<const cluster::metadata::QueueRecord> record,
               Removals& removals, Discard& discard, Outboxes& outboxes,
               store::StoreShard* stores = nullptr, MasterRing* ring = nullptr);
  ~QueueProcess() override;
  QueueProcess(const QueueProcess&) = delete;
  QueueProcess& operator=(const QueueProcess&) = delete;

  const cluster::metadata::QueueRecord& record() const { return *record_; }
  std::shared_ptr<const cluster::metadata::QueueRecord> shared_record() const { return record_; }
  // The metadata has another record of this queue: acts by its options from here on.
  void changed(std::shared_ptr<const cluster::metadata::QueueRecord> record);
  void receive(runtime::LetterPtr letter) noexcept override;
  QueueStats stats() const;
  std::vector<ConsumerStats> consumer_stats() const;
  // The same, and all others who hold messages.
  std::vector<ConsumerStats> holders() const;
  // Its cost does not depend on the number of messages or consumers.
  FlowFacts flow_facts() const;
  // It is empty while a consumer of priority 0 or more waits for a message.
  bool is_starved() { return state_.ready() == 0 && consumers_.has_ready(0); }
  // The metadata has forgotten the queue: tells the consumers and gives the messages away. To be
  // destroyed next.
  void removed();
  // What a restart found, before anything else happens to the queue; `done` when it is in place.
  // The queue is unusable if it is damaged; `done` says why.
  // `stored`: the number that its files have, as far as the journals know.
  void restore(Qid stored, store::JournaledQueue journaled,
               std::function<void(const runtime::Status&)> done);
  // Which of the node's copies of a mirrored queue the restart has found (QueueMember::joined).
  std::uint64_t found_copy() const { return found_copy_; }
  // Every queue of the node has what it had: it may deliver, drop and expire, and handles what has
  // come meanwhile.
  void serve();
  // Nothing comes from that node's channels any more, nothing reaches them: they have ended.
  void peer_down(runtime::NodeId peer);
  // Null: it has nothing on disk.
  store::QueueStore* store() { return store_.get(); }
  bool has_other_replicas() const override {
    return record_->view != nullptr && record_->view->has_replica_beside(address_.node);
  }
  // Why the queue takes no persistent messages; ok: it does.
  runtime::Status damage() const;

  // --- for a consumer on this shard that uses its unacknowledged messages as a store ---
  // `admits` is asked once for each publish that the queue would otherwise take. The queue refuses
  // the message if it returns false. An empty function ends this.
  void set_admission(std::function<bool(const Message&)> admits);
  // The message of a delivery. Null: its body is not in memory, or the delivery has ended.
  MessageRef delivered(const runtime::Address& channel, DeliveryToken token);
  // For deliveries for which delivered() is null: reads their bodies back into memory, where they
  // stay as long as the budget allows. The channel gets Taken with those that have not ended,
  // unless the queue is damaged or this is called again before.
  void read_delivered(const runtime::Address& channel, std::vector<DeliveryToken> tokens);

  // --- of a mirrored queue's master: queue_process_mirror.cc ---
  // The queue is mirrored from here on, or no longer (null).
  void set_ring(MasterRing* ring);
  // Takes over what a slave has, up to the number before `next`; messages up to `delivered` may
  // have been delivered before. Before anything else happens to it.
  // `letters`: those of them that are dead letters on their way.
  void take_over(Contents& contents, std::uint64_t delivered,
                 const std::vector<OutboxRun>& letters);
  // The other way round; what is handed out counts as not delivered, the channels hear nothing.
  // False: its files are damaged. `purged_up_to`: by a
  // purge that the ring may not keep.
  bool give_up(Contents& contents, std::uint64_t purged_up_to = 0);
  // Whether a message would go above a limit and is to be refused, while `held` others are on
  // their way to the queue.
  bool would_refuse(const Publish& letter, const Message& message, std::uint64_t held,
                    std::uint64_t held_bytes);
  // Cuts off the at-least-once dead letters that the queue cannot take now, and tells their source.
  // `mark`: up to which number it has that source's. True: nothing is left of the letter.
  bool hold_back(Publish& letter, std::uint64_t mark, std::uint64_t held, std::uint64_t held_bytes);
  // The channel is that of an MQTT connection which no longer owns its session's log.
  bool is_fenced(const runtime::Address& channel) const;
  // The channel's publish of that number is refused; the message may go to the dead letters.
  void refuse_publish(const runtime::Address& channel, std::uint64_t number, MessageRef message);
  // For the master to settle and reject what it has taken.
  ChannelLinks& links() { return links_; }
  // When the message expires if it comes now.
  Terms terms_now(const Message& message);
  // What was published has been committed; terms.size() == 0: nothing of it expires.
  void publish_committed(std::vector<MessageRef>& messages, std::span<const Terms> terms);
  // When what was published since the last call is on the disk; 0: nothing of it goes there.
  store::JournalPosition take_published();
  // MasterRing::disk_kept() when more is kept.
  void await_disk() {
    if (store_ != nullptr) store_->await();
  }
  store::JournalPosition disk_position() const { return store_ == nullptr ? 0 : store_->kept(); }
  // What is committed next are dead letters of another queue, up to this number.
  void begin_source(Qid source, std::uint64_t up_to);
  // Up to which number it has those of each queue.
  const std::map<Qid, std::uint64_t>& sources() const { return sources_; }
  void know_source(Qid source, std::uint64_t up_to);
  // Its dead letters on their way to other queues; those that other members know can go.
  void visit_outbox(const std::function<void(const OutboxRun&)>& visit) const override;
  void outbox_is_safe(std::uint64_t first);
  // The same when this node's disk alone has to know, and has been told.
  void outbox_is_noted(std::uint64_t first);
  // What has been committed of them.
  void store_outbox(const OutboxRun& run);
  // Settles the channel's publishes up to `up_to` when the disk has so much.
  void settle_when_kept(const runtime::Address& channel, std::uint64_t up_to,
                        store::JournalPosition position);
  // The ring's answer to MasterRing::may_deliver() is another one now.
  void may_go_on();
  // The number that its files have,
  Qid stored_qid() const;
  // or any that they may have had since the queue was declared: it takes up what is there.
  bool takes_any_files() const { return ring_ == nullptr || ring_->takes_any_files(); }
  std::uint64_t next_number() const { return state_.next_number(); }
  // No message above this number was ever delivered.
  std::uint64_t delivered_up_to() const;
  // Another node may have delivered messages up to this number: they count as redelivered.
  void delivered_elsewhere(std::uint64_t number);
  bool has_consumers() const { return consumers_.count() > 0; }
  // Whether there may be a message with a lower number than this; 0: any.
  bool has_older(std::uint64_t number) const;
  // Of all that are there: those that were handed out and came back, ascending, and how often.
  void visit_returned(const std::function<void(std::uint64_t, ReturnCount)>& visit) const;
  const AnnotationTable& annotations() const override { return annotations_; }
  // Of an auto-delete queue that had consumers under another master: while they may come back it
  // stays, whoever leaves. False: it goes if nobody consumes.
  void await_consumers(bool wait);
  // Up to there all that is alive is on the disk, and perhaps nowhere else.
  std::uint64_t written() const { return store_ == nullptr ? 0 : store_->written(); }
  // Reads what is there above `above`. Ends before the process. Only when something is written().
  std::unique_ptr<store::BacklogReader> read_backlog(std::uint64_t above,
                                                     std::function<void()> moved);
  // A part of the messages: those with numbers above one and up to another, and of these the first
  // ones that together weigh about `weight`.
  struct Portion {
    std::uint64_t above = 0;
    std::uint64_t up_to = 0;
    std::size_t weight = 0;
    std::function<std::size_t(const Entry&)> weight_of;
  };
  // In the order of their numbers, up to the number that is returned; all up to there. Only above
  // written().
  std::uint64_t visit_alive(const Portion& portion,
                            const std::function<void(const Entry&, Terms)>& visit) const;

 private:
  void turn_end() noexcept override;

  void on_publish(Publish& letter);
  void on_consume(const Consume& letter);
  void on_cancel(const Cancel& letter);
  void on_get(const Get& letter);
  void on_take(const Take& letter);
  void on_browse(const Browse& letter);
  bool describe(BrowsedMessage& message, Terms terms) const;
  void on_ack(const Ack& letter);
  void on_requeue(const Requeue& letter);
  void on_annotate(const Annotate& letter);
  // The message as others see it, with the annotations of consumers.
  MessageRef annotated(const MessageRef& message, Position position) const {
    return annotations_.apply(message, position, outboxes_.router().annotator());
  }
  void on_credit(const Credit& letter);
  void on_purge(const Purge& letter);
  std::uint64_t head_timestamp() const;
  void on_inspect(const Inspect& letter);
  void on_delete(const Delete& letter);
  void on_channel_gone(const ChannelGone& letter);

  // Publishes up to the first message that expires; how many that were.
  std::size_t publish_plain(std::vector<MessageRef>& messages);
  // Hands out what is ready while somebody can take it.
  void dispatch();
  // `kept`: the store may know the message.
  void deliver(Consumer& consumer, Entry entry, Terms terms, bool kept);
  // The next message. Only when it is here.
  Entry take_first(Terms& terms);
  // A Get that waits until the first message is here, or may be handed out: one at most of each
  // channel.
  struct WaitingGet {
    runtime::Address from;
    RequestId request;
    bool no_ack;
    std::uint32_t batch = 0;  // Take::count; 0: it is a Get
    std::uint64_t up_to = 0;  // of a Take
  };
  void give_or_wait(const WaitingGet& get);
  // Whether the next message is here and may be handed out; also when there is none.
  bool ready_to_hand_out();
  void serve_gets();
  // The queue is going: those that wait for a message hear that.
  void refuse_gets();
  // Answers a Get.
  void give(const WaitingGet& get);
  void give_batch(const WaitingGet& take);
  void fill_batch(const WaitingGet& take, Taken& batch);
  // Whether a message with a lower number than this may be ready; 0: any.
  bool has_older_ready(std::uint64_t number) const;
  // Gives a delivery that has ended back to the queue, or drops it if it came back too often.
  // `released`: the consumer does not count it as a failed delivery.
  void take_back(Unacked::Held& held, bool released = false);
  // Before anything changes; once for all that comes together.
  void look_at_rates() {
    const std::uint64_t now = now_ms();
    if (state_.ready() + unacked_.count() == 0) progress_ms_ = now;
    if (rates_.due(now)) [[unlikely]]
      rates_.note(now, rated());
  }
  // What there are rates of (QueueRates).
  runtime::Rates<kQueueEvents + 2>::Totals rated() const;
  void count_delivery(MessageEvent event, const Entry& entry);
  // What the channel is told of it.
  ReturnCount return_count(Position position, Terms terms) const;
  std::uint64_t consumer_timeout() const;
  // A delivery has ended: its consumer may take another one.
  void settle(Consumer* consumer);
  // Deliveries have ended, so that messages came back or consumers can take more.
  void settled();
  // Starts the removal if this is an auto-delete queue and its last consumer has just gone.
  void consumer_left();
  void remove_self(cluster::metadata::DeletionCause cause);

  // --- queue_process_rules.cc ---
  std::uint64_t now_ms() const;
  Rules& rules();  // made now if there were none
  void apply_options();
  void apply_dead_letter_strategy();
  void look_at_publishes();
  void publish_by_rules(Publish& letter, ChannelLink& link, std::size_t from);
  bool may_refuse(const Publish& letter, const Message& message) const;
  bool would_pass_limit(const Publish& letter, std::uint64_t messages, std::uint64_t bytes) const;
  void refuse(MessageRef message, ChannelLink& link, std::uint64_t number);
  // `may_pass`: to a consumer, before the disk has it.
  void enqueue(MessageRef message, Terms terms, bool may_pass);
  Terms terms_of(const Message& message) const;
  bool over_limit() const;
  // Each drops what has to go from the head now. False: not all; the rest follows in later rounds,
  // and nothing may be handed out before.
  bool drop_by_rules();
  bool drop_over_limit();
  bool expire_head();  // the next look is set up, too
  // False: this round has dropped enough.
  bool drop_head(DeathReason reason);
  void continue_dropping();
  void watch_head(std::uint64_t time_ms, std::uint64_t now);
  // --- queue_process_outbox.cc ---
  // The message leaves the queue: at once, or when those queues have it that are to.
  void die(DeathReason reason, Entry entry, Terms terms);
  void dead_letter(DeathReason reason, Entry entry, Terms terms);
  void die_outside(DeathReason reason, const Message& message);
  // Whether it has targets: then outboxes_.letter() says which.
  // `waits`: as in DeadLetter.
  bool has_targets(DeathReason reason, const Message& message, bool waits);
  bool route(DeathReason reason, const Message& message, bool waits);
  bool is_at_least_once() const { return rules_ != nullptr && rules_->at_least_once; }
  Outbox& outbox();
  bool outbox_is_busy() const { return outbox_ != nullptr && outbox_->is_busy(); }
  bool outbox_is_full() const { return outbox_ != nullptr && outbox_->is_full(); }
  // What is ready may not be handed out before a queue elsewhere is there again.
  bool is_stopped() const;
  // Of a message that was restored or read from the disk; true: it is a dead letter on its way.
  bool resume_outbox(MessageRef& message, Position position, Terms terms);
  // Some of its dead letters are on the disk yet.
  bool outbox_is_incomplete() const {
    return outbox_ != nullptr && outbox_->awaits() && !is_unreadable();
  }
  void look_at_outbox();
  void outbox_kept(bool all);
  // Takes out what has come before. True: nothing is left.
  bool drop_repeats(Publish& letter);
  std::uint64_t mark_of(Qid source) const;
  void forget_source(Qid source);
  void forget_gone_sources();
  // Counts a return; false: it was one too many.
  bool may_return(Terms& terms) const;
  // The queue is used now; looks again when it may have been unused for too long.
  void watch_use();
  void look_at_use();
  // Returns whether the queue must stay for now.
  bool publish_left_over();

  // --- queue_process_store.cc ---
  // Publishes of a durable queue without rules.
  std::size_t publish_kept(std::vector<MessageRef>& messages);
  bool is_kept(const Message& message) const { return keeps_ && message.traits().persistent; }
  void keep(const Message& message, std::uint8_t priority, Terms terms, bool delivered);
  // The letter's publishes are settled, now or when they are kept.
  void settle_publishes(ChannelLink& link, std::uint64_t from, std::uint64_t up_to);
  void settle_kept();
  bool is_unreadable() const { return backing_ != nullptr && backing_->unreadable; }
  bool refuses_for_damage(const Publish& letter, ChannelLink& link);
  Terms stored_terms(const store::StoredMessage& message) const;
  store::QueueStore& make_store();
  store::QueueStore& make_store(Qid stored);
  // A message has left the queue for good.
  void gone(const Entry& entry, Terms terms) {
    if (terms.returns() != 0 && rules_ != nullptr) [[unlikely]]
      rules_->returns.erase(store::number_of(entry.position()));
    if (!annotations_.empty()) [[unlikely]]
      annotations_.erase(entry.position());
    if (store_ != nullptr) [[unlikely]]
      gone_from_store(entry, terms);
    if (ring_ != nullptr) [[unlikely]]
      gone_from_ring(entry, terms);
  }
  void gone_from_ring(const Entry& entry, Terms terms);
  void take_over_store(std::uint64_t delivered, const std::vector<std::uint8_t>& paged);
  void give_up_memory(Contents& contents, Contents::OnDisk& on_disk);
  void purge_ring();
  void gone_from_store(const Entry& entry, Terms terms);
  void purge_store();
  void look_at_backlog();
  void memory_wanted() noexcept override { shard_.flush_batches_at_turn_end(*this); }
  // Whether anything waits for the next message, or has to look at it.
  bool needs_next() const;
  void page(std::uint64_t allowance);
  void make_released_bodies();
  UnackedSlot* find_delivery(const runtime::Address& channel, DeliveryToken token);
  void make_backing();
  void visit_above(std::uint64_t above, const Visit& visit) const override;
  // Those that nobody can get now: they are handed out, or on their way to other queues.
  void visit_busy(const std::function<void(const Entry&, Terms)>& visit) const;
  // Those, and the dead letters that are paged out: what a purge spares.
  std::vector<store::CountedMessage> busy_messages() const;
  std::uint64_t last_number() const override { return state_.next_number() - 1; }
  // --- queue_process_delays.cc ---
  std::uint64_t due_ms(const Message& message) const;
  // Finds out when what is on the disk alone is due: all up to that number.
  void survey(std::uint64_t up_to);
  void take_found(const store::ScatteredReader::Found& one, std::uint64_t due_ms);
  void surveyed();
  void page_by_time(HeadLimit keep);
  void take_head(std::vector<store::StoredMessage>& messages);
  // --- OutboxOwner ---
  bool note_outbox(const OutboxRun& run) override;
  bool outbox_is_held() const override { return held_; }
  void left_outbox(const store::CountedMessage& message) override;
  std::optional<std::uint64_t> write_for_outbox(std::uint64_t wanted) override;
  void read_for_outbox(std::vector<Position> positions) override;
  MessageRef letter_of(const MessageRef& dead, Position position, DeathReason reason) override;
  const DeadLetter* route_again(const Entry& dead, DeathReason reason) override;
  void outbox_moved() override;

  void store_kept() noexcept override;
  void store_moved() noexcept override;
  void store_loaded(std::uint8_t lane,
                    std::vector<store::StoredMessage>& messages) noexcept override;
  void store_failed(const runtime::Status& why) noexcept override;
  void take_restored(store::QueueStore::Restored& restored);
  void receive_early();
  void note_damage(const runtime::Status& why);
  void make_unreadable(const runtime::Status& why);
  void end_use();

  // The channels, none twice, have ended.
  void forget(std::span<ChannelLink* const> going);
  // Takes out all messages, ready and handed out, and all consumers.
  std::vector<EntryFifo> empty_out();

  runtime::Shard& shard_;
  std::shared_ptr<const cluster::metadata::QueueRecord> record_;
  const Qid qid_;
  const runtime::Address address_;
  Removals& removals_;
  Discard& discard_;
  Outboxes& outboxes_;
  store::StoreShard* const stores_;
  MasterRing* ring_;
  std::uint64_t found_copy_ = 0;
  bool awaits_consumers_ = false;
  runtime::OwnedBy owner_;

  std::unique_ptr<Rules> rules_;  // none: a plain queue
  bool plain_ = true;   // messages need not be looked at when they come, unless they expire
  bool keeps_ = false;  // persistent messages are kept on the disk
  bool held_ = false;   // until serve()
  std::vector<runtime::LetterPtr> early_;  // that came until then, and purges that wait
  QueueState state_;
  Unacked unacked_;
  AnnotationTable annotations_;
  Consumers consumers_;
  QueueCounts counts_;  // since the queue began
  runtime::Rates<kQueueEvents + 2> rates_;
  std::uint64_t progress_ms_ = now_ms();  // when it was last empty, or a message was consumed

  DeliveryOrder order_;
  std::uint64_t delivered_before_ = 0;   // by a former master or run, at most up to this number
  std::uint64_t redelivered_up_to_ = 0;  // delivered_elsewhere()
  std::uint64_t forwarded_up_to_ = 0;    // as in BrowsePage

  ChannelLinks links_{shard_, address_, *this};
  std::vector<WaitingGet> waiting_gets_;

  // What exists only together with a store.
  struct Backing {
    Pager pager;
    PendingConfirms confirms = {};
    // Runs of the outbox that the journal has not kept: until when, and the first number.
    std::deque<std::pair<store::JournalPosition, std::uint64_t>> outbox_runs = {};
    bool has_backlog = false;  // that is not in memory
    bool idle = false;         // a restart found nothing
    runtime::Status damage = {};
    bool unreadable = false;  // so that it is of no use
  };
  std::unique_ptr<Backing> backing_;
  // Dead letters of a former run, or master: they lie among the ready messages in the segments.
  std::set<Position> resumed_letters_;
  // Up to which number it has the dead letters of other queues.
  std::map<Qid, std::uint64_t> sources_;
  std::size_t sources_max_ = 1024;            // with more it looks for those that are gone
  std::unique_ptr<Outbox> outbox_;            // null: it had no dead letters
  std::unique_ptr<store::QueueStore> store_;  // after all that it looks at
  // Of a queue that delays, from when something was on the disk alone.
  std::unique_ptr<store::ScatteredReader> reader_;
  std::unique_ptr<store::ScatteredReader> outbox_reader_;
  std::unique_ptr<ReleasedBodies> released_;  // null: no body was ever released
  std::unique_ptr<Browser> browser_;          // null: it was never browsed

  bool going_ = false;  // the removal has been asked for: nothing is delivered any more
};

}  // namespace ringtail::queue
