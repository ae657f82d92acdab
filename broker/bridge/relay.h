// Moves deliveries from one endpoint to another, in order and in bounded memory. It lives for one
// connection attempt of its bridge, on that bridge's shard.
//
// With AckMode::kOnConfirm a delivery is acknowledged only when a queue of the destination has it.
// A rejected message is retried before any later one is published. An unroutable message is retried
// too, and holds up only those with the same exchange and routing key.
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
};

struct RelayCounts {
  std::uint64_t forwarded = 0;
  std::uint64_t redelivered = 0;  // of those: the source had delivered them before
};

class RelayOwner {
 public:
  // The message to publish for a delivery.
  virtual queue::MessageRef transform(const queue::MessageRef& message, bool redelivered) = 0;
  // After each round of work. It may call the relay and the endpoints.
  virtual void on_relay_progress() = 0;
  // A message was rejected or returned. It is retried unless the owner closes the relay.
  virtual void on_refused(const std::string& reason, bool unroutable) = 0;

 protected:
  ~RelayOwner() = default;
};

class Relay final : public EndpointEvents, private runtime::TurnTask {
 public:
  Relay(const BridgeServices& services, RelayOwner& owner, RelayOptions options,
        RelayCounts& counts);

  // Call this before the source has a consumer. Both must outlive their use by the relay.
  void start(Endpoint& source, Endpoint& destination);
  // Takes only this many more deliveries. The source requeues later ones when it closes.
  void set_limit(std::uint64_t deliveries) { limit_ = deliveries; }
  bool limit_reached() const { return limit_ == 0; }
  // Acknowledges what has been confirmed, and does nothing more.
  void halt();

  // Deliveries that have not been forwarded yet.
  std::size_t pending() const { return pending_; }
  // Nothing is in flight, and nothing more can be published now.
  bool is_settled() const;
  // A rejected or unroutable message waits for its next attempt.
  bool is_retrying() const { return retrying_rejected_ || !held_.empty(); }

  void on_delivery(const queue::MessageRef& message, DeliveryId id, bool redelivered) override;
  void on_confirm(PublishId id, bool multiple, bool accepted) override;
  void on_returned(const queue::Message& message) override;
  void on_writable() override { schedule(); }

 private:
  struct Item {
    DeliveryId id = 0;
    queue::MessageRef message;  // null: the publish has been settled
    bool redelivered = false;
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
  void schedule();
  void turn_end() noexcept override;
  void send_acks();
  bool can_publish() const;
  void publish_waiting();
  void publish(const Item& item);
  void settle(Item item, bool accepted);
  void forwarded(const Item& item);
  void retry_later();
  void retry();

  const BridgeServices& services_;
  RelayOwner& owner_;
  const RelayOptions options_;
  RelayCounts& counts_;
  Endpoint* source_ = nullptr;
  Endpoint* destination_ = nullptr;
  bool halted_ = false;
  std::uint64_t limit_ = std::numeric_limits<std::uint64_t>::max();

  std::deque<Item> waiting_;
  std::deque<Item> published_;  // by publish id, from `first_published_`
  PublishId first_published_ = 1;
  std::map<std::string, HeldRoute> held_;
  std::vector<DeliveryId> acks_;
  std::size_t pending_ = 0;
  std::size_t pending_bytes_ = 0;
  bool publishing_ = false;

  // The window starts at one and grows with each confirm. If one message keeps closing the
  // destination's channel, the duplicates before it thus end after a few attempts.
  std::size_t in_flight_ = 0;
  std::size_t window_ = 1;
  std::size_t confirms_before_growth_ = 0;
  bool retrying_rejected_ = false;
  bool backing_off_ = false;
  bool retry_due_ = false;
  std::uint64_t retry_delay_ms_;
  std::unique_ptr<runtime::Timer> retry_timer_;
};

}  // namespace ringtail::broker
