// Moving all queues off a node, and reporting how far that has come.
#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/http/body.h"
#include "broker/http/replica_moves.h"
#include "broker/http/router.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/queue_rows.h"
#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/placement/node_removal.h"
#include "cluster/metadata/placement/room_text.h"

namespace ringtail::broker::http {

namespace {

using cluster::metadata::DecommissionNode;
using cluster::metadata::MoveObstacle;
using cluster::metadata::PlacementNode;
using cluster::metadata::QueueRecord;

constexpr std::size_t kBlockedQueuesListed = 100;

// Why a queue stays on the node until the operator acts.
struct DecommissionBlock {
  const char* reason;
  std::string advice;
};

std::optional<DecommissionBlock> block_of(const QueueRecord& queue, runtime::NodeId node,
                                          std::span<const PlacementNode> nodes,
                                          const cluster::metadata::PlacementLedger& ledger,
                                          bool waits_its_turn) {
  const auto plan = plan_evacuation(queue, ledger.annotated({nodes.begin(), nodes.end()}, queue));
  const bool matters = holds_queue(node, queue) || plan.obstacle == MoveObstacle::kDown;
  switch (matters ? plan.obstacle : MoveObstacle::kNone) {
    case MoveObstacle::kExclusive:
      return {{"exclusive",
               "it is exclusive and ends with its connection: close that, or drain the node"}};
    case MoveObstacle::kNamedNodes:
      return {{"named_nodes", "its policy or arguments name its nodes: name others"}};
    case MoveObstacle::kDown:
      return {{"down", "it is down: start its node, promote a replica or delete it"}};
    case MoveObstacle::kTooFewNodes:
      return {{"too_few_nodes",
               fmt::format(
                   "it needs {} other node{} in service: add, start or "
                   "revive a node, or lower its replica count (with 'shrink' for a quorum queue)",
                   plan.replicas, plan.replicas == 1 ? "" : "s")}};
    case MoveObstacle::kNoRoom:
      return {{"no_room", describe_room(ledger, queue, nodes) + ": free disk space or add a node"}};
    case MoveObstacle::kNone:
      break;
  }
  if (waits_its_turn || !awaits_sync_request(queue)) return std::nullopt;
  return {{"sync_paused", "a mirror waits to be synchronised: run sync_queue"}};
}

// Also answers for a node that is not being decommissioned, as if it were: a dry run.
Json decommission_json(Call& call, const ClusterNodes& nodes, const ClusterNode& node) {
  std::vector<PlacementNode> candidates = nodes.data_nodes();
  for (PlacementNode& one : candidates) one.leaving = one.leaving || one.id == node.id;
  const auto schedule = scheduled_moves(call);
  const auto ledger = placement_ledger(call);
  std::size_t remaining = 0;
  std::size_t blocked = 0;
  Json running = Json::array();
  Json blocked_queues = Json::array();
  for (const auto& queue : queue_records(call, "")) {
    if (!is_needed_by(node.id, *queue)) continue;
    ++remaining;
    const auto* const move = schedule.running(queue->qid);
    if (move != nullptr) running.push_back(move_json(call, *move, nodes));
    const auto block = block_of(*queue, node.id, candidates, ledger,
                                move == nullptr && holds_queue(node.id, *queue));
    if (!block || ++blocked > kBlockedQueuesListed) continue;
    blocked_queues.push_back({{"vhost", queue->vhost},
                              {"name", queue->name},
                              {"reason", block->reason},
                              {"advice", block->advice}});
  }
  return {{"node", node.name},
          {"being_decommissioned", node.decommissioning},
          {"safe_to_forget", remaining == 0 && (node.decommissioning || node.witness)},
          {"remaining", remaining},
          {"running", running},
          {"blocked", blocked},
          {"blocked_queues", blocked_queues}};
}

Response show_decommission(Call& call) {
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(call.part(0));
  return node == nullptr ? not_found() : json_response(decommission_json(call, nodes, *node));
}

Response change_decommission(Call& call, std::uint32_t concurrency, bool cancel) {
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(call.part(0));
  if (node == nullptr) return not_found();
  if (!moves_are_enabled(call)) return bad_request(kMovesNeedFlag);
  const auto result = call.propose(DecommissionNode{node->id, concurrency, cancel});
  if (result.outcome == cluster::metadata::Outcome::kInUse) {
    return bad_request("node " + node->name +
                       " is the last one that can hold queues: add a node first");
  }
  return show_decommission(call);
}

Response start_decommission(Call& call) {
  Body body(call.request());
  const std::uint32_t concurrency = read_concurrency(body);
  return body.ok() ? change_decommission(call, concurrency, false) : body.fault();
}

Response cancel_decommission(Call& call) { return change_decommission(call, 0, true); }

}  // namespace

void add_decommission_routes(Router& router) {
  constexpr const char* kPath = "/api/nodes/{node}/decommission";
  router.add({"GET", kPath, Access::kMonitoring, show_decommission,
              own_route("Shows the progress of a decommissioning",
                        "Returns `being_decommissioned`, `safe_to_forget`, the numbers of "
                        "`remaining` and `blocked` queues, the `running` moves, and up to 100 "
                        "`blocked_queues` with `advice` and a `reason`: `exclusive`, "
                        "`named_nodes`, `too_few_nodes`, `down` or `sync_paused`.")});
  router.add({"PUT", kPath, Access::kAdministrator, start_decommission,
              own_route("Begins to move all queues off a node",
                        "Body: optionally `concurrency`. Returns the progress.")});
  router.add({"DELETE", kPath, Access::kAdministrator, cancel_decommission,
              own_route("Cancels a decommissioning", "Returns the progress.")});
}

}  // namespace ringtail::broker::http
