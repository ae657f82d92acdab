#include "broker/http/views/queue_health.h"

#include <algorithm>
#include <set>

#include "broker/http/replica_moves.h"
#include "broker/http/views/queue_rows.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/registry/queue_registry.h"
#include "queue/store/queue_store.h"

namespace ringtail::broker::http {

QueueTrouble trouble_of(const cluster::metadata::QueueRecord& queue, const ClusterNodes& nodes) {
  const auto* view = queue.view.get();
  if (view != nullptr && view->needs_promotion()) return QueueTrouble::kNeedsPromotion;
  const ClusterNode* const home = nodes.find(queue.home);
  if (home == nullptr || !home->running) return QueueTrouble::kDown;
  if (view == nullptr) return QueueTrouble::kNone;
  if (view->vacant()) return QueueTrouble::kDown;
  const auto in_sync = static_cast<std::uint64_t>(
      std::count_if(view->members.begin(), view->members.end(),
                    [](const auto& one) { return one.in_sync && !one.ended; }));
  if (in_sync < view->quorum || in_sync < wanted_in_sync(queue.options, queue.policy.get())) {
    return QueueTrouble::kBelowMinimum;
  }
  const bool damaged = std::any_of(view->former.begin(), view->former.end(), [](const auto& one) {
    return one.fault == cluster::metadata::ReplicaFault::kDamaged;
  });
  return damaged ? QueueTrouble::kUnderRepair : QueueTrouble::kNone;
}

std::vector<TroubledQueue> troubled_queues(Call& call) {
  std::set<runtime::Qid> damaged;
  std::set<runtime::Qid> stalled;
  call.on_every_shard([&](BrokerShard& shard) {
    for (const runtime::Qid qid : shard.queues().stalled_syncs()) stalled.insert(qid);
    if (shard.stores().damage_found() == 0) return;
    for (const auto& [id, one] : shard.stores().stores()) {
      if (!one->damage().ok() || one->has_latent_damage())
        damaged.insert(queue::store::queue_of(one->qid()));
    }
    shard.queues().visit_some({}, SIZE_MAX, [&damaged](const queue::ServedQueue& one) {
      if (one.record().type().is_log && !one.damage().ok()) damaged.insert(one.record().qid);
    });
  });
  const ClusterNodes nodes(call);
  const auto ledger = placement_ledger(call);
  std::vector<TroubledQueue> found;
  for (const auto& record : queue_records(call, "")) {
    QueueTrouble trouble = trouble_of(*record, nodes);
    if (trouble == QueueTrouble::kNone && damaged.contains(record->qid))
      trouble = QueueTrouble::kDamaged;
    if (trouble != QueueTrouble::kNone) found.push_back({record, trouble});
    if (stalled.contains(record->qid)) found.push_back({record, QueueTrouble::kSyncStalled});
    if (ledger.queue(record->qid).lacks_room) found.push_back({record, QueueTrouble::kNoRoom});
  }
  return found;
}

bool is_served(const cluster::metadata::QueueRecord& queue, const ClusterNodes& nodes) {
  const ClusterNode* const home = nodes.find(queue.home);
  return home != nullptr && home->running && (queue.view == nullptr || !queue.view->vacant());
}

std::optional<std::uint64_t> replicas_wanted(
    const cluster::metadata::QueueRecord& queue,
    const std::vector<cluster::metadata::PlacementNode>& data_nodes) {
  using cluster::metadata::MirrorMode;
  if (queue.view == nullptr) return std::nullopt;
  const auto wish = cluster::metadata::wanted_mirrors(queue.options, queue.policy.get());
  if (!wish) return std::nullopt;  // a queue that was moved keeps its view
  const std::uint64_t nodes = data_nodes.size();
  if (queue.view->group_size != 0) return replicas_of(*queue.view, nodes);
  switch (wish->mode) {
    case MirrorMode::kAll:
      return std::ranges::count_if(data_nodes, [](const auto& node) { return !node.leaving; });
    case MirrorMode::kExactly:
      return std::min(wish->count, nodes);
    case MirrorMode::kNodes:
      return wish->nodes.size();
    case MirrorMode::kMajority:
      return nodes / 2 + 1;
  }
  return nodes;
}

std::vector<QuorumMember> quorum_members(const cluster::metadata::QueueRecord& queue,
                                         const ClusterNodes& nodes) {
  std::vector<QuorumMember> members;
  const auto add = [&](runtime::NodeId id, bool ended, bool in_sync) {
    const ClusterNode* const node = nodes.find(id);
    if (node != nullptr) members.push_back({node, node->running && !ended, in_sync});
  };
  if (queue.view == nullptr) {
    add(queue.home, false, true);
    return members;
  }
  for (const auto& member : queue.view->members) add(member.node, member.ended, member.in_sync);
  for (const auto& replica : queue.view->former) {
    const auto& excluded = queue.view->excluded;
    if (members.size() < queue.view->group_size && queue.view->member_on(replica.node) == nullptr &&
        std::count(excluded.begin(), excluded.end(), replica.node) == 0)
      add(replica.node, true, false);
  }
  return members;
}

Json queue_reference_json(const cluster::metadata::QueueRecord& queue) {
  return {{"readable_name", "queue '" + queue.name + "' in vhost '" + queue.vhost + "'"},
          {"name", queue.name},
          {"virtual_host", queue.vhost},
          {"type", queue.type().name}};
}

Json former_replicas_json(const cluster::metadata::QueueView& view, const ClusterNodes& nodes) {
  constexpr std::array kStates = {"complete", "outdated", "damaged", "superseded"};
  Json list = Json::array();
  for (const auto& replica : view.former) {
    const ClusterNode* const node = nodes.find(replica.node);
    if (node == nullptr) continue;
    list.push_back({{"node", node->name},
                    {"state", kStates[static_cast<std::size_t>(replica.fault)]},
                    {"position", replica.length == 0 ? Json() : Json(replica.length - 1)}});
  }
  return list;
}

}  // namespace ringtail::broker::http
