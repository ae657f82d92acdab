#include "broker/federation/federated_queue.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "broker/bridge/relayed_message.h"
#include "broker/routing/federation_exchange.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kDemandCheckMs = 50;

// Removes the entry of an earlier visit to the same queue, and returns its count. A message that
// moves back and forth thus does not grow.
std::int64_t take_visits(amqp::FieldTable& headers, const amqp::FieldTable& hop) {
  amqp::FieldArray hops = *headers.find(kReceivedFromHeader)->as_array();
  std::int64_t visits = 0;
  std::erase_if(hops.items(), [&](const amqp::FieldValue& item) {
    const amqp::FieldTable* earlier = item.as_table();
    if (earlier == nullptr) return false;
    for (const char* key : {"uri", "queue"}) {
      if (earlier->find(key) == nullptr || *earlier->find(key) != *hop.find(key)) return false;
    }
    const amqp::FieldValue* count = earlier->find("visit-count");
    visits = count == nullptr ? 0 : count->as_int().value_or(0);
    return true;
  });
  headers.set(kReceivedFromHeader, std::move(hops));
  return visits < INT64_MAX ? visits : 0;
}

}  // namespace

FederatedQueue::FederatedQueue(const BridgeServices& services, FederationLink link,
                               std::function<bool()> is_starved)
    : Bridge(services, link.bridge_options()),
      link_(std::move(link)),
      is_starved_(std::move(is_starved)),
      demand_timer_(services.sessions.shard.env().timers().make([this] { on_progress(); })) {}

void FederatedQueue::on_connected() {
  const cluster::metadata::QueueRecord& local = *link_.queue;
  const QueueDeclaration like_local{.name = link_.upstream_name,
                                    .durable = local.durable,
                                    .auto_delete = local.auto_delete,
                                    .arguments = local.arguments};
  source().ensure_queue(like_local, [this](const QueueStatus& queue) {
    const Upstream& upstream = link_.upstream;
    run({.queue = queue.name,
         .tag = upstream.consumer_tag.empty() ? "federation-link-" + link_.id()
                                              : upstream.consumer_tag,
         .prefetch = upstream.prefetch,
         .arguments = amqp::FieldTable().set("x-priority", std::int64_t{-1}).encode()},
        [this] { demand_timer_->start(0, kDemandCheckMs); });
  });
}

queue::MessageRef FederatedQueue::transform(const queue::MessageRef& message, bool redelivered) {
  amqp::BasicProperties properties = properties_with_headers(*message);
  if (!link_.upstream.trust_user_id) properties.user_id.reset();
  amqp::FieldTable& headers = *properties.headers;
  amqp::FieldTable hop;
  hop.set("uri", source_uri().shown).set("queue", link_.upstream_name);
  std::int64_t visits = 0;
  if (const auto* hops = headers.find(kReceivedFromHeader); hops != nullptr && hops->as_array()) {
    visits = take_visits(headers, hop);
  } else {
    headers.set("x-original-exchange", message->exchange())
        .set("x-original-routing-key", message->routing_key());
  }
  // The default exchange would deliver to the queues that CC names.
  for (amqp::FieldEntry& header : headers.entries()) {
    if (header.name == "CC") header.name = "x-original-cc";
  }
  hop.set("redelivered", redelivered).set("visit-count", visits + 1);
  prepend_to_array(headers, kReceivedFromHeader, std::move(hop));
  return rewritten(*message, "", link_.name, runtime::as_bytes(properties.encode()));
}

}  // namespace ringtail::broker
