#include "broker/shovel/reply_proxies.h"

#include <cstddef>
#include <string_view>

#include "broker/bridge/relayed_message.h"
#include "broker/message/container.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/migration_names.h"
#include "broker/session/direct_reply.h"

namespace ringtail::broker {

namespace {

// A server has at least the difference of these two to answer.
constexpr std::int32_t kProxyExpiryMs = 3'600'000;
constexpr std::uint64_t kProxyRenewalMs = 60'000;
// Beyond this, proxies are declared again.
constexpr std::size_t kRememberedProxiesMax = 1000;

std::optional<amqp::BasicProperties> with_reply_to(const queue::Message& message) {
  const BasicView view(message);
  amqp::PropertyTraits traits;
  if (!amqp::decode_traits(view.properties(), traits) || !traits.has_reply_to) return std::nullopt;
  return amqp::BasicProperties::decode(view.properties());
}

}  // namespace

bool ReplyProxies::is_private_address(const std::string& reply_to) const {
  if (const auto place = place_of_reply_name(reply_to)) {
    return services_.queues.peers.knows(place->node);
  }
  const auto queue = services_.view.queue(vhost_, reply_to);
  return queue != nullptr && (queue->exclusive() || queue->auto_delete);
}

queue::MessageRef ReplyProxies::redirected(const queue::MessageRef& request) const {
  auto properties = with_reply_to(*request);
  if (!properties || !is_private_address(*properties->reply_to)) return request;
  properties->reply_to->insert(0, runtime::kReplyProxyPrefix);
  if (properties->reply_to->size() > runtime::kShortStringMax) return request;
  return rewritten(*request, request->exchange(), request->routing_key(),
                   runtime::as_bytes(properties->encode()));
}

void ReplyProxies::declare_for(const queue::Message& request, Endpoint& destination) {
  const auto properties = with_reply_to(request);
  if (!properties || !properties->reply_to->starts_with(runtime::kReplyProxyPrefix)) return;
  if (declared_ms_.size() >= kRememberedProxiesMax) declared_ms_.clear();
  const std::uint64_t now_ms = services_.shard.env().clock().monotonic_ms();
  const auto [entry, is_new] = declared_ms_.try_emplace(*properties->reply_to, now_ms);
  if (!is_new && now_ms - entry->second < kProxyRenewalMs) return;
  entry->second = now_ms;
  amqp::FieldTable arguments;
  arguments.set("x-queue-type", "classic")
      .set("x-expires", kProxyExpiryMs)
      .set("x-message-ttl", std::int32_t{0})
      .set("x-dead-letter-exchange", "")
      .set("x-dead-letter-routing-key", collecting_queue_);
  destination.declare_queue(
      {.name = entry->first, .durable = true, .arguments = arguments.encode()},
      [](const QueueStatus&) {});
}

std::optional<std::string> take_proxied_address(amqp::BasicProperties& properties) {
  const amqp::FieldValue* deaths =
      properties.headers ? properties.headers->find("x-death") : nullptr;
  const amqp::FieldArray* array = deaths == nullptr ? nullptr : deaths->as_array();
  if (array == nullptr || array->items().empty()) return std::nullopt;
  const amqp::FieldTable* latest = array->items().front().as_table();
  const amqp::FieldValue* queue = latest == nullptr ? nullptr : latest->find("queue");
  const std::string_view proxy = queue == nullptr ? "" : queue->as_text().value_or("");
  if (!proxy.starts_with(runtime::kReplyProxyPrefix)) return std::nullopt;
  std::string address(proxy.substr(runtime::kReplyProxyPrefix.size()));
  for (const char* name :
       {"x-death", "x-first-death-exchange", "x-first-death-queue", "x-first-death-reason",
        "x-last-death-exchange", "x-last-death-queue", "x-last-death-reason"}) {
    properties.headers->erase(name);
  }
  if (properties.headers->empty()) properties.headers.reset();
  return address;
}

}  // namespace ringtail::broker
