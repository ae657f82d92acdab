#include "broker/session/tracer.h"

#include <utility>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/message/container.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kTraceExchange = "amq.rabbitmq.trace";
// Of the copies of one shard that their queues have not settled: some tenths of a second.
constexpr std::uint64_t kTraceBytesMax = 64 * 1024 * 1024;
// A content header cannot be split (AMQP 0-9-1, 4.2.6): this fits the frames that clients ask for.
constexpr std::size_t kTraceHeadersMax = 120 * 1024;
constexpr std::uint64_t kTraceWarningMs = 60'000;

amqp::FieldTable traced_properties(const amqp::BasicProperties& from) {
  amqp::FieldTable table;
  const auto add = [&table](const char* name, const auto& value) {
    if (value) table.set(name, *value);
  };
  add("content_type", from.content_type);
  add("content_encoding", from.content_encoding);
  add("headers", from.headers);
  add("delivery_mode", std::optional<std::int32_t>(from.delivery_mode));
  add("priority", std::optional<std::int32_t>(from.priority));
  add("correlation_id", from.correlation_id);
  add("reply_to", from.reply_to);
  add("expiration", from.expiration);
  add("message_id", from.message_id);
  add("timestamp", std::optional<std::int64_t>(from.timestamp));
  add("type", from.type);
  add("user_id", from.user_id);
  add("app_id", from.app_id);
  add("cluster_id", from.cluster_id);
  return table;
}

// Its own, and those of the header CC.
amqp::FieldArray traced_keys(const queue::Message& message,
                             const amqp::BasicProperties& properties) {
  amqp::FieldArray keys;
  keys.add(message.routing_key());
  const amqp::FieldValue* further = properties.headers ? properties.headers->find("CC") : nullptr;
  if (further == nullptr || further->as_array() == nullptr) return keys;
  for (const amqp::FieldValue& key : further->as_array()->items()) {
    if (key.as_text()) keys.add(key);
  }
  return keys;
}

// What a client has sent may be as long or as deep as the protocol allows: too much to wrap.
std::string properties_of_copy(amqp::FieldTable headers) {
  const std::string encoded = headers.encode();
  if (encoded.size() > kTraceHeadersMax || !amqp::validate_table(runtime::as_bytes(encoded))) {
    for (const char* name : {"properties", "routing_keys", "routed_queues"}) headers.erase(name);
    headers.set("truncated", true);
  }
  amqp::BasicProperties properties;
  properties.headers = std::move(headers);
  return properties.encode();
}

// Also one that has become a dead letter, and so comes from another exchange.
bool is_trace_copy(const queue::Message& message) {
  if (message.exchange() == kTraceExchange) return true;
  amqp::PropertyTraits traits;
  if (message.format() != queue::Format::kAmqp091 ||
      !amqp::decode_traits(message.properties(), traits) || !traits.has_headers)
    return false;
  const auto first = amqp::find_in_table(traits.headers, "x-first-death-exchange");
  return first && first->as_text() == kTraceExchange;
}

}  // namespace

Tracer::Tracer(const TopologyServices& services, const Alarms& alarms)
    : services_(services), alarms_(alarms), publisher_(services.shard) {
  services.metadata.store().add_observer(*this);
}

bool Tracer::traces(const std::string& vhost) {
  if (std::exchange(vhosts_changed_, false)) {
    may_trace_ = false;
    services_.view.for_each_vhost([this](const auto& record) { may_trace_ |= record->tracing; });
  }
  const auto record = services_.view.vhost(vhost);
  return record != nullptr && record->tracing;
}

void Tracer::published(const Place& place, const queue::Message& message,
                       std::span<const std::string_view> queues) {
  amqp::FieldTable headers;
  headers.set("routed_queues",
              amqp::FieldArray(std::vector<amqp::FieldValue>(queues.begin(), queues.end())));
  copy(place, message, fmt::format("publish.{}", message.exchange()), std::move(headers));
}

void Tracer::delivered(const Place& place, const queue::Message& message, std::string_view queue,
                       bool redelivered) {
  if (is_trace_copy(message)) return;  // or there would be no end
  amqp::FieldTable headers;
  headers.set("redelivered", std::int32_t{redelivered ? 1 : 0});
  copy(place, message, fmt::format("deliver.{}", queue), std::move(headers));
}

void Tracer::copy(const Place& place, const queue::Message& message, std::string_view key,
                  amqp::FieldTable headers) {
  const Exchange* exchange = services_.routes.find(place.vhost, kTraceExchange);
  if (exchange == nullptr || !has_room()) return;
  if (message.format() != queue::Format::kAmqp091)
    return copy(place, *to_basic(message), key, std::move(headers));
  const auto own =
      amqp::BasicProperties::decode(message.properties()).value_or(amqp::BasicProperties());
  headers.set("exchange_name", message.exchange())
      .set("routing_keys", traced_keys(message, own))
      .set("properties", traced_properties(own))
      .set("node", services_.config.node_name)
      .set("vhost", place.vhost)
      .set("connection", place.connection)
      .set("channel", std::int32_t{place.channel})
      .set("user", place.user);
  const std::string properties = properties_of_copy(std::move(headers));
  key = amqp::utf8_prefix(key, runtime::kShortStringMax);
  std::vector<const cluster::metadata::QueueRecord*> targets;
  services_.routes.route(*exchange,
                         {.routing_key = key,
                          .properties = runtime::as_bytes(properties),
                          .chance = services_.chance.next()},
                         targets);
  // A forgotten trace queue must neither outgrow its hold nor block the publishers that it traces.
  std::erase_if(targets,
                [this](const auto* queue) { return alarms_.holds().find(*queue) != nullptr; });
  if (targets.empty()) return;
  const std::string route = fmt::format("{}{}{}{}", static_cast<char>(kTraceExchange.size()),
                                        kTraceExchange, static_cast<char>(key.size()), key);
  const queue::MessageRef made(queue::Message::create_around(message, runtime::as_bytes(route),
                                                             runtime::as_bytes(properties), {}));
  for (const auto* target : targets) publisher_.publish(*target, made);
  under_way_bytes_ += made->footprint();
  await_settling();
}

// Under an alarm, consumers have to free memory and disk: copies of their messages would undo that.
bool Tracer::has_room() {
  if (!alarms_.any() && under_way_bytes_ < kTraceBytesMax) return true;
  ++left_out_;
  const std::uint64_t now_ms = services_.shard.env().clock().monotonic_ms();
  if (now_ms < next_warning_ms_) return false;
  next_warning_ms_ = now_ms + kTraceWarningMs;
  runtime::log(
      runtime::LogLevel::kWarning, "trace", "messages are not traced ({} so far): {}", left_out_,
      alarms_.any() ? alarms_.reason() : "the queues of amq.rabbitmq.trace do not keep up");
  return false;
}

void Tracer::await_settling() {
  if (awaiting_ || under_way_bytes_ == 0) return;
  awaiting_ = true;
  publisher_.when_settled([this, bytes = under_way_bytes_] {
    under_way_bytes_ -= bytes;
    awaiting_ = false;
    await_settling();
  });
}

}  // namespace ringtail::broker
