// Delivers a classic queue's messages to consumers and gets, and takes them back or removes them
// when they are settled.
//
// Between two requests, either no message is ready or nobody can take one: whatever makes a message
// ready, or makes room for one, ends with dispatch(). The exception is a large requeue, which
// proceeds in slices. Nothing is delivered until it is complete, so the order stays the same.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "queue/classic/dead_letter_source.h"
#include "queue/classic/features/delivery_gate.h"
#include "queue/classic/head_dropper.h"
#include "queue/classic/queue_backing.h"
#include "queue/classic/queue_core.h"
#include "queue/common/return_counts.h"
#include "queue/delivery/consumers.h"
#include "queue/delivery/delivery_order.h"
#include "queue/delivery/redelivery_flags.h"
#include "queue/delivery/requeue_backlog.h"
#include "queue/delivery/unacked.h"

namespace ringtail::queue {

class Dispatcher {
 public:
  Dispatcher(QueueCore& core, QueueBacking& backing, DeadLetterSource& dead_letters,
             HeadDropper& dropper);

  Consumers& consumers() { return consumers_; }
  const Consumers& consumers() const { return consumers_; }
  Unacked& unacked() { return unacked_; }
  const Unacked& unacked() const { return unacked_; }
  // A consumer or a get waits for a message.
  bool has_demand() const { return consumers_.count() > 0 || !waiting_gets_.empty(); }
  // kOk, or why the queue refuses every request.
  Answer availability() const;

  // --- retries, groups and pauses ---
  void configure(const QueueFeatures& features);
  void tables_replaced();
  // Null: the queue has never used any of them.
  const DeliveryGate* gate() const { return gate_.get(); }
  // Whether the next new message may go straight to a consumer. If so, it must.
  bool lets_pass(const Message& message) {
    return !is_requeueing() &&
           (gate_ == nullptr || gate_->lets_pass(message, core_.next_position(message)));
  }

  // --- delivering ---
  // Delivers what is ready while a consumer can take it.
  void dispatch();
  // Answers the gets that have waited, as far as possible.
  void serve_gets();
  // `kept`: the store may have the message.
  void deliver(Consumer& consumer, Entry entry, Terms terms, bool kept);

  // --- requests ---
  void handle(const Consume& letter);
  void handle(const Credit& letter);
  void handle(const Get& letter);
  void handle(const Take& letter);
  void handle(const Ack& letter);
  void handle(const Requeue& letter);
  void handle(const Annotate& letter);
  void handle(const CommitSettlements& letter);
  // RC3. These two arrive here only after a new master has stopped waiting for them.
  void handle(const Reclaim& letter);
  void handle(const DeliveredBefore& /*letter*/) {}
  // False: there was no such consumer.
  bool cancel(const Cancel& letter);

  // Makes a message that was taken from the queue a delivery to that channel, without a consumer.
  // It returns to its place if the claim is a requeue that has already counted.
  void reclaim(Entry entry, Terms terms, const Claim& claim, const runtime::Address& channel);

  // --- large requeues ---
  bool is_requeueing() const { return !requeues_.empty(); }
  // Call this at the end of each round. True: it has completed a requeue, so resume deliveries.
  bool continue_requeues();
  // Completes them at once. Deliveries must be resumed afterwards.
  void finish_requeues();

  // --- the end of channels, and of the queue ---
  void drop_gets(const std::function<bool(const runtime::Address&)>& is_gone);
  // Removes these channels and requeues their messages; settled() must follow. Returns whether they
  // had consumers. `may_claim`: their sessions are alive, and can claim from a later master.
  bool forget(std::span<ChannelLink* const> channels, bool may_claim);
  // Deliveries have ended, so messages came back or consumers can take more.
  void settled();
  // Answers the waiting gets with availability(), which must not be kOk.
  void refuse_gets();
  // Removes every consumer. `notify` gets a notice for each, to post to its channel.
  void cancel_all(const std::function<void(const runtime::Address&, runtime::LetterPtr)>& notify);
  // Removes every channel, and returns the messages that they held.
  EntryFifo take_unacked();

  // --- what was delivered ---
  // No message above this number was ever delivered.
  std::uint64_t delivered_up_to() const;
  RedeliveryFlags& flags() { return flags_; }
  const RedeliveryFlags& flags() const { return flags_; }
  // Another node may have delivered messages up to this number, so they count as redelivered.
  void delivered_elsewhere(std::uint64_t number);
  // Whether a ready message would be delivered with the flag. `marked`: its entry has it.
  bool is_redelivered(Position position, bool marked, Terms terms) const {
    return flags_.is_redelivered(position, marked,
                                 return_count(core_.tables, position, terms).times);
  }
  // What consumers are told.
  ReturnCount reported_count(Position position, Terms terms) const;
  // When the queue was last empty, or a message was consumed.
  std::uint64_t progress_ms() const { return progress_ms_; }
  void note_progress(std::uint64_t now_ms) { progress_ms_ = now_ms; }

 private:
  // A Get or a Take that waits until the next message may be delivered. A channel has at most one.
  struct WaitingGet {
    runtime::Address from;
    RequestId request = 0;
    bool no_ack = false;
    std::uint32_t batch = 0;  // Take::count; 0: it is a Get
    std::uint64_t up_to = 0;  // of a Take
  };

  // Why a delivery has ended with a requeue.
  struct Return {
    bool released = false;  // the consumer does not count it as a failed delivery
    bool failed = true;     // for the retry type
  };

  DeliveryGate& make_gate();
  void deliver_ready();
  void dispatch_through_gate();
  // Only when the next message is in memory.
  Entry take_next(Terms& terms);
  void count_delivery(MessageEvent event, const Entry& entry);
  bool counts_returns() const;
  std::uint64_t consumer_timeout() const;
  bool may_answer(const WaitingGet& get);
  void answer_or_wait(const WaitingGet& get);
  void answer(const WaitingGet& get);
  void fill(const WaitingGet& get, GetResult& result);
  void fill(const WaitingGet& take, Taken& batch);
  void requeue(Unacked::Held& held, const ChannelLink& link, RequeueCause cause);
  void requeue_slice();
  // Requeues a delivery that has ended, or drops it if it came back too often.
  void take_back(Unacked::Held& held, Return how);
  RetryTime retry_time_of(const Unacked::Held& held, Return how, std::uint64_t wall_ms) const;
  void delivery_ended(Consumer* consumer);

  QueueCore& core_;
  QueueBacking& backing_;
  DeadLetterSource& dead_letters_;
  HeadDropper& dropper_;
  Unacked unacked_;
  Consumers consumers_;
  RequeueBacklog requeues_;
  std::size_t requeues_left_ = kRequeuesPerSlice;  // in this round
  DeliveryOrder order_;
  std::unique_ptr<DeliveryGate> gate_;
  std::vector<WaitingGet> waiting_gets_;
  RedeliveryFlags flags_{core_.state.lanes()};
  std::uint64_t progress_ms_;
};

// Whether a ready message may have a lower number than this; 0: whether any is ready.
bool has_older_ready(const QueueState& state, const store::QueueStore* store, std::uint64_t number);

}  // namespace ringtail::queue
