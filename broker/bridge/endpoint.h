// One end of a shovel or federation link: a connection with one channel, to this cluster or to
// another broker.
//
// It lives on its bridge's shard. Callbacks run on success only, in the order of the calls, and
// perhaps inside the call. Do not destroy an endpoint inside one of its callbacks.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/runtime/tls/tls_handshakes.h"
#include "broker/session/publisher.h"
#include "broker/session/services.h"
#include "broker/session/session_events.h"
#include "broker/topology/topology_client.h"

namespace ringtail::broker {

// Owned by the shard.
struct BridgeServices {
  const SessionServices& sessions;
  runtime::TlsHandshakes& tls_handshakes;
  std::function<bool()> holds_lease;
};

// The reason with which a remote endpoint fails on basic.cancel.
inline constexpr const char* kRemoteConsumerCancelled =
    "the broker cancelled the consumer: the queue was deleted or failed over, or a delivery timed "
    "out";

// Why one message cannot be carried.
struct MessageFault {
  enum class Kind : std::uint8_t {
    kInvalid,     // its size or its properties: another attempt would fail too
    kNoExchange,  // the destination does not have its exchange (404)
    kForbidden,   // the destination's user may not publish it (403)
  };

  // For the error with which a destination has answered a publish.
  static MessageFault of_publish(std::uint16_t reply_code, const std::string& reply) {
    const Kind other = reply_code == 403 ? Kind::kForbidden : Kind::kInvalid;
    return {reply_code == 404 ? Kind::kNoExchange : other, "the destination refuses it: " + reply};
  }

  Kind kind = Kind::kInvalid;
  std::string text;
};

// These must not call the endpoint.
class EndpointEvents {
 public:
  virtual void on_delivery(const queue::MessageRef& message, DeliveryId id, bool redelivered) = 0;
  // Instead of on_delivery(), for a message that this node cannot hold.
  virtual void on_unreadable(DeliveryId id, const MessageFault& fault) = 0;
  // One of the unconfirmed publishes has closed the channel, so none of them will be confirmed. The
  // endpoint opens another channel, on which publish ids start at 1 again.
  virtual void on_publishes_failed(const MessageFault& fault) = 0;
  // With `multiple`, it also covers all earlier publishes that have not been reported.
  virtual void on_confirm(PublishId id, bool multiple, bool accepted) = 0;
  // A mandatory message reached no queue. Its confirm follows.
  virtual void on_returned(const queue::Message& message) = 0;
  // Endpoint::is_congested() may have become false.
  virtual void on_writable() = 0;

 protected:
  ~EndpointEvents() = default;
};

struct ConsumeRequest {
  std::string queue;
  std::string tag = {};  // empty: a generated one
  std::uint16_t prefetch = 0;
  bool no_ack = false;
  std::string arguments = {};
};

class Endpoint {
 public:
  using Done = std::function<void()>;
  using QueueDone = std::function<void(const QueueStatus&)>;

  struct Owner {
    EndpointEvents& events;
    std::string name;  // the connection name that operators see
    // At most once, and never after close(). Later calls to the endpoint do nothing.
    std::function<void(const std::string& reason)> failed;
  };

  virtual ~Endpoint() = default;

  virtual void open(Done done) = 0;
  // `done` runs once the broker has all that was sent, or the connection has ended.
  virtual void close(Done done) = 0;
  // Empty if the broker does not tell.
  virtual std::string cluster_name() const = 0;

  // These two are for the time before enable_confirms() and consume(), with no call pending.
  virtual void find_queue(const std::string& name,
                          std::function<void(const std::optional<QueueStatus>&)> done) = 0;
  virtual void find_exchange(const std::string& name, std::function<void(bool exists)> done) = 0;
  // The vhost of a record is ignored. A remote broker gets these calls in order with the
  // publishes, also when it closes the channel over one of those.
  virtual void declare_queue(const QueueDeclaration& queue, QueueDone done) = 0;
  virtual void declare_exchange(cluster::metadata::ExchangeRecord exchange, Done done) = 0;
  virtual void delete_queue(const std::string& name, Done done) = 0;
  virtual void delete_exchange(const std::string& name, Done done) = 0;
  virtual void set_binding(cluster::metadata::BindingRecord binding, bool bound, Done done) = 0;

  // One consumer at a time. The endpoint fails if the broker cancels it.
  virtual void consume(const ConsumeRequest& request, Done done) = 0;
  virtual void cancel(Done done) = 0;
  // With `multiple`, all deliveries up to `id`.
  virtual void ack(DeliveryId id, bool multiple) = 0;
  // What is already in transit still arrives.
  virtual void hold_deliveries(bool hold) = 0;

  virtual void enable_confirms(Done done) = 0;
  // A fault means that nothing was published and no publish id was used. The endpoint stays open.
  virtual std::optional<MessageFault> publish(const queue::MessageRef& message, bool mandatory) = 0;
  // See Session::forward(). Local endpoints only.
  virtual std::optional<MessageFault> forward(const queue::MessageRef& message,
                                              const std::string& queue) = 0;
  // See Session::distribute(). Local endpoints only.
  virtual std::optional<MessageFault> distribute(const queue::MessageRef& message,
                                                 const QueueFilter& admits) = 0;
  // `done` runs once the broker has routed all earlier publishes.
  virtual void round_trip(const Done& done) { done(); }
  // Nothing more should be published now.
  virtual bool is_congested() const = 0;
  // The broker has a resource alarm, or holds a queue that a message was published to.
  virtual bool is_blocked() const = 0;

  // Declares the queue unless one of that name exists, whatever its arguments.
  void ensure_queue(const QueueDeclaration& queue, const QueueDone& done) {
    ensured_queues_.push_back(queue);
    find_queue(queue.name, [this, queue, done](const std::optional<QueueStatus>& found) {
      found ? done(*found) : declare_queue(queue, done);
    });
  }
  const std::vector<QueueDeclaration>& ensured_queues() const { return ensured_queues_; }

 private:
  std::vector<QueueDeclaration> ensured_queues_;
};

std::unique_ptr<Endpoint> make_local_endpoint(const BridgeServices& services, const AmqpUri& uri,
                                              Endpoint::Owner owner);
std::unique_ptr<Endpoint> make_remote_endpoint(const BridgeServices& services, const AmqpUri& uri,
                                               Endpoint::Owner owner);

}  // namespace ringtail::broker
