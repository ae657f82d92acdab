#include "cluster/metadata/queue_type.h"

#include <algorithm>
#include <array>

namespace ringtail::cluster::metadata {

namespace {

constexpr auto kRefusedByClassic = std::to_array<std::string_view>(
    {"x-max-in-memory-length", "x-max-in-memory-bytes", "x-quorum-initial-group-size", "x-max-age",
     "x-stream-max-segment-size-bytes", "x-initial-cluster-size"});
constexpr auto kRefusedByQuorum = std::to_array<std::string_view>(
    {"x-max-priority", "x-queue-mode", "x-queue-master-locator", "x-queue-version", "x-max-age",
     "x-stream-max-segment-size-bytes", "x-initial-cluster-size"});
constexpr auto kRefusedByStream = std::to_array<std::string_view>(
    {"x-expires", "x-message-ttl", "x-ha-policy", "x-dead-letter-exchange",
     "x-dead-letter-routing-key", "x-dead-letter-strategy", "x-max-length", "x-max-priority",
     "x-overflow", "x-queue-mode", "x-queue-master-locator", "x-queue-version",
     "x-single-active-consumer", "x-delivery-limit", "x-max-in-memory-length",
     "x-max-in-memory-bytes", "x-quorum-initial-group-size", "x-ha-min-in-sync"});

// Unlike RabbitMQ, these include x-ha-policy and its list of nodes, because they act here.
constexpr auto kComparedOfClassic = std::to_array<std::string_view>(
    {"x-expires", "x-message-ttl", "x-dead-letter-exchange", "x-dead-letter-routing-key",
     "x-max-length", "x-max-length-bytes", "x-max-priority", "x-overflow", "x-queue-mode",
     "x-queue-version", "x-single-active-consumer", "x-queue-type", "x-ha-policy",
     "x-ha-policy-params", "x-ha-min-in-sync", "x-queue-master-locator", "x-message-group-header",
     "x-message-group-look-ahead"});
constexpr auto kComparedOfQuorum = std::to_array<std::string_view>({"x-expires",
                                                                    "x-message-ttl",
                                                                    "x-dead-letter-exchange",
                                                                    "x-dead-letter-routing-key",
                                                                    "x-dead-letter-strategy",
                                                                    "x-max-length",
                                                                    "x-max-length-bytes",
                                                                    "x-max-in-memory-length",
                                                                    "x-max-in-memory-bytes",
                                                                    "x-overflow",
                                                                    "x-single-active-consumer",
                                                                    "x-queue-type",
                                                                    "x-quorum-initial-group-size",
                                                                    "x-delivery-limit",
                                                                    "x-ha-policy",
                                                                    "x-ha-policy-params",
                                                                    "x-ha-min-in-sync",
                                                                    "x-queue-leader-locator",
                                                                    "x-message-group-header",
                                                                    "x-message-group-look-ahead"});
constexpr auto kComparedOfStream = std::to_array<std::string_view>(
    {"x-max-length-bytes", "x-queue-type", "x-max-age", "x-stream-max-segment-size-bytes",
     "x-initial-cluster-size", "x-queue-leader-locator"});

// The unsupported_policies of RabbitMQ 3.10.8's queue types.
constexpr auto kUnknownToClassic = std::to_array<std::string_view>(
    {"delivery-limit", "dead-letter-strategy", "max-in-memory-length", "max-in-memory-bytes",
     "queue-leader-locator", "initial-cluster-size", "max-age", "stream-max-segment-size-bytes"});
constexpr auto kUnknownToQuorum = std::to_array<std::string_view>(
    {"max-priority", "queue-mode", "single-active-consumer", "ha-mode", "ha-params", "ha-sync-mode",
     "ha-promote-on-shutdown", "ha-promote-on-failure", "queue-master-locator",
     "initial-cluster-size", "max-age", "stream-max-segment-size-bytes"});
constexpr auto kUnknownToStream = std::to_array<std::string_view>({"expires",
                                                                   "message-ttl",
                                                                   "dead-letter-exchange",
                                                                   "dead-letter-routing-key",
                                                                   "max-length",
                                                                   "max-in-memory-length",
                                                                   "max-in-memory-bytes",
                                                                   "max-priority",
                                                                   "overflow",
                                                                   "queue-mode",
                                                                   "single-active-consumer",
                                                                   "delivery-limit",
                                                                   "ha-mode",
                                                                   "ha-params",
                                                                   "ha-sync-mode",
                                                                   "ha-promote-on-shutdown",
                                                                   "ha-promote-on-failure",
                                                                   "queue-master-locator",
                                                                   "dead-letter-strategy",
                                                                   "delayed-retry-type",
                                                                   "message-group-header",
                                                                   "message-deduplication"});

// In the order of QueueType.
constexpr std::array<QueueTypeInfo, kQueueTypeCount> kQueueTypes = {{
    {.type = QueueType::kClassic,
     .name = "classic",
     .module = "rabbit_classic_queue",
     .policy_target = PolicyTarget::kClassicQueues,
     .refused_arguments = kRefusedByClassic,
     .compared_arguments = kComparedOfClassic,
     .unknown_policy_keys = kUnknownToClassic},
    {.type = QueueType::kQuorum,
     .name = "quorum",
     .module = "rabbit_quorum_queue",
     .policy_target = PolicyTarget::kQuorumQueues,
     .refused_arguments = kRefusedByQuorum,
     .compared_arguments = kComparedOfQuorum,
     .unknown_policy_keys = kUnknownToQuorum,
     .replicates_by_default = true,
     .persists_all = true,
     .counts_deliveries = true,
     .has_two_priorities = true,
     .preempts_active_consumer = true},
    {.type = QueueType::kStream,
     .name = "stream",
     .module = "rabbit_stream_queue",
     .policy_target = PolicyTarget::kStreams,
     .refused_arguments = kRefusedByStream,
     .compared_arguments = kComparedOfStream,
     .unknown_policy_keys = kUnknownToStream,
     .replicates_by_default = true,
     .is_log = true},
}};

}  // namespace

const QueueTypeInfo& type_info(QueueType type) {
  return kQueueTypes[static_cast<std::size_t>(type)];
}

const QueueTypeInfo* find_queue_type(std::string_view name) {
  const auto* const found = std::ranges::find(kQueueTypes, name, &QueueTypeInfo::name);
  return found == kQueueTypes.end() ? nullptr : found;
}

}  // namespace ringtail::cluster::metadata
