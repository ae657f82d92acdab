// An endpoint at another broker, over AMQP 0-9-1.
#include <fmt/format.h>

#include <deque>
#include <utility>
#include <vector>

#include "broker/amqp_client/client.h"
#include "broker/bridge/dial.h"
#include "broker/bridge/endpoint.h"
#include "broker/bridge/relayed_message.h"
#include "broker/message/container.h"
#include "broker/message/fitted_properties.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kUnwrittenBytesMax = 1024 * 1024;
// Of acknowledgements and replies, which a broker that keeps sending but does not read piles up.
constexpr std::size_t kUnreadRepliesBytesMax = 8 * 1024 * 1024;

class RemoteEndpoint final : public Endpoint, private amqp::ClientUser, private runtime::TurnTask {
 public:
  RemoteEndpoint(const BridgeServices& services, const AmqpUri& uri, Owner owner)
      : shard_(services.sessions.shard),
        body_size_max_(services.sessions.config.max_message_size),
        owner_(std::move(owner)),
        client_(shard_.env(),
                {.connect = [&env = shard_.env(), &tls = services.tls_handshakes,
                             uri](Dialed done) { dial(env, tls, uri, std::move(done)); },
                 .name = uri.shown,
                 .product = "Ringtail",
                 .connection_name = owner_.name,
                 .user = uri.user.value_or("guest"),
                 .password = uri.password.value_or("guest"),
                 .vhost = uri.vhost,
                 .mechanisms = uri.mechanisms,
                 .heartbeat_s = uri.heartbeat_s,
                 .frame_max = uri.frame_max}) {}

  void open(Done done) override { client_.open(*this, std::move(done)); }

  // The reply to channel.close shows that the broker has read all acknowledgements. But RabbitMQ
  // holds some back while a quorum queue is busy, and drops those when the channel closes.
  // Cancelling the consumer makes it pass them on.
  void close(Done done) override {
    const bool healthy = usable() && !reopening_;
    owner_.failed = nullptr;
    on_closed_ = std::move(done);
    if (!healthy) return close_connection();
    client_.pause_reading(false);
    if (consuming_) {
      client_.call<amqp::BasicCancelOk>(amqp::BasicCancel{.consumer_tag = tag_},
                                        [this](Arguments) { close_channel(); });
    } else {
      close_channel();
    }
    client_.flush();
  }

  std::string cluster_name() const override { return client_.cluster_name(); }

  void find_queue(const std::string& name,
                  std::function<void(const std::optional<QueueStatus>&)> done) override {
    on_not_found_ = [done] { done(std::nullopt); };
    call_queue_declare({.queue = name, .passive = true, .arguments = {}}, done);
  }
  void find_exchange(const std::string& name, std::function<void(bool)> done) override {
    on_not_found_ = [done] { done(false); };
    call<amqp::ExchangeDeclareOk>(
        amqp::ExchangeDeclare{.exchange = name, .type = "direct", .passive = true, .arguments = {}},
        [done] { done(true); });
  }
  void declare_queue(const QueueDeclaration& queue, QueueDone done) override {
    call_queue_declare({.queue = queue.name,
                        .durable = queue.durable,
                        .exclusive = queue.exclusive,
                        .auto_delete = queue.auto_delete,
                        .arguments = runtime::as_bytes(queue.arguments)},
                       std::move(done));
  }
  void declare_exchange(cluster::metadata::ExchangeRecord exchange, Done done) override {
    call<amqp::ExchangeDeclareOk>(
        amqp::ExchangeDeclare{.exchange = exchange.name,
                              .type = exchange.type,
                              .durable = exchange.durable,
                              .auto_delete = exchange.auto_delete,
                              .internal = exchange.internal,
                              .arguments = runtime::as_bytes(exchange.arguments)},
        std::move(done));
  }
  void delete_queue(const std::string& name, Done done) override {
    call<amqp::QueueDeleteOk>(amqp::QueueDelete{.queue = name}, std::move(done));
  }
  void delete_exchange(const std::string& name, Done done) override {
    call<amqp::ExchangeDeleteOk>(amqp::ExchangeDelete{.exchange = name}, std::move(done));
  }
  void set_binding(cluster::metadata::BindingRecord binding, bool bound, Done done) override {
    if (binding.kind == cluster::metadata::DestinationKind::kQueue) {
      bound ? call<amqp::QueueBindOk>(queue_binding<amqp::QueueBind>(binding), std::move(done))
            : call<amqp::QueueUnbindOk>(queue_binding<amqp::QueueUnbind>(binding), std::move(done));
    } else if (bound) {
      call<amqp::ExchangeBindOk>(exchange_binding<amqp::ExchangeBind>(binding), std::move(done));
    } else {
      call<amqp::ExchangeUnbindOk>(exchange_binding<amqp::ExchangeUnbind>(binding),
                                   std::move(done));
    }
  }

  void consume(const ConsumeRequest& request, Done done) override {
    tag_ = request.tag.empty() ? generate_name(shard_.env().rng(), "ringtail-") : request.tag;
    consuming_ = true;
    if (std::exchange(prefetch_, request.prefetch) != request.prefetch) {
      call<amqp::BasicQosOk>(amqp::BasicQos{.prefetch_count = request.prefetch}, [] {});
    }
    call<amqp::BasicConsumeOk>(
        amqp::BasicConsume{.queue = request.queue,
                           .consumer_tag = tag_,
                           .no_ack = request.no_ack,
                           .arguments = runtime::as_bytes(request.arguments)},
        std::move(done));
  }
  void cancel(Done done) override {
    consuming_ = false;
    call<amqp::BasicCancelOk>(amqp::BasicCancel{.consumer_tag = tag_}, std::move(done));
  }
  void ack(DeliveryId id, bool multiple) override {
    if (!usable()) return;
    amqp::write_method(client_.out(), amqp::kChannel,
                       amqp::BasicAck{.delivery_tag = id, .multiple = multiple});
    shard_.write_output_at_turn_end(*this);
  }
  void hold_deliveries(bool hold) override {
    if (usable()) client_.pause_reading(hold);
  }

  void enable_confirms(Done done) override {
    confirms_ = true;
    call<amqp::ConfirmSelectOk>(amqp::ConfirmSelect{}, std::move(done));
  }
  std::optional<MessageFault> publish(const queue::MessageRef& stored, bool mandatory) override {
    if (!usable()) return std::nullopt;
    const queue::MessageRef message = as_basic(stored);
    amqp::Content content{.properties = message->properties(), .body = {}};
    std::string fitted;
    if (!properties_fit(content.properties, client_.frame_max())) {
      if (stored->format() == queue::Format::kAmqp091) {
        return MessageFault{
            .text = fmt::format("its properties have {} bytes; the destination's frame_max is {}",
                                content.properties.size(), client_.frame_max())};
      }
      fitted = without_large_headers(content.properties);
      content.properties = runtime::as_bytes(fitted);
    }
    amqp::write_method(client_.out(), amqp::kChannel,
                       amqp::BasicPublish{.exchange = message->exchange(),
                                          .routing_key = message->routing_key(),
                                          .mandatory = mandatory,
                                          .route = {}});
    if (message->body_is_inline()) {
      content.body = message->inline_body();
    } else {
      content.chain = &message->large_body();
    }
    amqp::write_content(client_.out(), amqp::kChannel, content, client_.frame_max());
    unwritten_bytes_ += message->footprint();
    shard_.write_output_at_turn_end(*this);
    return std::nullopt;
  }
  std::optional<MessageFault> forward(const queue::MessageRef& /*message*/,
                                      const std::string& /*queue*/) override {
    RT_CHECK(false, "AMQP cannot publish to a queue with another route");
    return std::nullopt;
  }
  std::optional<MessageFault> distribute(const queue::MessageRef& /*message*/,
                                         const QueueFilter& /*admits*/) override {
    RT_CHECK(false, "AMQP cannot leave queues out of a publish");
    return std::nullopt;
  }
  void round_trip(const Done& done) override {
    call<amqp::BasicQosOk>(amqp::BasicQos{.prefetch_count = prefetch_}, done);
  }
  bool is_congested() const override {
    return !usable() || reopening_ || blocked_ || unwritten_bytes_ >= kUnwrittenBytesMax;
  }
  bool is_blocked() const override { return blocked_; }

 private:
  using Arguments = std::span<const std::uint8_t>;

  // A basic.deliver or basic.return whose content is arriving.
  struct Incoming {
    bool expected = false;
    DeliveryId id = 0;  // 0: it is a return
    bool redelivered = false;
    std::string exchange;
    std::string routing_key;
    queue::MessageRef message;           // null until the header has arrived
    std::uint64_t bytes_to_discard = 0;  // of the body of an unreadable delivery
  };
  struct Request {
    std::function<void()> send_again;
    amqp::Client::Answer answered;
  };

  template <typename Method>
  static Method queue_binding(const cluster::metadata::BindingRecord& binding) {
    return {.queue = binding.destination,
            .exchange = binding.source,
            .routing_key = binding.routing_key,
            .arguments = runtime::as_bytes(binding.arguments)};
  }
  template <typename Method>
  static Method exchange_binding(const cluster::metadata::BindingRecord& binding) {
    return {.destination = binding.destination,
            .source = binding.source,
            .routing_key = binding.routing_key,
            .arguments = runtime::as_bytes(binding.arguments)};
  }

  bool usable() const { return owner_.failed != nullptr && client_.is_open(); }

  template <typename Reply, typename Method>
  void call_with_reply(const Method& method, amqp::Client::Answer answered) {
    if (!usable()) return;
    std::vector<std::uint8_t> encoded(method.encoded_size());
    method.encode(encoded.data());
    const auto send_again = [this, encoded] {
      Method copy;
      copy.decode(encoded) ? send<Reply>(copy) : fail("a request cannot be repeated");
    };
    unanswered_.push_back({send_again, std::move(answered)});
    if (!reopening_) send<Reply>(method);
  }
  template <typename Reply, typename Method>
  void send(const Method& method) {
    client_.call<Reply>(method, [this](Arguments arguments) {
      const amqp::Client::Answer answered = std::move(unanswered_.front().answered);
      unanswered_.pop_front();
      on_not_found_ = nullptr;
      if (usable()) answered(arguments);
    });
    shard_.write_output_at_turn_end(*this);
  }
  template <typename Reply, typename Method>
  void call(const Method& method, Done done) {
    call_with_reply<Reply>(method, [done = std::move(done)](Arguments) { done(); });
  }
  void call_queue_declare(const amqp::QueueDeclare& method, QueueDone done) {
    call_with_reply<amqp::QueueDeclareOk>(method, [this, done = std::move(done)](Arguments bytes) {
      amqp::QueueDeclareOk reply;
      if (!reply.decode(bytes)) return fail("the broker sent a malformed queue.declare-ok");
      done({std::string(reply.queue), reply.message_count, reply.consumer_count});
    });
  }

  // The broker has ignored all requests behind the publish that closed the channel.
  void reopen_for_publishing() {
    reopening_ = true;
    client_.reopen([this] {
      client_.call<amqp::ConfirmSelectOk>(amqp::ConfirmSelect{}, [this](Arguments) {
        reopening_ = false;
        for (const Request& request : unanswered_) request.send_again();
        owner_.events.on_writable();
      });
    });
  }
  void close_channel() {
    client_.call<amqp::ChannelCloseOk>(amqp::ChannelClose{.reply_code = 200, .reply_text = "OK"},
                                       [this](Arguments) { close_connection(); });
  }
  void close_connection() {
    if (on_closed_ != nullptr) client_.close(std::exchange(on_closed_, nullptr));
  }
  void fail(const std::string& reason) {
    if (owner_.failed != nullptr) std::exchange(owner_.failed, nullptr)(reason);
  }

  void turn_end() noexcept override {
    client_.flush();
    if (client_.idle()) on_writable();
  }

  // --- amqp::ClientUser ---
  void on_read_done() noexcept override {
    if (client_.out().size() <= unwritten_bytes_ + kUnreadRepliesBytesMax) return;
    fail(fmt::format("the broker keeps sending, but has not read the last {} bytes of replies",
                     kUnreadRepliesBytesMax));
  }
  void on_writable() noexcept override {
    if (std::exchange(unwritten_bytes_, 0) >= kUnwrittenBytesMax) owner_.events.on_writable();
  }
  void on_blocked(bool blocked, const std::string& /*reason*/) noexcept override {
    blocked_ = blocked;
    owner_.events.on_writable();
  }
  void on_lost(const std::string& reason) noexcept override {
    fail(reason);
    close_connection();
  }
  bool on_channel_closed(const std::string& reason) noexcept override {
    const amqp::ChannelError error = client_.channel_error();
    const bool publish_refused = error.method == amqp::kMethodKey<amqp::BasicPublish> &&
                                 (error.code == 403 || error.code == 404 || error.code == 406);
    if (usable() && on_not_found_ != nullptr && error.code == 404) {
      // A passive declaration of something that does not exist closes the channel.
      unanswered_.clear();
      client_.reopen(std::exchange(on_not_found_, nullptr));
    } else if (usable() && confirms_ && publish_refused && !reopening_) {
      reopen_for_publishing();
      owner_.events.on_publishes_failed(MessageFault::of_publish(error.code, reason));
    } else {
      fail(reason);
      close_connection();
    }
    return true;
  }
  bool on_frame(const amqp::Frame& frame) noexcept override {
    if (frame.type == amqp::FrameType::kHeartbeat) return true;
    const bool is_method = frame.type == amqp::FrameType::kMethod;
    if (!usable()) return !is_method;
    if (is_method == incoming_.expected) {
      fail("the broker sent content frames out of order");
      return true;
    }
    if (is_method) return frame.payload.size() >= 4 && handle_method(frame.payload);
    frame.type == amqp::FrameType::kHeader ? handle_header(frame.payload)
                                           : handle_body(frame.payload);
    if (incoming_.message && incoming_.message->body_complete()) complete_incoming();
    return true;
  }

  // False: the method is for the client.
  bool handle_method(Arguments payload) {
    const Arguments arguments = payload.subspan(4);
    switch (amqp::load_u32(payload.data())) {
      case amqp::kMethodKey<amqp::BasicDeliver>:
        return decode<amqp::BasicDeliver>(arguments, [this](const auto& method) {
          if (tag_.empty()) return fail("the broker sent a delivery, but there is no consumer");
          if (method.delivery_tag == 0) return fail("the broker sent delivery tag 0");
          expect_content(method, method.delivery_tag, method.redelivered);
        });
      case amqp::kMethodKey<amqp::BasicReturn>:
        return decode<amqp::BasicReturn>(arguments, [this](const auto& method) {
          if (!confirms_) return fail("the broker returned a message that was not mandatory");
          expect_content(method, 0, false);
        });
      case amqp::kMethodKey<amqp::BasicAck>:
        return decode<amqp::BasicAck>(arguments, [this](const auto& method) {
          handle_confirm(method.delivery_tag, method.multiple, true);
        });
      case amqp::kMethodKey<amqp::BasicNack>:
        return decode<amqp::BasicNack>(arguments, [this](const auto& method) {
          handle_confirm(method.delivery_tag, method.multiple, false);
        });
      case amqp::kMethodKey<amqp::BasicCancel>:
        fail(kRemoteConsumerCancelled);
        return true;
      default:
        return false;
    }
  }
  template <typename Method, typename Handle>
  bool decode(Arguments arguments, const Handle& handle) {
    Method method;
    method.decode(arguments) ? handle(method) : fail("the broker sent a malformed method");
    return true;
  }
  template <typename Method>
  void expect_content(const Method& method, DeliveryId id, bool redelivered) {
    incoming_.expected = true;
    incoming_.id = id;
    incoming_.redelivered = redelivered;
    incoming_.exchange = method.exchange;
    incoming_.routing_key = method.routing_key;
  }
  // Both endpoints report to one relay, which would take a source's confirm for the destination's.
  void handle_confirm(PublishId id, bool multiple, bool accepted) {
    if (!confirms_) return fail("the broker sent a confirm, but confirms are not enabled");
    owner_.events.on_confirm(id, multiple, accepted);
  }
  void handle_header(Arguments payload) {
    amqp::ContentHeader header;
    if (incoming_.message || incoming_.bytes_to_discard > 0 || !header.parse(payload)) {
      return fail("the broker sent a malformed content header");
    }
    if (header.body_size > body_size_max_) {
      return discard_incoming(header.body_size,
                              fmt::format("it has {} bytes, but this node's max_message_size is {}",
                                          header.body_size, body_size_max_));
    }
    incoming_.message = begin_relayed(incoming_.exchange, incoming_.routing_key, header.properties,
                                      header.body_size);
    if (!incoming_.message) discard_incoming(header.body_size, "its properties are malformed");
  }
  // The connection stays open, so that the deliveries ahead of this one can be acknowledged.
  void discard_incoming(std::uint64_t body_size, const std::string& why) {
    if (incoming_.id == 0) return fail("the broker returned an unreadable message: " + why);
    incoming_.bytes_to_discard = body_size;
    incoming_.expected = body_size > 0;
    owner_.events.on_unreadable(incoming_.id, {.text = why});
  }
  void handle_body(Arguments payload) {
    if (incoming_.bytes_to_discard > 0 && payload.size() <= incoming_.bytes_to_discard) {
      incoming_.bytes_to_discard -= payload.size();
      incoming_.expected = incoming_.bytes_to_discard > 0;
      return;
    }
    if (!incoming_.message || payload.size() > incoming_.message->body_missing()) {
      return fail("the broker sent a body that does not match its header");
    }
    if (!payload.empty()) incoming_.message->append_body(payload);
  }
  void complete_incoming() {
    incoming_.expected = false;
    const queue::MessageRef message = std::move(incoming_.message);
    if (incoming_.id == 0) return owner_.events.on_returned(*message);
    owner_.events.on_delivery(message, incoming_.id, incoming_.redelivered);
  }

  runtime::Shard& shard_;
  const std::uint64_t body_size_max_;
  Owner owner_;
  amqp::Client client_;
  Done on_not_found_;  // set while a passive declaration is pending
  Done on_closed_;
  Incoming incoming_;
  std::string tag_;  // empty: it has never consumed
  bool consuming_ = false;
  bool confirms_ = false;
  bool reopening_ = false;  // after a publish has closed the channel
  std::deque<Request> unanswered_;
  std::uint16_t prefetch_ = 0;
  std::size_t unwritten_bytes_ = 0;  // published since the output was last empty
  bool blocked_ = false;
};

}  // namespace

std::unique_ptr<Endpoint> make_remote_endpoint(const BridgeServices& services, const AmqpUri& uri,
                                               Endpoint::Owner owner) {
  return std::make_unique<RemoteEndpoint>(services, uri, std::move(owner));
}

}  // namespace ringtail::broker
