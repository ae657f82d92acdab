// The types of queue, and what depends on the type. Code asks a type's row, and does not compare
// types.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace ringtail::cluster::metadata {

// The numbers of both enumerations are stored.
enum class QueueType : std::uint8_t { kClassic, kQuorum, kStream };
inline constexpr QueueType kLastQueueType = QueueType::kStream;
inline constexpr std::size_t kQueueTypeCount = static_cast<std::size_t>(kLastQueueType) + 1;

enum class PolicyTarget : std::uint8_t {
  kAll,
  kQueues,
  kExchanges,
  kClassicQueues,
  kQuorumQueues,
  kStreams,  // from runtime::kLossProtectionLevel on
};

struct QueueTypeInfo {
  QueueType type;
  std::string_view name;    // in x-queue-type and in listings
  std::string_view module;  // in RabbitMQ's error texts
  PolicyTarget policy_target;
  // It is durable and has a group of replicas of its own, whatever the policies say.
  bool replicates_by_default = false;
  // It stores every message, whatever delivery mode the publisher set (queue/common/persistence.h).
  bool persists_all = false;
  // It reports delivery counts even without a delivery limit.
  bool counts_deliveries = false;
  // Instead of x-max-priority, it has the priorities normal and high, in a weighted order.
  bool has_two_priorities = false;
  // A consumer of a higher priority takes over from the single active consumer.
  bool preempts_active_consumer = false;
  // Consumers read it by offset and remove nothing. It needs runtime::kStreamLevel.
  bool is_log = false;
};

const QueueTypeInfo& type_info(QueueType type);
// Null: no type has this name.
const QueueTypeInfo* find_queue_type(std::string_view name);

}  // namespace ringtail::cluster::metadata
