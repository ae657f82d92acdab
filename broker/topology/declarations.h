// What is checked before exchanges, queues and bindings are declared, deleted and bound, wherever
// the wish comes from: RabbitMQ's checks in its order, with its texts.
//
// On a shard's thread. None: it may go on.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/errors.h"
#include "broker/runtime/config/config.h"
#include "cluster/metadata/records.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

class ExternalPermissions;
struct TopologyServices;

using Refusal = std::optional<amqp::AmqpError>;

// Why a stream, or a vhost whose default type is stream, is refused below runtime::kStreamLevel.
inline constexpr std::string_view kStreamsNeedFlag =
    "queue type stream needs the feature flag stream_queue: run enable_feature_flag all";

// Who wishes it. Borrowed for the call.
struct Declarer {
  const TopologyServices& services;
  const std::string& user;
  const std::string& vhost;
  bool may_all = false;  // no user, but the operator of the machine: permissions are not asked
  ExternalPermissions* external = nullptr;  // null: the user's permissions are in the metadata
  std::string_view client_id = {};          // of an MQTT client
};

Refusal refuse_permission(const Declarer& who, amqp::Permission permission, std::string_view kind,
                          std::string_view name);

// For a routing key of a topic exchange.
Refusal refuse_topic(const Declarer& who, amqp::Permission permission, std::string_view exchange,
                     std::string_view routing_key);

// Before an exchange is proposed; `wanted.vhost` is that of `who`.
Refusal refuse_exchange(const Declarer& who, const cluster::metadata::ExchangeRecord& wanted);
// A declaration of an exchange that is there: the first difference.
Refusal refuse_other_exchange(const cluster::metadata::ExchangeRecord& current,
                              const cluster::metadata::ExchangeRecord& wanted);
Refusal refuse_exchange_delete(const Declarer& who, const std::string& name);

// A name that a client chose.
Refusal refuse_queue_name(const std::string& name);
// Before a queue is proposed: compares it with the queue of that name if there is one; of a new one
// brings its type and its decoded options into `wanted`.
Refusal refuse_queue(const Declarer& who, cluster::metadata::QueueRecord& wanted);
// The part of it that is for a queue which is not there yet.
Refusal refuse_new_queue(const Declarer& who, cluster::metadata::QueueRecord& wanted);
// The arguments of retry back-off, message groups and deduplication. refuse_new_queue() omits this,
// so that queues of earlier releases can be imported and restored.
Refusal refuse_feature_arguments(const cluster::metadata::View& view,
                                 const cluster::metadata::QueueRecord& queue);
// What a client is told whose queue's master is to be on a node (the first that x-ha-policy-params
// names) which is not there; none: its arguments name none.
Refusal refuse_missing_master(const cluster::metadata::QueueRecord& wanted);
Refusal refuse_other_queue(const runtime::Config& config,
                           const cluster::metadata::QueueRecord& current,
                           const cluster::metadata::QueueRecord& wanted);

// No client uses the queue of a delayed exchange, or one with MQTT state. None: it is another one.
Refusal refuse_internal_queue(const cluster::metadata::QueueRecord& queue);
// For an operation that would remove messages from the queue, which a stream does not allow.
Refusal refuse_for_stream(std::string_view operation, const cluster::metadata::QueueRecord& queue);
// That of an exchange that delays may be purged by who may configure the exchange.
Refusal refuse_purge(const Declarer& who, const cluster::metadata::QueueRecord& queue);

// Before a binding is made or (`unbind`) taken away. That the destination is there is judged when
// the binding is.
Refusal refuse_binding(const Declarer& who, const cluster::metadata::BindingRecord& record,
                       bool unbind);

// Bindings are the same when their arguments are, in whatever order they come.
std::string sorted_arguments(std::string_view entries);

}  // namespace ringtail::broker
