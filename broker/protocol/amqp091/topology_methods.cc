#include "broker/protocol/amqp091/topology_methods.h"

#include <algorithm>
#include <cstdint>

#include "broker/protocol/amqp091/channel.h"
#include "broker/session/direct_reply.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/declarations.h"

namespace ringtail::broker {

using cluster::metadata::BindingRecord;
using cluster::metadata::DestinationKind;

namespace {

std::uint32_t wire_count(std::uint64_t count) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(count, UINT32_MAX));
}

}  // namespace

bool TopologyMethods::may_pipeline(std::uint32_t key, std::span<const std::uint8_t> arguments) {
  switch (key) {
    case amqp::kMethodKey<amqp::ExchangeDeclare>: {
      amqp::ExchangeDeclare method;
      return method.decode(arguments) && !method.passive;
    }
    case amqp::kMethodKey<amqp::QueueDeclare>: {
      amqp::QueueDeclare method;
      return method.decode(arguments) && !method.passive && !names_reply_to(method.queue);
    }
    case amqp::kMethodKey<amqp::ExchangeDelete>:
    case amqp::kMethodKey<amqp::ExchangeBind>:
    case amqp::kMethodKey<amqp::ExchangeUnbind>:
    case amqp::kMethodKey<amqp::QueueBind>:
    case amqp::kMethodKey<amqp::QueueUnbind>:
    case amqp::kMethodKey<amqp::QueueDelete>:
      return true;
    default:
      return false;
  }
}

TopologyClient& TopologyMethods::topology() { return channel_.session().topology(); }

template <typename Reply>
TopologyClient::Done TopologyMethods::reply_unless(bool no_wait) {
  return [this, no_wait] {
    if (!no_wait) channel_.reply(Reply{});
  };
}

template <typename Reply>
TopologyClient::CountDone TopologyMethods::reply_with_count_unless(bool no_wait) {
  return [this, no_wait](std::uint64_t messages) {
    if (!no_wait) channel_.reply(Reply{.message_count = wire_count(messages)});
  };
}

// --- exchanges ----------------------------------------------------------------------------------

void TopologyMethods::handle(const amqp::ExchangeDeclare& method) {
  const std::string name = clean_name(method.exchange);
  const auto done = reply_unless<amqp::ExchangeDeclareOk>(method.nowait);
  if (method.passive) return topology().find_exchange(name, done);
  topology().declare_exchange({.vhost = channel_.vhost(),
                               .name = name,
                               .type = std::string(method.type),
                               .durable = method.durable,
                               .auto_delete = method.auto_delete,
                               .internal = method.internal,
                               .arguments = arguments_of(method.arguments)},
                              done);
}

void TopologyMethods::handle(const amqp::ExchangeDelete& method) {
  topology().delete_exchange(clean_name(method.exchange), method.if_unused,
                             reply_unless<amqp::ExchangeDeleteOk>(method.nowait));
}

template <typename Method>
BindingRecord TopologyMethods::exchange_binding(const Method& method) const {
  return {channel_.vhost(),
          clean_name(method.source),
          DestinationKind::kExchange,
          clean_name(method.destination),
          std::string(method.routing_key),
          sorted_arguments(runtime::as_text(method.arguments))};
}

void TopologyMethods::handle(const amqp::ExchangeBind& method) {
  topology().bind(exchange_binding(method), reply_unless<amqp::ExchangeBindOk>(method.nowait));
}

void TopologyMethods::handle(const amqp::ExchangeUnbind& method) {
  topology().unbind(exchange_binding(method), reply_unless<amqp::ExchangeUnbindOk>(method.nowait));
}

// --- queues -------------------------------------------------------------------------------------

std::optional<std::string> TopologyMethods::queue_name(std::string_view given) {
  std::string name = given.empty() ? last_queue_ : clean_name(given);
  if (!name.empty()) return name;
  channel_.fail(amqp::not_found_no_previous_queue());
  return std::nullopt;
}

void TopologyMethods::handle(const amqp::QueueDeclare& method) {
  const std::string name = clean_name(method.queue);
  const auto done = [this, no_wait = method.nowait](const QueueStatus& queue) {
    queue_declared(queue, no_wait);
  };
  if (names_reply_to(name)) {
    channel_.session().find_reply_consumer(name, [name, done] { done({name, 0, 1}); });
  } else if (method.passive) {
    topology().find_queue(name, done);
  } else {
    topology().declare_queue({.name = name,
                              .durable = method.durable,
                              .exclusive = method.exclusive,
                              .auto_delete = method.auto_delete,
                              .arguments = arguments_of(method.arguments)},
                             done);
  }
}

void TopologyMethods::queue_declared(const QueueStatus& queue, bool no_wait) {
  last_queue_ = queue.name;
  if (no_wait) return;
  channel_.reply(amqp::QueueDeclareOk{.queue = queue.name,
                                      .message_count = wire_count(queue.messages),
                                      .consumer_count = wire_count(queue.consumers)});
}

void TopologyMethods::handle(const amqp::QueuePurge& method) {
  if (const auto name = queue_name(method.queue)) {
    topology().purge_queue(*name, reply_with_count_unless<amqp::QueuePurgeOk>(method.nowait));
  }
}

void TopologyMethods::handle(const amqp::QueueDelete& method) {
  if (const auto name = queue_name(method.queue)) {
    topology().delete_queue(*name, method.if_unused, method.if_empty,
                            reply_with_count_unless<amqp::QueueDeleteOk>(method.nowait));
  }
}

// With an empty queue name, an empty routing key stands for that queue's name too.
template <typename Method>
std::optional<BindingRecord> TopologyMethods::queue_binding(const Method& method) {
  const auto name = queue_name(method.queue);
  if (!name) return std::nullopt;
  const bool key_is_name = method.queue.empty() && method.routing_key.empty();
  return BindingRecord{channel_.vhost(),
                       clean_name(method.exchange),
                       DestinationKind::kQueue,
                       *name,
                       key_is_name ? *name : std::string(method.routing_key),
                       sorted_arguments(runtime::as_text(method.arguments))};
}

void TopologyMethods::handle(const amqp::QueueBind& method) {
  if (const auto binding = queue_binding(method)) {
    topology().bind(*binding, reply_unless<amqp::QueueBindOk>(method.nowait));
  }
}

void TopologyMethods::handle(const amqp::QueueUnbind& method) {
  if (const auto binding = queue_binding(method)) {
    topology().unbind(*binding, reply_unless<amqp::QueueUnbindOk>(false));
  }
}

}  // namespace ringtail::broker
