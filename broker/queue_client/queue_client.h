// One session's links to its queues. It batches what the session sends in a turn, completes
// requests in order, and hides changes of master and failures of nodes.
//
// When a mirrored queue gets a new master, the link is replaced: unsettled publishes and unanswered
// requests are sent again, and the owner moves or cancels its consumers. Until a master is known
// the link waits, and if none is in reach it stalls (queue_link.h). A link ends if its queue is
// unmirrored and its node is down: publishes are then rejected, consumers cancelled, and requests
// fail at once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/codec/amqp091/errors.h"
#include "broker/queue_client/awaited_answers.h"
#include "broker/queue_client/departures.h"
#include "broker/queue_client/link_index.h"
#include "broker/queue_client/master_barrier.h"
#include "broker/queue_client/peers.h"
#include "broker/queue_client/publish_flow.h"
#include "broker/queue_client/queue_link.h"
#include "broker/queue_client/traffic.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

using QueueRecordPtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

// Shared by the clients of a shard, and outlives them.
struct QueueClientServices {
  runtime::Shard& shard;
  const cluster::metadata::View& view;
  const Peers& peers;
  LinkIndex& links;
  Departures& departures;
  Traffic& traffic;
  MasterBarrier& barrier;
  WorkBudget& budget;
};

enum class ErrorCause : std::uint8_t {
  kRequest,     // the operation that is being started or completed
  kBackground,  // no operation: a timeout, or the loss of a consumer's queue
};

// The error for a request that a queue has refused because it is gone or damaged.
amqp::AmqpError unusable_queue(queue::Answer answer, const cluster::metadata::QueueRecord& queue);

// Its turn_end() must call QueueClient::flush().
class QueueClientOwner : public runtime::TurnTask {
 public:
  // These three may close the client.
  virtual void on_error(amqp::AmqpError error, ErrorCause cause) = 0;
  virtual void on_reply_handled() = 0;
  virtual void on_failover_handled() = 0;

  // One more (+1) or one less (-1) link has a full publish window, or the session waits for the
  // work budget.
  virtual void on_full_links_changed(int change) = 0;
  virtual void on_acks_sent(const QueueLink& link, std::size_t count) = 0;
  // Links are about to be replaced or destroyed.
  virtual void on_links_invalidated() = 0;
  // The link's unsettled publishes up to this number will never be settled.
  virtual void on_publishes_lost(QueueLink& link, std::uint64_t up_to) = 0;
  // The link carries nothing any more. Its queue requeues the unacknowledged deliveries.
  virtual void on_link_retired(const QueueLink& link) = 0;

  // Moves the consumers and deliveries of lost links to their successors, or cancels them.
  virtual void move_consumers() = 0;
  // The queue's policy, arguments or replicas have changed.
  virtual void on_queue_changed(QueueLink& link, const cluster::metadata::QueueRecord& queue) = 0;
  // Makes the claims of these links, and subscribes the moved consumers, where the master can be
  // reached now.
  virtual void resubscribe(const std::vector<QueueLink*>& links) = 0;
  // Brings a request up to date before it is sent again.
  virtual void refresh_request(runtime::LetterPtr& request) = 0;
  // Ends the consumers of these links. Returns the queue of one that cannot be notified, or null.
  virtual QueueRecordPtr end_consumers(const std::vector<QueueLink*>& links, bool notify) = 0;

 protected:
  ~QueueClientOwner() = default;
};

inline DeliveryClaims::Route claim_route(const QueueClientServices& services,
                                         const runtime::Address& channel, const QueueLink& link) {
  return {services.shard, services.view, channel, *link.record};
}

// Used on its shard's thread.
class QueueClient {
 public:
  using OnReply = AwaitedAnswers::OnAnswer;

  // `address` is the owner's actor. close() removes it from the shard.
  QueueClient(const QueueClientServices& services, QueueClientOwner& owner,
              const runtime::Address& address)
      : services_(services), owner_(owner), address_(address) {}
  QueueClient(const QueueClient&) = delete;
  QueueClient& operator=(const QueueClient&) = delete;

  const runtime::Address& address() const { return address_; }
  bool closed() const { return closed_; }
  void fail(amqp::AmqpError error, ErrorCause cause = ErrorCause::kRequest) {
    if (!closed_) owner_.on_error(std::move(error), cause);
  }

  // --- links ---
  QueueLink& link_to(const QueueRecordPtr& record);
  QueueLink* find(runtime::Qid qid) {
    const auto found = links_.find(qid);
    return found == links_.end() ? nullptr : found->second.get();
  }
  bool is_remote(const QueueLink& link) const { return link.address.node != address_.node; }
  bool is_deleted(const QueueLink& link) const { return current_record(*link.record) == nullptr; }
  const auto& links() const { return links_; }
  bool has_full_link() const;
  bool has_unsettled_publishes() const;
  queue::ConsumerId new_consumer_id() { return next_consumer_++; }
  PublishFlow& flow();
  // Lifts the backpressure of a link whose window has room again.
  void reopen(QueueLink& link);
  // Destroys a retired link if its last delivery has been settled.
  void release_retired(QueueLink& link);

  // --- batches ---
  void schedule_flush() { services_.shard.flush_batches_at_turn_end(owner_); }
  // The link has a batch to send at the end of the turn.
  void mark_dirty(QueueLink& link) {
    if (std::exchange(link.dirty, true)) return;
    dirty_.push_back(&link);
    schedule_flush();
  }
  // Follows new masters, and sends settlements and the publishes that the work budget admits. May
  // close the client.
  void flush();
  // Sends all batches, whatever the budget.
  void send_batches();
  // Drops idle links to deleted queues, if there are many links.
  void sweep();
  // Sends at once, ahead of the link's batches. Nothing is retried.
  void post(const QueueLink& link, std::unique_ptr<queue::QueueLetter> letter);

  // --- requests: their callbacks run in the order of the calls ---
  // Sent behind the link's batches, and again to the next master if this one fails.
  template <typename Letter>
  void request(QueueLink& link, std::unique_ptr<Letter> letter, OnReply&& done);
  // To an actor that is not a queue. `if_unreachable` is the reply if its node fails.
  template <typename Letter>
  void call(const runtime::Address& to, std::unique_ptr<Letter> letter, OnReply&& done,
            runtime::LetterPtr if_unreachable = nullptr) {
    letter->request = new_request_id();
    pending_.add(letter->request, to.node, std::move(done)).fallback = std::move(if_unreachable);
    services_.shard.post(address_, to, std::move(letter));
  }
  // Runs `action` when all pending requests have completed, or now if there are none.
  void after_pending(std::function<void()> action);
  template <typename Reply>
  void complete(runtime::LetterPtr reply) {
    const queue::RequestId id = runtime::letter_cast<Reply>(*reply).request;
    complete(id, std::move(reply));
  }
  std::size_t pending_requests() const { return pending_.size(); }
  queue::RequestId new_request_id() { return next_request_++; }
  // The unanswered subscription of this consumer as it would be sent again, or null.
  queue::Consume* pending_consume(runtime::Qid qid, queue::ConsumerId consumer);
  // Returns true if the letter belongs to an abandoned link and must be ignored.
  bool is_stale(const runtime::Letter& letter) { return retired_ != nullptr && drop_stale(letter); }

  // --- cluster events ---
  void queue_changed(runtime::Qid qid);
  void queue_removed(runtime::Qid qid);
  void peer_congested(runtime::NodeId node, bool congested);
  // These two may close the client.
  void peer_changed(runtime::NodeId node, bool up);
  void peer_reached(runtime::NodeId node, bool reached);

  // The ChannelForgotten letters that close() has asked for.
  struct Notices {
    std::size_t awaited = 0;
    std::vector<runtime::NodeId> remote;  // the node of each that comes from another one
  };
  // Tells every queue that the session has ended. If `notify` is not null, each queue that held
  // something of it sends ChannelForgotten with `request` there.
  Notices close(const runtime::Address* notify, queue::RequestId request);

 private:
  using Request = AwaitedAnswers::Entry;
  using RequestFilter = std::function<bool(const Request&)>;

  // The result of one look at the links' masters.
  struct Moves {
    std::vector<QueueLink*> attached;  // to a new master, or to one that is reachable at last
    std::vector<std::unique_ptr<QueueLink>> replaced;
    std::vector<QueueLink*> ended;
    std::vector<runtime::Qid> unanswered;  // with a request that cannot be sent again
  };
  // What is left of links that have ended.
  struct Retired {
    std::vector<std::unique_ptr<QueueLink>> links;  // with unacknowledged deliveries
    // Queues on unreachable nodes that have not confirmed the end of their link.
    std::map<runtime::Qid, runtime::NodeId> abandoned;
  };

  void complete(queue::RequestId id, runtime::LetterPtr reply);
  void fail_for_down_node(const cluster::metadata::QueueRecord& queue,
                          ErrorCause cause = ErrorCause::kRequest);

  QueueLink& add_link(const QueueRecordPtr& record);
  void update_state(QueueLink& link);
  void send_batches(QueueLink& link);
  bool send_settlements(QueueLink& link);
  void check_window(QueueLink& link);
  QueueRecordPtr current_record(const cluster::metadata::QueueRecord& queue) const;

  void follow_masters();
  void follow_master(QueueLink& link, Moves& moves);
  void move_link(QueueLink& link, QueueRecordPtr current, Moves& moves);
  void finish_moves(Moves& moves);
  void attach(const std::vector<QueueLink*>& links);
  void resend_requests();

  void peer_down(runtime::NodeId node);
  void stall(QueueLink& link);
  bool await_next_master(QueueLink& link);
  void abandon(const QueueLink& link);
  bool drop_stale(const runtime::Letter& letter);
  void end_moved(const Moves& moves);
  void complete_deletes(const std::vector<QueueLink*>& links);
  void end_links(const std::vector<QueueLink*>& links, const RequestFilter& is_lost);
  void end_link(QueueLink& link);
  void retire(std::unique_ptr<QueueLink> link);
  Retired& retired();

  const QueueClientServices& services_;
  QueueClientOwner& owner_;
  const runtime::Address address_;
  bool closed_ = false;
  std::uint8_t sweep_bits_ = 6;  // the next sweep is at 2^n links
  queue::ConsumerId next_consumer_ = 1;
  queue::RequestId next_request_ = 1;
  AwaitedAnswers pending_;
  std::unordered_map<runtime::Qid, std::unique_ptr<QueueLink>> links_;
  std::unique_ptr<Retired> retired_;  // null: no link has ever ended
  std::vector<QueueLink*> dirty_;
  std::unique_ptr<PublishFlow> flow_;  // null: it has never published
  std::vector<runtime::Qid> changed_;  // queues whose records have changed in this turn
};

// A linked queue that another replica could take over, or null.
const cluster::metadata::QueueRecord* replicated_queue(const QueueClient& client,
                                                       const cluster::metadata::View& view);

template <typename Letter>
runtime::LetterPtr copy_request(const runtime::Letter& letter, std::uint64_t id,
                                std::uint64_t epoch) {
  auto copy = std::make_unique<Letter>(static_cast<const Letter&>(letter));
  if constexpr (std::is_same_v<Letter, queue::Purge>) copy->first_request = copy->request;
  copy->request = id;
  copy->epoch = epoch;
  return copy;
}

template <typename Letter>
void QueueClient::request(QueueLink& link, std::unique_ptr<Letter> letter, OnReply&& done) {
  if (link.down || link.stalled) return fail_for_down_node(*link.record);
  send_batches(link);
  letter->request = new_request_id();
  Request& pending = pending_.add(letter->request, link.address.node, std::move(done));
  pending.queue = link.record;
  if (letter->kind == queue::kCancel) {
    pending.fallback = std::make_unique<queue::CancelOk>(link.record->qid);
  }
  if constexpr (std::is_same_v<Letter, queue::Inspect>) {
    if (letter->awaits_acks)
      pending.fallback = std::make_unique<queue::Inspected>(link.record->qid);
  }
  if (link.mirrored()) {
    pending.again = std::make_unique<Letter>(*letter);
    pending.copy = &copy_request<Letter>;
    pending.waits = link.waiting();
    if (pending.waits) return;
  }
  post(link, std::move(letter));
}

}  // namespace ringtail::broker
