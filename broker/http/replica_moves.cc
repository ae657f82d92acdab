#include "broker/http/replica_moves.h"

#include <algorithm>
#include <string>

#include "broker/runtime/feature_level.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/view.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

using cluster::metadata::MoveSchedule;

bool moves_are_enabled(Call& call) {
  bool enabled = false;
  call.read([&](const auto& view) { enabled = view.feature_level() >= runtime::kRelocationLevel; });
  return enabled;
}

MoveSchedule scheduled_moves(Call& call) {
  MoveSchedule schedule;
  call.read([&schedule](const auto& view) { schedule = view.moves(); });
  return schedule;
}

cluster::metadata::PlacementLedger placement_ledger(Call& call) {
  cluster::metadata::PlacementLedger ledger;
  call.on_shard(runtime::ShardId{0},
                [&ledger](BrokerShard& shard) { ledger = shard.view().ledger(); });
  return ledger;
}

std::uint32_t read_concurrency(Body& body) {
  if (!body.has("concurrency")) return 0;
  const std::int64_t wanted = body.integer("concurrency", 1);
  if (wanted >= 1 && wanted <= MoveSchedule::kMaxConcurrency) {
    return static_cast<std::uint32_t>(wanted);
  }
  body.fail("concurrency " + std::to_string(wanted) + " is not from 1 to " +
            std::to_string(MoveSchedule::kMaxConcurrency));
  return 0;
}

bool awaits_sync_request(const cluster::metadata::QueueRecord& queue) {
  return queue.view != nullptr &&
         std::any_of(queue.view->members.begin(), queue.view->members.end(),
                     [](const auto& member) { return member.waits; });
}

Json move_json(Call& call, const cluster::metadata::ReplicaMove& move, const ClusterNodes& nodes) {
  Json names = Json::array();
  for (const runtime::NodeId id : move.nodes) {
    if (const ClusterNode* const node = nodes.find(id)) names.push_back(node->name);
  }
  Call::QueuePtr queue;
  call.read([&](const auto& view) { queue = view.queue(move.vhost, move.name); });
  return {{"vhost", move.vhost},
          {"name", move.name},
          {"nodes", names},
          {"paused", queue != nullptr && awaits_sync_request(*queue)}};
}

}  // namespace ringtail::broker::http
