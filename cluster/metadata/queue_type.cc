#include "cluster/metadata/queue_type.h"

#include <algorithm>
#include <array>

namespace ringtail::cluster::metadata {

namespace {

// In the order of QueueType.
constexpr std::array<QueueTypeInfo, kQueueTypeCount> kQueueTypes = {{
    {.type = QueueType::kClassic,
     .name = "classic",
     .module = "rabbit_classic_queue",
     .policy_target = PolicyTarget::kClassicQueues},
    {.type = QueueType::kQuorum,
     .name = "quorum",
     .module = "rabbit_quorum_queue",
     .policy_target = PolicyTarget::kQuorumQueues,
     .replicates_by_default = true,
     .persists_all = true,
     .counts_deliveries = true,
     .has_two_priorities = true,
     .preempts_active_consumer = true},
    {.type = QueueType::kStream,
     .name = "stream",
     .module = "rabbit_stream_queue",
     .policy_target = PolicyTarget::kStreams,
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
