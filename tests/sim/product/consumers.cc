#include "tests/sim/product/consumers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace ringtail::sim::product {

namespace {

// A client learns of the end of its connection up to this much later than the broker.
constexpr Ms kNoticeDelay = 1000;

// One subscription on a connection of its own.
class Subscriber {
 public:
  Subscriber(Scenario& scenario, Queue& queue, const Endpoint& endpoint)
      : s_(scenario),
        queue_(queue),
        client_(s_.pick(queue.consumers)(endpoint)),
        amqp091_(dynamic_cast<Amqp091Client*>(client_.get())),
        subscription_(queue.history.subscriptions.emplace_back(
            Subscription{.node = endpoint.node, .requested = s_.now()})),
        drains_(s_.phase == Scenario::Phase::kDraining),
        until_(s_.now() + s_.between(500, 15'000)) {}

  // Returns whether the consumer left of its own accord.
  bool run() {
    const bool no_ack = amqp091_ != nullptr && !drains_ && s_.chance(queue_.no_ack_share);
    const bool left = Scenario::attempt([&] {
      if (no_ack) return consume_without_acks();
      !drains_&& s_.chance(queue_.hold_share) ? hold(draw_style()) : consume();
    });
    const bool cancelled = amqp091_ != nullptr && amqp091_->cancelled();
    subscription_.closed = s_.now();
    doubt_last_settlements();
    subscription_.ended = std::min(
        subscription_.ended, s_.now() - std::min(s_.now(), left || cancelled ? 0 : kNoticeDelay));
    queue_.checker.set_when_quiet(subscription_.node, subscription_.released);
    note(cancelled ? "consumer cancelled" : "consumer ended");
    if (cancelled) check_cancellation();
    return left;
  }

 private:
  struct Received {
    Message* message;
    DeliveryChecker::Delivery* delivery;
    Settler settle;
  };
  enum class Style : std::uint8_t { kConsumer, kTransaction, kGet, kCancelled };

  // A consumer that drains the queue stays, so a new subscription cannot hide a stalled one.
  bool stays() const { return drains_ || (s_.now() < until_ && s_.is_active()); }

  void subscribe(std::uint16_t prefetch) {
    subscription_.prefetch = prefetch;
    if (amqp091_ == nullptr) {
      client_->subscribe(queue_.history.name, prefetch);  // does not wait for a reply
      return note("consumer started");
    }
    amqp::FieldTable arguments;
    subscription_.cancels_on_failover = !queue_.quorum && s_.chance(0.1);
    if (subscription_.cancels_on_failover) arguments.set("x-cancel-on-ha-failover", true);
    amqp091_->subscribe(queue_.history.name, prefetch, arguments, queue_.checker.traits.exclusive);
    subscription_.confirmed = s_.now();
    note(subscription_.cancels_on_failover ? "consumer started until a failover"
                                           : "consumer started");
    queue_.checker.subscribed(subscription_);
    ends_with_master_ = master_.is_same_since(subscription_.requested) &&
                        (subscription_.cancels_on_failover || master_.cancels_consumers());
  }

  void consume() {
    const auto prefetch = static_cast<std::uint16_t>(drains_ ? 50 : s_.between(1, 3));
    subscribe(prefetch);
    const Ms work = drains_ || s_.chance(0.5) ? 0 : s_.between(1, 800);
    const bool batches = amqp091_ != nullptr && s_.chance(0.25);
    while (stays()) {
      const std::optional<Received> received = receive(250);
      if (received && work > 0) s_.pause(0, work);
      if (received) handle(*received, batches);
      if (!received || batch_.size() == prefetch) acknowledge_batch();
    }
  }

  void handle(const Received& received, bool batches) {
    Settlement settlement = Settlement::kAcknowledge;
    if (!drains_ && s_.chance(queue_.requeue_share)) {
      settlement = Settlement::kRequeue;
    } else if (!drains_ && s_.chance(queue_.reject_share)) {
      settlement = Settlement::kReject;
    } else if (batches) {
      batch_tag_ = amqp091_->delivery_tag();
      return batch_.push_back(received);
    }
    record(received, settlement);
    received.settle(settlement);
  }

  Style draw_style() {
    if (amqp091_ == nullptr) return Style::kConsumer;
    return static_cast<Style>(s_.between(0, has_roles() ? 1 : 3));
  }

  bool has_roles() const {
    return queue_.checker.traits.single_active || queue_.checker.traits.exclusive;
  }

  void hold(Style style) {
    const auto prefetch = static_cast<std::uint16_t>(s_.between(1, 6));
    subscription_.prefetch = prefetch;
    if (style == Style::kTransaction) amqp091_->call<amqp::TxSelectOk>(amqp::TxSelect{});
    if (style != Style::kGet) subscribe(prefetch);
    if (style == Style::kCancelled) {
      s_.pause(0, 1500);
      subscription_.ended = s_.now();
      amqp091_->call<amqp::BasicCancelOk>(amqp::BasicCancel{.consumer_tag = "c"});
    }
    do {
      const std::vector<Received> held = collect(style);
      if (held.empty()) continue;
      note_survival(style, held.front());
      if (style == Style::kTransaction) {
        commit(held);
      } else {
        for (const Received& one : held) handle(one, false);
      }
    } while (style != Style::kCancelled && stays());
    s_.pause(20, 50);  // a reset of the connection would discard settlements that are still unread
  }

  std::vector<Received> collect(Style style) {
    std::vector<Received> held;
    for (const Ms until = s_.now() + s_.between(100, 5000); s_.now() < until && s_.is_active();) {
      std::optional<Received> received = receive(s_.between(20, 250));
      if (style == Style::kGet && held.size() < subscription_.prefetch)
        received = take(amqp091_->get(queue_.history.name));
      if (received) held.push_back(std::move(*received));
    }
    if (client_->has_prefetch() && held.size() > subscription_.prefetch &&
        queue_.checker.is_attached(subscription_)) {
      fail(fmt::format("exceeded the prefetch count of {} with {} deliveries",
                       subscription_.prefetch, held.size()));
    }
    return held;
  }

  // Counts the cases in which the checker's rules have met a change of master.
  void note_survival(Style style, const Received& oldest) {
    if (master_.is_same_since(oldest.delivery->time) ||
        !queue_.checker.is_attached(subscription_, oldest.message->sent))
      return;
    constexpr std::array kHolders{"a consumer", "a transaction", "basic.get",
                                  "a cancelled consumer"};
    note(fmt::format("kept by {}", amqp091_ == nullptr
                                       ? "another protocol"
                                       : kHolders.at(static_cast<std::size_t>(style))));
    if (has_roles()) note("kept by the active consumer");
  }

  void commit(const std::vector<Received>& held) {
    for (const Received& one : held) {
      one.message->consumed = true;
      one.settle(Settlement::kAcknowledge);
    }
    s_.pause(0, 1000);
    amqp091_->call<amqp::TxCommitOk>(amqp::TxCommit{});
    for (const Received& one : held) record(one, Settlement::kAcknowledge);
  }

  void acknowledge_batch() {
    if (batch_.empty()) return;
    if (batch_.size() > 1) note("several acknowledged at once");
    for (const Received& one : std::exchange(batch_, {})) record(one, Settlement::kAcknowledge);
    amqp091_->send(amqp::BasicAck{batch_tag_, true});
  }

  // Deliveries in flight may be lost, unless the consumer is cancelled without any fault.
  void consume_without_acks() {
    subscription_.prefetch = UINT16_MAX;
    Waiver& in_flight = queue_.history.waivers.emplace_back();
    in_flight.concerns = [&own = subscription_](const Message& one) {
      return one.sent <= own.released;
    };
    amqp091_->call<amqp::BasicConsumeOk>(amqp::BasicConsume{
        .queue = queue_.history.name, .consumer_tag = "c", .no_ack = true, .arguments = {}});
    subscription_.confirmed = s_.now();
    note("no-ack consumer started");
    for (const Ms until = s_.now() + s_.between(1, 2000); s_.now() < until;) {
      if (const auto received = receive(100)) record(*received, Settlement::kAcknowledge);
    }
    subscription_.ended = s_.now();
    amqp091_->call<amqp::BasicCancelOk>(amqp::BasicCancel{.consumer_tag = "c"});
    while (const auto received = receive(0)) record(*received, Settlement::kAcknowledge);
    if (master_.is_healthy_since(subscription_.requested, {subscription_.node}))
      in_flight.until = 0;
  }

  std::optional<Received> receive(Ms limit) { return take(client_->receive(limit)); }

  std::optional<Received> take(const std::optional<std::string>& payload) {
    if (!payload) return std::nullopt;
    Message* const message = s_.ledger.delivered(queue_.history, *payload, subscription_.requested);
    if (message == nullptr) throw ClientError();
    if (ends_with_master_ && !master_.is_same_since(subscription_.requested) &&
        master_.is_same_since(message->sent) &&
        master_.was_followed_since(subscription_.requested, subscription_.node))
      fail("did not cancel a consumer at a failover");
    return Received{message,
                    &queue_.checker.delivered(*message, subscription_, client_->redelivered),
                    client_->settler()};
  }

  void record(const Received& received, Settlement settlement) {
    s_.ledger.note(settlement == Settlement::kRequeue ? "requeued" : "settled",
                   fmt::format("{} on node {}", received.message->id, subscription_.node));
    received.delivery->settlement = settlement;
    if (std::exchange(last_settled_at_, s_.now()) != s_.now()) last_settled_.clear();
    last_settled_.push_back(received.delivery);
    received.message->consumed |= settlement == Settlement::kAcknowledge;
    received.message->rejected |= settlement == Settlement::kReject;
  }

  // A closed socket answers a delivery with a reset, which may overtake the settlements that were
  // sent just before the close. The broker then never reads them.
  void doubt_last_settlements() {
    if (last_settled_at_ != s_.now()) return;
    for (DeliveryChecker::Delivery* one : last_settled_) one->settlement.reset();
  }

  // A replicated queue keeps its consumers while their node cannot reach its master.
  void check_cancellation() {
    if (queue_.may_be_deleted || !queue_.history.deletions.empty()) return;
    if (ends_with_master_) note("cancelled by a failover");
    // A rival may have taken the place of an exclusive consumer that was cut off.
    if ((queue_.quorum && !queue_.checker.traits.exclusive) ||
        queue_.checker.is_attached(subscription_))
      fail("cancelled a consumer");
  }

  void fail(const std::string& how) {
    s_.ledger.fail(fmt::format("{} {} on node {}", queue_.history.name, how, subscription_.node));
  }

  void note(const std::string& event) {
    s_.ledger.note(event, fmt::format("{} on node {}", queue_.history.name, subscription_.node));
  }

  Scenario& s_;
  Queue& queue_;
  MasterWatch& master_ = queue_.checker.master;
  const std::unique_ptr<Client> client_;
  Amqp091Client* const amqp091_;  // null for other protocols
  Subscription& subscription_;
  const bool drains_;
  const Ms until_;
  bool ends_with_master_ = false;
  std::vector<Received> batch_;  // for one acknowledgement with `multiple`
  std::uint64_t batch_tag_ = 0;
  Ms last_settled_at_ = kNever;
  std::vector<DeliveryChecker::Delivery*> last_settled_;  // in that millisecond
};

}  // namespace

void run_consumer(Scenario& s, Queue& queue) {
  const auto drains = [&s] { return s.phase == Scenario::Phase::kDraining; };
  for (;;) {
    s.fibers.wait([&] { return drains() || (queue.consumer_count > 0 && s.is_active()); }, kNever);
    bool left = false;
    Scenario::attempt([&] { left = Subscriber(s, queue, s.endpoint()).run(); });
    const bool stays_away = left && s.chance(0.3);
    const Ms closed = s.now();
    s.fibers.wait([&] { return stays_away && drains(); }, s.between(20, stays_away ? 6000 : 400));
    // An MQTT session is taken over at once, even if its last acknowledgement is still in transit.
    if (s.now() < closed + 20) s.fibers.pass(closed + 20 - s.now());
  }
}

}  // namespace ringtail::sim::product
