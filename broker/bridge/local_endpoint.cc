// An endpoint in this cluster: a session, without a socket or frames.
#include <fmt/format.h>

#include <utility>

#include "broker/auth/authenticator.h"
#include "broker/bridge/endpoint.h"
#include "broker/session/local_client.h"
#include "broker/session/short_tag.h"
#include "broker/topology/cluster_name.h"
#include "broker/topology/consumer_arguments.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

namespace {

// RabbitMQ's name for the broker acting on its own behalf.
constexpr const char* kInternalUser = "rmq-internal";

class LocalEndpoint;

// The connection behind a LocalEndpoint. The shard owns it, so either may outlive the other.
class EndpointClient final : public LocalClient {
 public:
  EndpointClient(const SessionServices& services, Login login, LocalEndpoint& endpoint,
                 const Endpoint::Owner& owner)
      : LocalClient(services, std::move(login)),
        endpoint_(&endpoint),
        events_(&owner.events),
        connection_name_(owner.name) {}
  ~EndpointClient() override;

  void detach() {
    endpoint_ = nullptr;
    events_ = nullptr;
    finish();
  }
  using LocalClient::finish;
  using LocalClient::hold_deliveries;
  using LocalClient::is_throttled;
  using LocalClient::session;

 private:
  void on_open() override;
  void on_finished(const Refusal& error) override;
  void on_consumer_cancelled(std::string_view consumer_tag) override;
  void on_delivery(std::string_view /*consumer_tag*/, const queue::Delivery& delivery,
                   DeliveryId id) override {
    if (events_ != nullptr) events_->on_delivery(delivery.message, id, delivery.redelivered);
  }
  void on_confirm(PublishId id, bool multiple, bool accepted) override {
    if (events_ != nullptr) events_->on_confirm(id, multiple, accepted);
  }
  void on_unroutable(const queue::Message& message) override {
    if (events_ != nullptr) events_->on_returned(message);
  }
  void on_throttle_changed() override { alarm_changed(); }
  void alarm_changed() override {
    if (events_ != nullptr) events_->on_writable();
  }
  void describe(ConnectionInfo& info) const override {
    LocalClient::describe(info);
    info.user_provided_name = connection_name_;
  }
  // Listings identify a connection by its addresses, so each needs its own.
  std::string peer_name() const override { return fmt::format("internal-{}:0", id()); }

  LocalEndpoint* endpoint_;  // null: detached
  EndpointEvents* events_;   // null: detached
  const std::string connection_name_;
};

class LocalEndpoint final : public Endpoint {
 public:
  LocalEndpoint(const SessionServices& services, AmqpUri uri, Owner owner)
      : services_(services), uri_(std::move(uri)), owner_(std::move(owner)) {}
  ~LocalEndpoint() override {
    if (client_ != nullptr) client_->detach();
  }

  void open(Done done) override {
    if (!services_.connections.accepts_clients()) return fail("the node accepts no clients");
    if (uri_.password && !password_is_right()) {
      return fail(fmt::format("the login of user '{}' was refused", *uri_.user));
    }
    on_opened_ = std::move(done);
    client_ = &services_.connections.add(std::make_unique<EndpointClient>(
        services_,
        LocalClient::Login{uri_.user.value_or(kInternalUser), uri_.vhost, "", !uri_.user}, *this,
        owner_));
    client_->start(0);
  }

  void close(Done done) override {
    usable_ = false;
    owner_.failed = nullptr;
    if (client_ == nullptr) return done();
    on_closed_ = std::move(done);
    client_->finish();
  }

  std::string cluster_name() const override {
    return broker::cluster_name(services_.view, services_.config);
  }

  void find_queue(const std::string& name,
                  std::function<void(const std::optional<QueueStatus>&)> done) override {
    if (!usable_) return;
    if (services_.view.queue(uri_.vhost, name) == nullptr) return done(std::nullopt);
    topology().find_queue(name, std::move(done));
  }
  void find_exchange(const std::string& name, std::function<void(bool)> done) override {
    if (usable_) done(services_.view.exchange(uri_.vhost, name) != nullptr);
  }
  void declare_queue(const QueueDeclaration& queue, QueueDone done) override {
    if (usable_) topology().declare_queue(queue, std::move(done));
  }
  void declare_exchange(cluster::metadata::ExchangeRecord exchange, Done done) override {
    exchange.vhost = uri_.vhost;
    if (usable_) topology().declare_exchange(exchange, std::move(done));
  }
  void delete_queue(const std::string& name, Done done) override {
    if (!usable_) return;
    topology().delete_queue(name, false, false,
                            [done = std::move(done)](std::uint64_t) { done(); });
  }
  void delete_exchange(const std::string& name, Done done) override {
    if (usable_) topology().delete_exchange(name, false, std::move(done));
  }
  void set_binding(cluster::metadata::BindingRecord binding, bool bound, Done done) override {
    if (!usable_) return;
    binding.vhost = uri_.vhost;
    binding.arguments = sorted_arguments(binding.arguments);
    bound ? topology().bind(binding, std::move(done)) : topology().unbind(binding, std::move(done));
  }

  void consume(const ConsumeRequest& request, Done done) override {
    if (!usable_) return;
    tag_ =
        request.tag.empty() ? generate_name(services_.shard.env().rng(), "amq.ctag-") : request.tag;
    Session& session = client_->session();
    session.subscriptions().set_consumer_prefetch(request.prefetch, false);
    session.subscribe(request.queue,
                      {.tag = tag_,
                       .no_ack = request.no_ack,
                       .cancel_on_failover = false,
                       .arguments = request.arguments,
                       .stream = reading_of(request)},
                      std::move(done));
  }
  void cancel(Done done) override {
    if (usable_) client_->session().cancel(tag_, std::move(done));
  }
  void ack(DeliveryId id, bool multiple) override {
    if (usable_) client_->session().settle(id, multiple, Settlement::kAccept);
  }
  void hold_deliveries(bool hold) override {
    if (usable_) client_->hold_deliveries(hold);
  }

  void enable_confirms(Done done) override {
    if (usable_ && client_->session().enable_confirms()) done();
  }
  std::optional<MessageFault> publish(const queue::MessageRef& message, bool mandatory) override {
    return attempt([&] { client_->session().republish(message, mandatory); });
  }
  std::optional<MessageFault> forward(const queue::MessageRef& message,
                                      const std::string& queue) override {
    return attempt([&] { client_->session().forward(message, queue); });
  }
  std::optional<MessageFault> distribute(const queue::MessageRef& message,
                                         const QueueFilter& admits) override {
    return attempt([&] { client_->session().distribute(message, admits); });
  }
  bool is_congested() const override { return !usable_ || is_blocked() || client_->is_throttled(); }
  bool is_blocked() const override {
    return services_.alarms.any() || (client_ != nullptr && client_->hold.active());
  }

  // --- for its client ---
  void opened() {
    if (owner_.failed == nullptr) return;
    usable_ = true;
    std::exchange(on_opened_, nullptr)();
  }
  void fail(const std::string& reason) {
    usable_ = false;
    if (owner_.failed != nullptr) std::exchange(owner_.failed, nullptr)(reason);
  }
  void client_destroyed() {
    usable_ = false;
    client_ = nullptr;
  }
  void client_finished(const Refusal& error) {
    client_destroyed();
    if (on_closed_ != nullptr) return std::exchange(on_closed_, nullptr)();
    fail(error ? amqp::reply_text(*error) : "the connection was closed");
  }

 private:
  TopologyClient& topology() { return client_->session().topology(); }

  // A bridge subscribes again after every interruption. On a stream it would then skip or repeat
  // messages, so it stores its offset under its own name. None: the session decides.
  std::optional<queue::StreamReading> reading_of(const ConsumeRequest& request) const {
    const auto source = services_.view.queue(uri_.vhost, request.queue);
    ConsumerArguments arguments;
    amqp::AmqpError error;
    if (source == nullptr || !source->type().is_log ||
        !decode_consumer_arguments(runtime::as_bytes(request.arguments), uri_.vhost, request.queue,
                                   source->options.type, arguments, error,
                                   services_.shard.env().clock().wall_ms())) {
      return std::nullopt;
    }
    if (arguments.stream.offset_name.empty()) arguments.stream.offset_name = short_tag(owner_.name);
    return std::move(arguments.stream);
  }

  // The session survives a refusal, so earlier publishes still get their confirms.
  template <typename Publish>
  std::optional<MessageFault> attempt(const Publish& action) {
    if (!usable_) return std::nullopt;
    client_->read_clock();
    const Refusal error = client_->session().attempt(action);
    if (!error) return std::nullopt;
    return MessageFault::of_publish(static_cast<std::uint16_t>(error->code),
                                    amqp::reply_text(*error));
  }

  bool password_is_right() const {
    return check_internal_login(services_.view, {*uri_.user, uri_.password}).allowed();
  }

  const SessionServices& services_;
  const AmqpUri uri_;
  Owner owner_;
  EndpointClient* client_ = nullptr;  // null: not opened, or finished
  bool usable_ = false;
  std::string tag_;
  Done on_opened_;
  Done on_closed_;
};

EndpointClient::~EndpointClient() {
  if (endpoint_ != nullptr) endpoint_->client_destroyed();
}

void EndpointClient::on_open() {
  if (endpoint_ != nullptr) endpoint_->opened();
}

void EndpointClient::on_finished(const Refusal& error) {
  events_ = nullptr;
  if (endpoint_ != nullptr) std::exchange(endpoint_, nullptr)->client_finished(error);
}

void EndpointClient::on_consumer_cancelled(std::string_view /*consumer_tag*/) {
  if (endpoint_ != nullptr) endpoint_->fail("the queue was deleted or is down");
}

}  // namespace

std::unique_ptr<Endpoint> make_local_endpoint(const BridgeServices& services, const AmqpUri& uri,
                                              Endpoint::Owner owner) {
  return std::make_unique<LocalEndpoint>(services.sessions, uri, std::move(owner));
}

}  // namespace ringtail::broker
