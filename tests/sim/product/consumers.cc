#include "tests/sim/product/consumers.h"

#include <fmt/format.h>

#include <algorithm>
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
    const bool left = Scenario::attempt([&] { no_ack ? consume_without_acks() : consume(); });
    const bool cancelled = amqp091_ != nullptr && amqp091_->cancelled();
    subscription_.closed = s_.now();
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
  };

  // A consumer that drains the queue stays, so a new subscription cannot hide a stalled one.
  bool stays() const { return drains_ || (s_.now() < until_ && s_.is_active()); }

  void consume() {
    const auto prefetch = static_cast<std::uint16_t>(drains_ ? 50 : s_.between(1, 3));
    subscription_.prefetch = prefetch;
    client_->subscribe(queue_.history.name, prefetch);
    // The other clients do not wait for the broker to confirm a subscription.
    if (amqp091_ != nullptr) subscription_.confirmed = s_.now();
    note("consumer started");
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
    client_->settle(settlement);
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
    if (queue_.checker.master.is_healthy_since(subscription_.requested, {subscription_.node}))
      in_flight.until = 0;
  }

  std::optional<Received> receive(Ms limit) {
    const std::optional<std::string> payload = client_->receive(limit);
    if (!payload) return std::nullopt;
    Message* const message = s_.ledger.delivered(queue_.history, *payload, subscription_.requested);
    if (message == nullptr) throw ClientError();
    return Received{message,
                    &queue_.checker.delivered(*message, subscription_, client_->redelivered)};
  }

  static void record(const Received& received, Settlement settlement) {
    received.delivery->settlement = settlement;
    received.message->consumed |= settlement == Settlement::kAcknowledge;
    received.message->rejected |= settlement == Settlement::kReject;
  }

  // A replicated queue keeps its consumers while their node cannot reach its master.
  void check_cancellation() {
    const QueueHistory& history = queue_.history;
    if (queue_.quorum && !queue_.may_be_deleted && history.deletions.empty()) {
      s_.ledger.fail(
          fmt::format("{} cancelled a consumer on node {}", history.name, subscription_.node));
    }
  }

  void note(const std::string& event) {
    s_.ledger.note(event, fmt::format("{} on node {}", queue_.history.name, subscription_.node));
  }

  Scenario& s_;
  Queue& queue_;
  const std::unique_ptr<Client> client_;
  Amqp091Client* const amqp091_;  // null for other protocols
  Subscription& subscription_;
  const bool drains_;
  const Ms until_;
  std::vector<Received> batch_;  // for one acknowledgement with `multiple`
  std::uint64_t batch_tag_ = 0;
};

}  // namespace

void run_consumer(Scenario& s, Queue& queue) {
  const auto drains = [&s] { return s.phase == Scenario::Phase::kDraining; };
  for (;;) {
    s.fibers.wait([&] { return drains() || (queue.consumer_count > 0 && s.is_active()); }, kNever);
    bool left = false;
    Scenario::attempt([&] { left = Subscriber(s, queue, s.endpoint()).run(); });
    const bool stays_away = left && s.chance(0.3);
    s.fibers.wait([&] { return stays_away && drains(); }, s.between(20, stays_away ? 6000 : 400));
  }
}

}  // namespace ringtail::sim::product
