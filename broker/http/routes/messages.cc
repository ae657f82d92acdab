// Publishing and getting messages: for people and tests. Each request is an AMQP client for a
// moment.
#include <algorithm>
#include <string>
#include <utility>

#include "broker/codec/amqp091/utf8.h"
#include "broker/http/binding_rows.h"
#include "broker/http/body.h"
#include "broker/http/limits.h"
#include "broker/http/message_properties.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/base64.h"
#include "broker/shard/inner_client.h"

namespace ringtail::broker::http {

namespace {

// What the client was refused, as RabbitMQ's management says it: of a publish everything is a bad
// request.
Response refused(const amqp::AmqpError& refusal, bool publishing) {
  const auto is = [&](amqp::ReplyCode code) { return refusal.code == code; };
  if (is(amqp::ReplyCode::kConnectionForced) || is(amqp::ReplyCode::kInternalError)) {
    return failure(503, "service_unavailable", refusal.text);
  }
  if (!publishing && is(amqp::ReplyCode::kNotFound)) return failure(404, "not_found", refusal.text);
  if (!publishing && is(amqp::ReplyCode::kAccessRefused)) return not_authorised(refusal.text);
  return bad_request(std::to_string(static_cast<int>(refusal.code)) + " " + refusal.text);
}

template <typename Client>
Response run(Call& call, const Client& client) {
  if (call.is_local_operator()) return not_authorised("Messages are a user's: log in as one");
  const InnerClient::Who who{call.user().name, call.part(0), call.request().peer};
  const runtime::Status status = call.gateway().on_shard_later(
      runtime::ShardId{0}, [client, who](BrokerShard& shard, std::function<void()> done) {
        InnerClient::start(client, shard, who, std::move(done));
      });
  if (!status.ok()) return failure(503, "service_unavailable", status.text());
  if (client->refusal()) return refused(*client->refusal(), client->kPublishes);
  return client->response();
}

// --- publish ---

class Publishing final : public InnerClient {
 public:
  static constexpr bool kPublishes = true;

  Publishing(std::string exchange, std::string key, std::string properties, std::string payload)
      : exchange_(std::move(exchange)),
        key_(std::move(key)),
        properties_(std::move(properties)),
        payload_(std::move(payload)) {}

  Response response() const {
    if (rejected_) {
      return bad_request("rejected Unable to publish message. Check queue limits.");
    }
    return json_response({{"routed", !returned_}});
  }

 private:
  void begin() override {
    send(amqp::ConfirmSelect{});
    amqp::BasicPublish publish;
    publish.exchange = exchange_;
    publish.routing_key = key_;
    publish.mandatory = true;
    send(publish);
    send_content(properties_, payload_);
  }
  // A message that comes back is confirmed afterwards.
  void received(const Received& method) override {
    if (method.is<amqp::BasicReturn>()) returned_ = true;
    if (method.is<amqp::BasicNack>()) rejected_ = true;
    if (rejected_ || method.is<amqp::BasicAck>()) finish();
  }

  const std::string exchange_;
  const std::string key_;
  const std::string properties_;
  const std::string payload_;
  bool returned_ = false;
  bool rejected_ = false;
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
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) { blocked = shard.alarm(); });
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
  return run(call, std::make_shared<Publishing>(exchange, key, *properties, std::move(payload)));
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

class Getting final : public InnerClient {
 public:
  static constexpr bool kPublishes = false;

  explicit Getting(Wish wish) : wish_(std::move(wish)) {}

  Response response() const { return json_response(messages_); }

 private:
  void begin() override { ask(); }

  void ask() {
    if (std::cmp_greater_equal(messages_.size(), wish_.count) || bytes_ > kGotBytesMax) {
      return settle();
    }
    send(amqp::BasicGet{.queue = wish_.queue});
  }

  void received(const Received& method) override {
    if (method.is<amqp::BasicGetEmpty>()) return settle();
    if (!method.is<amqp::BasicGetOk>()) return;
    take(method.as<amqp::BasicGetOk>(), method);
    ask();
  }

  void take(const amqp::BasicGetOk& got, const Received& method) {
    last_tag_ = got.delivery_tag;
    bytes_ += method.body.size();
    const std::string payload = method.body.substr(0, wish_.truncate);
    const bool text = !wish_.base64 && amqp::valid_utf8(payload);
    messages_.push_back({{"payload_bytes", method.body.size()},
                         {"redelivered", got.redelivered},
                         {"exchange", got.exchange},
                         {"routing_key", got.routing_key},
                         {"message_count", got.message_count},
                         {"properties", json_of_properties(runtime::as_bytes(method.properties))},
                         {"payload", text ? payload : base64_encode(payload)},
                         {"payload_encoding", text ? "string" : "base64"}});
  }

  void settle() {
    if (last_tag_ != 0 && (wish_.requeue || wish_.reject)) {
      send(amqp::BasicNack{.delivery_tag = last_tag_, .multiple = true, .requeue = wish_.requeue});
    } else if (last_tag_ != 0) {
      send(amqp::BasicAck{.delivery_tag = last_tag_, .multiple = true});
    }
    finish();
  }

  const Wish wish_;
  Json messages_ = Json::array();
  std::size_t bytes_ = 0;
  std::uint64_t last_tag_ = 0;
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
  wish.queue = call.part(1);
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
  return run(call, std::make_shared<Getting>(std::move(wish)));
}

}  // namespace

void add_message_routes(Router& router) {
  router.add({"POST", "/api/exchanges/*/*/publish", Access::kVhost, publish});
  router.add({"POST", "/api/queues/*/*/get", Access::kVhost, get});
}

}  // namespace ringtail::broker::http
