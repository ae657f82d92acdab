// One client's ordered conversation with the broker, in no particular protocol: an AMQP 0-9-1
// channel has one, and so does a publish over HTTP. It owns publishing, confirms, subscriptions,
// credit and failover; a protocol only translates between its frames and these calls.
//
// An actor on its connection's shard. Callbacks run on success only, in the order of the calls, and
// perhaps inside the call. Any call may fail through SessionEvents::on_error(). The connection
// closes it (ClientConnection::close_session) before it is destroyed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "broker/session/publisher.h"
#include "broker/session/session_context.h"
#include "broker/session/subscriptions.h"
#include "broker/topology/topology_client.h"

namespace ringtail::broker {

class Session final : public runtime::Actor, private QueueClientOwner {
 public:
  using Done = std::function<void()>;

  // `number` is unique among the connection's open sessions.
  Session(ClientConnection& connection, SessionEvents& events, std::uint16_t number);
  ~Session() override;
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Checks the user's channel limit. Call it first.
  void open(std::function<void(Refusal)> done);
  std::uint16_t number() const { return context_.number; }
  bool closed() const { return queues_.closed(); }
  // A request or a commit is in progress, or a permission is being asked for.
  bool busy() const { return pending_requests() > 0 || committing() || context_.awaits_permission; }
  bool awaits_permission() const { return context_.awaits_permission; }
  std::size_t pending_requests() const { return queues_.pending_requests(); }
  void after_pending(Done action) { queues_.after_pending(std::move(action)); }

  TopologyClient& topology() { return topology_; }
  Declarer declarer() const { return context_.connection.identity().declarer(context_.services); }
  // Fails if there is a refusal, which may only mean that a back end must be asked first.
  bool require(Refusal refusal) {
    if (refusal) queues_.fail(std::move(*refusal));
    return !refusal;
  }
  // Returns the error of the calls in `action` instead of reporting it, so that the session can go
  // on. Check awaits_permission() afterwards.
  template <typename Action>
  Refusal attempt(const Action& action) {
    Refusal refusal;
    caught_ = &refusal;
    action();
    caught_ = nullptr;
    return refusal;
  }

  // --- publishing ---
  // False: it is transactional.
  bool enable_confirms();
  // Returns the message to append the body to, or null if the session has failed. `properties` are
  // encoded as in AMQP 0-9-1. One publish is in progress at a time.
  AuthorisedMessage begin_publish(RouteView route, std::span<const std::uint8_t> properties,
                                  std::uint64_t body_size) {
    return publisher_.begin(route, properties, body_size,
                            replies_ == nullptr ? std::string_view() : replies_->name);
  }
  // The message of begin_publish(), with its whole body.
  void publish(const AuthorisedMessage& message, bool mandatory) {
    if (transaction_ == nullptr) return publisher_.publish(message, mandatory);
    publisher_.defer(message, mandatory, transaction_->publishes);
  }
  // Publishes a complete message by its own route and properties, checked like a new one. A large
  // body is shared. Not in a transaction.
  void republish(const queue::MessageRef& message, bool mandatory) {
    if (const AuthorisedMessage authorised = publisher_.authorise(message))
      publisher_.publish(authorised, mandatory);
  }
  // Puts a complete message into one queue unchanged: it keeps its exchange, routing key and
  // user_id. It needs the permission to publish to the default exchange. A missing queue is
  // reported by on_unroutable(), inside this call. Not in a transaction.
  void forward(const queue::MessageRef& message, const std::string& queue) {
    publisher_.forward(message, queue);
  }
  // Routes a complete message that another broker has routed before, but only to the queues that
  // `admits` accepts. It is not delayed again. Not in a transaction.
  void distribute(const queue::MessageRef& message, const QueueFilter& admits) {
    publisher_.distribute(message, admits);
  }

  // A queue that it publishes to is behind or held.
  bool is_throttled() const { return queues_.has_full_link() || publisher_.is_held(); }
  // Sends what would otherwise wait for the end of the turn.
  void flush() { queues_.send_batches(); }
  // For what a protocol confirms per message, and for messages in other formats than AMQP 0-9-1.
  Publisher& publisher() { return publisher_; }

  // --- consuming ---
  bool has_consumer(const std::string& tag) const;
  // The queue may be kReplyTo, for direct replies.
  void subscribe(const std::string& queue, SubscribeOptions options, Done done);
  void cancel(const std::string& tag, Done done);
  void get(const std::string& queue, bool no_ack, Subscriptions::GetDone done);
  // With `multiple`, all deliveries up to `id`, or all if it is 0.
  void settle(DeliveryId id, bool multiple, Settlement how) {
    subscriptions_.settle(id, multiple, how,
                          transaction_ == nullptr ? nullptr : &transaction_->settlements);
  }
  // Also in a transaction, it takes effect at once.
  void requeue_all() { subscriptions_.settle(0, true, Settlement::kRequeue, nullptr); }
  // For the prefetch.
  Subscriptions& subscriptions() { return subscriptions_; }
  // The direct reply-to name of its consumer of kReplyTo. Empty: it has none.
  std::string reply_name() const { return replies_ == nullptr ? std::string() : replies_->name; }
  // Succeeds if a session still consumes the replies to this direct reply-to name.
  void find_reply_consumer(const std::string& name, Done done);

  // --- transactions ---
  // Publishes and settlements wait for commit() from now on. False: it confirms publishes.
  bool enable_transactions();
  // Completes when every queue has settled its publishes. It is atomic for one queue only. The
  // settlements take effect then, and only if no publish was rejected. If there were publishes, it
  // also waits until the queues have recorded the settlements. While one of the queues is held,
  // nothing is published.
  void commit(Done done);
  void roll_back(const Done& done);

  // --- for its connection ---
  QueueClient::Notices close(const runtime::Address* notify, queue::RequestId request);
  void permission_known();
  // Forgets what the user was allowed, and fails if a token no longer covers a consumer.
  void permissions_changed();
  ChannelFigures figures() const;
  ChannelInfo info() const;
  // Adds its traffic since the last call to `vhost`, and returns its current rates.
  VhostTraffic::PerSecond report_traffic(VhostTraffic& vhost);

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  friend class ClientConnection;
  friend class DrainingConnection;
  friend class StreamAccess;

  struct Transaction {
    std::vector<DeferredPublish> publishes;
    std::vector<DeferredSettlement> settlements;
    Done on_committed;           // null: no commit is in progress
    bool has_published = false;  // that commit
  };
  struct ReplyConsumer {
    std::string name;
    std::string tag;
  };

  QueueClient& queues() { return queues_; }
  void subscribe_to_replies(const SubscribeOptions& options, const Done& done);
  void stop_replies();
  void deliver_reply(const queue::MessageRef& message);
  bool committing() const { return transaction_ != nullptr && transaction_->on_committed; }
  void finish_commit_if_settled();

  // --- QueueClientOwner ---
  void turn_end() noexcept override;
  void on_error(amqp::AmqpError error, ErrorCause cause) override;
  void on_reply_handled() override { context_.events.on_reply_handled(); }
  void on_failover_handled() override;
  void on_full_links_changed(int change) override { context_.connection.count_full_links(change); }
  void on_acks_sent(const QueueLink& link, std::size_t count) override {
    context_.count(link, queue::MessageEvent::kAck, count);
  }
  void on_links_invalidated() override { publisher_.forget_targets(); }
  void on_publishes_lost(QueueLink& link, std::uint64_t up_to) override {
    publisher_.publishes_lost(link, up_to);
  }
  void on_link_retired(const QueueLink& link) override {
    subscriptions_.reclaimer().link_retired(link);
  }
  void move_consumers() override { subscriptions_.move_consumers(); }
  void on_queue_changed(QueueLink& link, const cluster::metadata::QueueRecord& queue) override {
    subscriptions_.follow_timeout(link, queue);
  }
  void resubscribe(const std::vector<QueueLink*>& links) override {
    subscriptions_.resubscribe(links);
  }
  void refresh_request(runtime::LetterPtr& request) override {
    subscriptions_.refresh_request(request);
  }
  QueueRecordPtr end_consumers(const std::vector<QueueLink*>& links, bool notify) override {
    return subscriptions_.end_consumers(links, notify);
  }

  SessionContext context_;
  QueueClient queues_;
  Publisher publisher_{context_, queues_};
  Subscriptions subscriptions_{context_, queues_};
  TopologyClient topology_;
  std::unique_ptr<Transaction> transaction_;  // null: it is not transactional
  std::unique_ptr<ReplyConsumer> replies_;    // null: it consumes no direct replies
  Refusal* caught_ = nullptr;                 // during attempt()
};

}  // namespace ringtail::broker
