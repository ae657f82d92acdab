// Publishing and getting messages: for people and tests. Each request has a session of its own, so
// it is routed, limited, confirmed and refused like any client's.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "broker/http/body.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/transport/limits.h"
#include "broker/http/views/binding_rows.h"
#include "broker/http/views/message_properties.h"
#include "broker/message/container.h"
#include "broker/message/delivery_count.h"
#include "broker/runtime/text/base64.h"
#include "broker/session/local_client.h"
#include "broker/shard/broker_shard.h"
#include "broker/topology/channel_names.h"

namespace ringtail::broker::http {

namespace {

// What is not confirmed by then may be later.
constexpr std::uint64_t kSessionTimeoutMs = 8000;

// What the client was refused, as RabbitMQ's management says it: of a publish everything is a bad
// request.
Response refused(const amqp::AmqpError& refusal, bool publishing) {
  const auto is = [&](amqp::ReplyCode code) { return refusal.code == code; };
  const std::string text = amqp::reply_text(refusal);
  if (is(amqp::ReplyCode::kConnectionForced) || is(amqp::ReplyCode::kInternalError)) {
    return failure(503, "service_unavailable", text);
  }
  if (!publishing && is(amqp::ReplyCode::kNotFound)) return failure(404, "not_found", text);
  if (!publishing && is(amqp::ReplyCode::kAccessRefused)) return not_authorised(text);
  return bad_request(std::to_string(static_cast<int>(refusal.code)) + " " + text);
}

using Respond = std::function<void(Response)>;

// Makes a `Client` for `request` on a shard, and waits for its response.
template <typename Client, typename Request>
Response run(Call& call, Request request) {
  if (call.is_local_operator())
    return not_authorised("Publishing and getting messages require a login");
  LocalClient::Login login{call.user().name, call.part(0), call.request().peer};
  if (call.external() != nullptr) login.principal = call.external()->permissions.principal();
  std::optional<AuthWaiter> waiter;
  if (call.authorised_externally() && !call.external()->permissions.has_token() &&
      !waiter.emplace().admitted()) {
    return failure(503, "service_unavailable",
                   "too many requests wait for the authorisation back end");
  }
  // After a timeout the shard may still use both.
  const auto wanted = std::make_shared<Request>(std::move(request));
  const auto response = std::make_shared<Response>();
  const runtime::Status status = call.gateway().on_shard_later(
      runtime::ShardId{0}, [=](BrokerShard& shard, const std::function<void()>& done) {
        const Respond respond = [response, done](Response made) {
          *response = std::move(made);
          done();
        };
        if (!shard.connections().accepts_clients()) {
          return respond(
              refused(amqp::connection_forced("the node takes no clients at present"), false));
        }
        shard.connections()
            .add(std::make_unique<Client>(shard.services(), login, std::move(*wanted), respond))
            .start(kSessionTimeoutMs);
      });
  if (!status.ok()) return failure(503, "service_unavailable", status.text());
  return std::move(*response);
}

// --- publish ---

struct Publication {
  std::string exchange;
  std::string key;
  std::string properties;
  std::string payload;
};

class Publishing final : public LocalClient {
 public:
  Publishing(const SessionServices& services, const Login& login, Publication message,
             Respond respond)
      : LocalClient(services, login), message_(std::move(message)), respond_(std::move(respond)) {}

 private:
  void on_open() override {
    session().enable_confirms();
    publish(message_.exchange, message_.key, message_.properties, message_.payload, true);
    if (!hold.active()) return;
    held_reason_ = hold.reason();
    session().publisher().abandon_kept();
    finish();
  }
  void on_permission_known() override { on_open(); }
  void on_unroutable(const queue::Message&) override { returned_ = true; }
  void on_confirm(PublishId, bool, bool accepted) override {
    accepted_ = accepted;
    finish();
  }
  void on_finished(const Refusal& error) override {
    if (error) return respond_(refused(*error, true));
    if (!held_reason_.empty()) return respond_(failure(503, "service_unavailable", held_reason_));
    respond_(accepted_ ? json_response({{"routed", !returned_}})
                       : bad_request("rejected Unable to publish message. Check queue limits."));
  }

  const Publication message_;
  const Respond respond_;
  std::string held_reason_;  // empty: none of its queues is held
  bool returned_ = false;
  bool accepted_ = false;
};

Response publish(Call& call) {
  Body body(call.request());
  body.require({"routing_key", "properties", "payload", "payload_encoding"});
  const Json* const given_payload = body.find("payload");
  if (given_payload != nullptr && !given_payload->is_string()) body.fail("payload_not_string");
  std::string payload = body.text("payload", "");
  const std::string key = body.text("routing_key", "");
  const std::string encoding = body.text("payload_encoding", "");
  if (!body.ok()) return body.fault();
  const std::string exchange = exchange_name(call.part(1));
  bool blocked = false;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) { blocked = shard.alarms().any(); });
  if (blocked) return failure(503, "service_unavailable", "publishers are blocked by an alarm");
  if (encoding == "base64") {
    auto decoded = base64_decode(payload);
    if (!decoded) return bad_request(Json::array({"not_base64", payload}));
    payload = std::move(*decoded);
  } else if (encoding != "string") {
    return bad_request(Json::array({"unsupported_encoding", encoding}));
  }
  if (key.size() > runtime::kShortStringMax) return bad_request("the routing key is too long");
  const Json* const given = body.find("properties");
  Json fault;
  const auto properties = properties_of_json(given == nullptr ? Json::object() : *given, fault);
  if (!properties) return bad_request(fault);
  // An AMQP consumer receives them in one frame.
  const std::size_t header_size = amqp::ContentHeader::kFixedSize + properties->size();
  if (const std::uint32_t limit = call.config().frame_max; limit != 0 && header_size > limit) {
    return bad_request(fmt::format("the properties need a frame of {} bytes: frame_max is {}",
                                   header_size, limit));
  }
  return run<Publishing>(call, Publication{exchange, key, *properties, std::move(payload)});
}

// --- get ---

struct Wish {
  std::string queue;
  std::int64_t count = 1;
  bool requeue = false;
  bool reject = false;
  bool base64 = false;
  std::size_t truncate = std::string::npos;
};

class Getting final : public LocalClient {
 public:
  Getting(const SessionServices& services, const Login& login, Wish wish, Respond respond)
      : LocalClient(services, login), wish_(std::move(wish)), respond_(std::move(respond)) {}

 private:
  void on_open() override { ask(); }
  void on_permission_known() override { ask(); }

  void ask() {
    if (std::cmp_greater_equal(messages_.size(), wish_.count) || bytes_ > kGotBytesMax) {
      return settle();
    }
    session().get(wish_.queue, false, [this](const queue::GetResult& got, DeliveryId) {
      if (!got.message) return settle();
      take(got);
      ask();
    });
  }

  void take(const queue::GetResult& got) {
    const queue::MessageRef converted = as_basic(got.message);
    const queue::Message& message = *converted;
    bytes_ += message.body_size();
    const std::string properties =
        got.delivery_count == 0 ? std::string(runtime::as_text(message.properties()))
                                : with_delivery_count(message.properties(), got.delivery_count);
    messages_.push_back({{"payload_bytes", message.body_size()},
                         {"redelivered", got.redelivered},
                         {"exchange", message.exchange()},
                         {"routing_key", message.routing_key()},
                         {"message_count", got.messages_ready},
                         {"properties", json_of_properties(runtime::as_bytes(properties))}});
    put_payload(messages_.back(), message.copy_body().substr(0, wish_.truncate), wish_.base64);
  }

  void settle() {
    const Settlement taken = wish_.reject ? Settlement::kReject : Settlement::kAccept;
    const Settlement requeued = wish_.reject ? Settlement::kRequeue : Settlement::kReturn;
    session().settle(0, true, wish_.requeue ? requeued : taken);
    finish();
  }

  void on_finished(const Refusal& error) override {
    respond_(error ? refused(*error, false) : json_response(messages_));
  }

  const Wish wish_;
  const Respond respond_;
  Json messages_ = Json::array();
  std::size_t bytes_ = 0;
};

// Clients of old say `requeue` in the place of `ackmode`.
bool read_ackmode(Body& body, Wish& wish) {
  if (!body.has("ackmode") && body.has("requeue")) {
    wish.requeue = body.boolean("requeue", true);
    return true;
  }
  const std::string mode = body.text("ackmode", "");
  wish.requeue = mode.ends_with("_requeue_true");
  wish.reject = mode.starts_with("reject_");
  return mode == "ack_requeue_true" || mode == "ack_requeue_false" ||
         mode == "reject_requeue_true" || mode == "reject_requeue_false";
}

Response get(Call& call) {
  Body body(call.request());
  if (!body.has("requeue")) body.require({"ackmode"});
  body.require({"count", "encoding"});
  Wish wish;
  wish.queue = clean_name(call.part(1));
  wish.count = body.integer("count", 1);
  const std::string encoding = body.text("encoding", "");
  wish.base64 = encoding == "base64";
  const std::int64_t truncate = body.integer("truncate", -1);
  if (truncate >= 0) wish.truncate = static_cast<std::size_t>(truncate);
  const bool known_mode = read_ackmode(body, wish);
  if (!body.ok()) return body.fault();
  if (!known_mode) return bad_request("unsupported ackmode");
  if (encoding != "auto" && encoding != "base64") {
    return bad_request("Unsupported encoding. Please use auto or base64.");
  }
  return run<Getting>(call, std::move(wish));
}

}  // namespace

void add_message_routes(Router& router) {
  router.add({"POST", "/api/exchanges/{vhost}/{exchange}/publish", Access::kVhost, publish,
              rabbit_route("[Publishes](#publishing-and-getting-messages) a message")});
  router.add({"POST", "/api/queues/{vhost}/{queue}/get", Access::kVhost, get,
              rabbit_route("[Gets](#publishing-and-getting-messages) messages")});
}

}  // namespace ringtail::broker::http
