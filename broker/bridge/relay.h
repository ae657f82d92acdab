// Moves deliveries from one endpoint to another, in order and in bounded memory. It lives for one
// connection to the source, on its bridge's shard, and may outlast several destinations.
//
// With AckMode::kOnConfirm a delivery is acknowledged only when a queue of the destination has it.
// A rejected message is retried before any later one is published. An unroutable message is retried
// too, and holds up only those with the same exchange and routing key. Nothing is ever requeued at
// the source, because that would count towards its delivery limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/bridge/endpoint.h"

namespace ringtail::broker {

enum class AckMode : std::uint8_t { kOnConfirm, kOnPublish, kNoAck };

struct RelayOptions {
  AckMode ack_mode = AckMode::kOnConfirm;
  bool mandatory = true;  // false: the destination may drop unroutable messages
  // If set, messages go to this queue with their route unchanged (Endpoint::forward).
  std::string forward_to = {};
  // If set, messages reach only the queues that it accepts (Endpoint::distribute).
  QueueFilter only_to = {};
};

struct RelayCounts {
  std::uint64_t forwarded = 0;
  std::uint64_t redelivered = 0;  // of those: the source had delivered them before
};

class RelayOwner {
 public:
  enum class FaultAction : std::uint8_t {
    kSkip,   // acknowledge the message
    kStop,   // finish the deliveries ahead of it, and take no others
    kRetry,  // after Relay::suspend(); only for a message that could be read
  };

  // The message to publish for a delivery, or null to acknowledge it without publishing. It is
  // called once, in the order of delivery, just before the first attempt. The destination is open
  // then, and may be called.
  virtual queue::MessageRef transform(const queue::MessageRef& message, bool redelivered) = 0;
  // Before each attempt to publish a result of transform(). It may call the destination.
  virtual void before_publish(const queue::Message& /*message*/) {}
  // Why the next message must not be published yet; empty if it may be.
  virtual std::string reason_to_wait(const queue::Message& /*message*/) const { return {}; }
  // The destination has nacked the message. False: it counts as forwarded all the same.
  virtual bool retries_rejected(const queue::Message& /*message*/) { return true; }
  // After each round of work. It may call the relay and the endpoints.
  virtual void on_relay_progress() = 0;
  // A message was rejected or returned. It is retried unless the owner closes the relay.
  virtual void on_refused(const std::string& reason, bool unroutable) = 0;
  // `message` is the result of transform(), or null if the delivery could not be read.
  virtual FaultAction on_fault(const MessageFault& fault, const queue::Message* message) = 0;

 protected:
  ~RelayOwner() = default;
};

class Relay final : public EndpointEvents, private runtime::TurnTask {
 public:
  Relay(const BridgeServices& services, RelayOwner& owner, RelayOptions options,
        RelayCounts& counts);

  // Call this before the source has a consumer. Both must outlive their use by the relay.
  void start(Endpoint& source, Endpoint& destination);
  // The destination has failed. Deliveries wait, and late confirms still count.
  void suspend() { destination_ = nullptr; }
  // The unconfirmed publishes will never be confirmed, and must be repeated.
  void take_back_publishes();
  // Goes on with another destination, after take_back_publishes().
  void resume(Endpoint& destination);
  // While this is set, acknowledgements wait until nothing is in flight, and then go as one.
  void gather_acks(bool gather) { gathering_acks_ = gather; }
  // Takes only this many more deliveries. The source requeues later ones when it closes.
  void set_limit(std::uint64_t deliveries) { limit_ = deliveries; }
  bool limit_reached() const { return limit_ == 0; }
  // The unconfirmed publishes count as forwarded. Returns how many they are.
  std::size_t give_up_confirms();
  // Acknowledges what has been confirmed, and does nothing more.
  void halt();

  // Deliveries that have not been forwarded yet.
  std::size_t pending() const { return pending_; }
  // For how long the oldest unconfirmed publish has been the oldest; 0 if there is none.
  std::uint64_t confirm_wait_ms() const;
  // The source had delivered one of those before.
  bool has_redelivered() const { return pending_redelivered_ > 0; }
  // It buffers all that it may, so the source is not read.
  bool is_full() const;
  // The destination is open and has no resource alarm.
  bool destination_accepts() const {
    return destination_ != nullptr && !destination_->is_blocked();
  }
  // After FaultAction::kStop: everything ahead of that message has been forwarded.
  bool has_stopped() const;
  // Nothing is in flight, and nothing more can be published now.
  bool is_settled() const;
  // A rejected or unroutable message waits for its next attempt.
  bool is_retrying() const { return retrying_rejected_ || !held_.empty(); }

  void on_delivery(const queue::MessageRef& message, DeliveryId id, bool redelivered) override;
  void on_unreadable(DeliveryId id, const MessageFault& fault) override;
  void on_publishes_failed(const MessageFault& fault) override;
  void on_confirm(PublishId id, bool multiple, bool accepted) override;
  void on_returned(const queue::Message& message) override;
  void on_writable() override { schedule(); }

 private:
  static constexpr DeliveryId kNoStop = std::numeric_limits<DeliveryId>::max();
  static constexpr std::uint64_t kSmallBodyBytes = 4096;

  struct Item {
    DeliveryId id = 0;
    queue::MessageRef message;  // null: the publish has been settled
    bool redelivered = false;
    bool transformed = false;
    bool returned = false;
    bool probe = false;  // it tests whether its route leads to a queue again
  };
  // The messages of a route that leads to no queue, in order.
  struct HeldRoute {
    std::deque<Item> items;
    bool probing = false;
  };

  static void insert_in_order(std::deque<Item>& items, Item item);
  std::string route_of(const Item& item) const;
  bool take_delivery();
  bool has_next(const std::deque<Item>& items) const {
    return !items.empty() && items.front().id < stop_at_;
  }
  std::uint64_t now_ms() const { return services_.sessions.shard.env().clock().monotonic_ms(); }
  void schedule();
  void turn_end() noexcept override;
  void send_acks();
  bool can_publish() const;
  void publish_waiting();
  void transform_next();
  void publish(Item item);
  std::optional<MessageFault> send(const queue::MessageRef& message, bool confirmed);
  void end_probe(Item& item, bool returned);
  void handle_fault(Item item, const MessageFault& fault);
  void release(const Item& item);
  void settle(Item item, bool accepted);
  void forwarded(const Item& item);
  void retry_later();
  void retry();

  const BridgeServices& services_;
  RelayOwner& owner_;
  const RelayOptions options_;
  RelayCounts& counts_;
  Endpoint* source_ = nullptr;
  Endpoint* destination_ = nullptr;  // null: not started, or suspended
  bool halted_ = false;
  std::uint64_t oldest_since_ms_ = 0;
  std::uint64_t limit_ = std::numeric_limits<std::uint64_t>::max();
  DeliveryId stop_at_ = kNoStop;

  std::deque<Item> waiting_;
  std::deque<Item> published_;  // by publish id, from `first_published_`
  PublishId first_published_ = 1;
  std::map<std::string, HeldRoute> held_;
  std::vector<DeliveryId> acks_;
  std::uint64_t acks_sent_ = 0;
  DeliveryId highest_acked_ = 0;
  bool gathering_acks_ = false;
  std::size_t pending_ = 0;
  std::size_t pending_redelivered_ = 0;
  std::size_t pending_bytes_ = 0;
  bool publishing_ = false;

  // The window starts at one and grows with each confirm. When a message closes the destination's
  // channel, the unconfirmed ones are repeated one at a time to find it.
  std::size_t in_flight_ = 0;
  std::size_t window_ = 1;
  std::size_t confirms_before_growth_ = 0;
  // A larger body waits until nothing is in flight. If the destination closes the channel over its
  // size, no earlier message is then left unconfirmed, to arrive twice.
  std::uint64_t usual_body_bytes_ = kSmallBodyBytes;
  bool retrying_rejected_ = false;
  bool backing_off_ = false;
  bool retry_due_ = false;
  std::uint64_t retry_delay_ms_;
  std::unique_ptr<runtime::Timer> retry_timer_;
};

}  // namespace ringtail::broker
