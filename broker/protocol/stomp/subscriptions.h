// The subscriptions of a STOMP connection: their queues, MESSAGE frames and acknowledgements.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "broker/protocol/stomp/client.h"
#include "broker/runtime/fifo.h"

namespace ringtail::broker {

struct StompAcknowledgement {
  std::string tag;
  DeliveryId id = 0;
  Settlement how = Settlement::kAccept;
};

class StompSubscriptions {
 public:
  explicit StompSubscriptions(StompClient& client) : client_(client) {}

  // These two add steps, and send the frame's receipt.
  void subscribe(const stomp::Frame& frame, const StompDestination& destination);
  void unsubscribe(const stomp::Frame& frame);
  // Declares the queue of a /queue destination. True: that has been done already.
  bool is_declared(const stomp::Frame& frame, const StompDestination& destination);
  // The queue behind a /temp-queue name. Null: it is being made.
  const std::string* reply_queue(const std::string& name);

  // None: the connection has failed.
  std::optional<StompAcknowledgement> read_acknowledgement(const stomp::Frame& frame);
  void settle(const StompAcknowledgement& acknowledgement);

  void on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries,
                     DeliveryId first);
  void on_cancelled(std::string_view tag);

 private:
  enum class Mode : std::uint8_t { kAuto, kCumulative, kIndividual };
  struct Range {
    DeliveryId first;
    DeliveryId end;
  };
  struct Subscription {
    StompDestination destination;
    Mode mode = Mode::kAuto;
    std::string queue = {};
    runtime::Fifo<Range, 4> delivered = {};  // those at the front are unacknowledged
    std::size_t compact_at = 1024;           // ranges
  };

  StompRefusal read_options(const stomp::Frame& frame, SubscribeOptions& options, Mode& mode);
  void add_own_queue_steps(const QueueDeclaration& queue, const StompDestination& destination);
  void add_stream_check_step(const std::string& name);
  void add_deletion_step(const std::string& queue);
  void drop_settled_ranges(Subscription& subscription);
  void settle_up_to(Subscription& subscription, DeliveryId last, Settlement how);

  StompClient& client_;
  std::map<std::string, Subscription, std::less<>> by_tag_;
  std::set<std::string> declared_;
};

}  // namespace ringtail::broker
