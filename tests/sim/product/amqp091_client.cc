#include "tests/sim/product/amqp091_client.h"

#include <utility>

#include "tests/sim/broker_cluster.h"

namespace ringtail::sim::product {

Amqp091Client::Amqp091Client(const Endpoint& endpoint)
    : endpoint_(endpoint), client_(endpoint.host) {
  client_.connect("/", BrokerCluster::address_of(endpoint.node));
  endpoint_.fibers.wait(
      [this] {
        client_.poll();
        return client_.opened() || client_.closed();
      },
      kReplyTimeout);
  if (!client_.opened()) throw ClientError();
  call<amqp::ChannelOpenOk>(amqp::ChannelOpen{});
}

std::string Amqp091Client::method_name(std::uint32_t key) {
  return "method " + std::to_string(key >> 16) + "." + std::to_string(key & 0xffff);
}

std::optional<ServerFrame> Amqp091Client::read(bool (*wanted)(const ServerFrame&), Ms limit) {
  std::deque<ServerFrame>& inbox = client_.inbox;
  const auto ends_wait = [wanted](const ServerFrame& frame) {
    return wanted(frame) || frame.is<amqp::ChannelClose>();
  };
  const auto is_closed = [this] { return client_.closed() || client_.close_code() != 0; };
  const bool happened = endpoint_.fibers.wait(
      [&] {
        client_.poll();
        return is_closed() || std::ranges::any_of(inbox, ends_wait);
      },
      limit);
  if (!happened) return std::nullopt;
  const auto found = std::ranges::find_if(inbox, ends_wait);
  if (found == inbox.end()) throw ClientError();
  if (found->is<amqp::ChannelClose>())
    throw ClientError{found->as<amqp::ChannelClose>().reply_code};
  ServerFrame frame = std::move(*found);
  inbox.erase(found);
  return frame;
}

void Amqp091Client::send_message(const std::string& exchange, const std::string& key,
                                 const std::string& body, amqp::BasicProperties properties) {
  if (persistent) properties.delivery_mode = 2;
  client_.publish(kChannel, exchange, key, body, false, properties.encode());
}

bool Amqp091Client::publish(const std::string& exchange, const std::string& key,
                            const std::string& body, const amqp::BasicProperties& properties) {
  if (!std::exchange(confirms_, true)) call<amqp::ConfirmSelectOk>(amqp::ConfirmSelect{});
  send_message(exchange, key, body, properties);
  return await<amqp::BasicAck, amqp::BasicNack>().is<amqp::BasicAck>();
}

bool Amqp091Client::publish(const std::string& key, const std::string& body) {
  return publish("amq.topic", key, body, {});
}

void Amqp091Client::subscribe(const std::string& queue, std::uint16_t prefetch) {
  subscribe(queue, prefetch, {});
}

void Amqp091Client::subscribe(const std::string& queue, std::uint16_t prefetch,
                              const amqp::FieldTable& arguments, bool exclusive) {
  const std::string encoded = arguments.encode();
  call<amqp::BasicQosOk>(amqp::BasicQos{.prefetch_count = prefetch});
  call<amqp::BasicConsumeOk>(amqp::BasicConsume{.queue = queue,
                                                .consumer_tag = "c",
                                                .exclusive = exclusive,
                                                .arguments = runtime::as_bytes(encoded)});
}

std::optional<std::string> Amqp091Client::receive(Ms limit) {
  std::optional<ServerFrame> frame = read(is_any_of<amqp::BasicDeliver, amqp::BasicCancel>, limit);
  if (!frame) return std::nullopt;
  cancelled_ = frame->is<amqp::BasicCancel>();
  if (cancelled_) throw ClientError();
  delivery_tag_ = frame->as<amqp::BasicDeliver>().delivery_tag;
  redelivered = frame->as<amqp::BasicDeliver>().redelivered;
  const auto headers = amqp::PropertiesView(runtime::as_bytes(frame->properties)).headers();
  const auto offset = headers ? amqp::find_in_table(*headers, "x-stream-offset") : std::nullopt;
  stream_offset_ = offset ? offset->as_int() : std::nullopt;
  const auto count = headers ? amqp::find_in_table(*headers, "x-delivery-count") : std::nullopt;
  delivery_count_ = count ? static_cast<std::uint64_t>(count->as_int().value_or(0)) : 0;
  return std::move(frame->body);
}

std::optional<std::string> Amqp091Client::get(const std::string& queue) {
  send(amqp::BasicGet{.queue = queue});
  ServerFrame frame = await<amqp::BasicGetOk, amqp::BasicGetEmpty>();
  if (frame.is<amqp::BasicGetEmpty>()) return std::nullopt;
  delivery_tag_ = frame.as<amqp::BasicGetOk>().delivery_tag;
  redelivered = frame.as<amqp::BasicGetOk>().redelivered;
  return std::move(frame.body);
}

Settler Amqp091Client::settler() {
  return [this, tag = delivery_tag_](Settlement settlement) {
    if (settlement == Settlement::kAcknowledge) return send(amqp::BasicAck{tag});
    send(amqp::BasicReject{tag, settlement == Settlement::kRequeue});
  };
}

}  // namespace ringtail::sim::product
