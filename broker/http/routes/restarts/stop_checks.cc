// The health checks that say whether this node may stop. All of them apply StopRule.
#include <optional>
#include <utility>
#include <vector>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/queue_health.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/stop_rule.h"
#include "broker/queue_client/peers.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

// RabbitMQ's two checks divide the rule between them.
struct StopScope {
  bool classic;
  bool quorum;  // quorum queues, streams and the cluster's own majority
  const char* reason;
};

StopNode::State stop_state(const cluster::metadata::NodeRecord& node, BrokerShard& shard) {
  if (!node.up) return node.stopped != 0 ? StopNode::State::kStopped : StopNode::State::kLost;
  if (!shard.peers().is_up(node.id) || shard.peers().is_unreached(node.id)) {
    return StopNode::State::kLost;
  }
  return node.use == cluster::metadata::NodeUse::kOpen ? StopNode::State::kServing
                                                       : StopNode::State::kLeaving;
}

StopRule read_stop_rule(Call& call) {
  StopNode own{
      {}, call.config().node_name, StopNode::State::kServing, call.config().cluster.witness};
  std::vector<StopNode> others;
  bool leased = false;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    own.id = shard.shard().node();
    leased = shard.holds_lease();
    shard.view().for_each_node([&](const auto& node) {
      if (node->id == own.id) return;
      others.push_back({node->id, node->name, stop_state(*node, shard), node->witness});
    });
  });
  return {std::move(own), std::move(others), leased};
}

void put_stop_obstacle(Json& to, const StopObstacle& obstacle) {
  to["obstacle"] = obstacle.name();
  to["problem"] = obstacle.problem;
  to["advice"] = obstacle.advice;
  to["waiting_helps"] = obstacle.waiting_helps;
}

Response check_stop(Call& call, const StopScope& scope) {
  const StopRule rule = read_stop_rule(call);
  const bool whole = scope.classic && scope.quorum;
  const auto of_cluster = scope.quorum ? rule.cluster_obstacle() : rule.stale_knowledge();
  bool waiting_helps = of_cluster.has_value();
  Json queues = Json::array();
  Json unmirrored = Json::array();
  for (const auto& record : queue_records(call, "")) {
    const bool quorum = record->type().replicates_by_default;
    if (!(quorum ? scope.quorum : scope.classic)) continue;
    if (whole && rule.is_unmirrored_here(*record)) {
      unmirrored.push_back(queue_reference_json(*record));
      unmirrored.back()["durable"] = record->durable;
    }
    const std::optional<StopObstacle> obstacle = rule.queue_obstacle(*record);
    if (!obstacle) continue;
    waiting_helps = waiting_helps || obstacle->waiting_helps;
    queues.push_back(queue_reference_json(*record));
    put_stop_obstacle(queues.back(), *obstacle);
    if (!quorum && obstacle->kind == StopObstacle::Kind::kQueueMajority) {
      queues.back()["loses_majority"] = true;
    }
  }
  const bool may_stop = !of_cluster && queues.empty();
  Json answer = {{"status", may_stop ? "ok" : "failed"}};
  if (whole) answer["unmirrored_queues"] = std::move(unmirrored);
  if (rule.is_only_data_node()) answer["reason"] = "single node cluster";
  if (may_stop) return json_response(answer);
  if (of_cluster) put_stop_obstacle(answer["cluster"], *of_cluster);
  answer["reason"] = of_cluster ? of_cluster->problem : scope.reason;
  answer["waiting_helps"] = waiting_helps;
  answer["queues"] = std::move(queues);
  return json_response(answer, 503);
}

Response node_may_stop(Call& call) {
  return check_stop(call, {true, true, "There are queues that need this node"});
}

Response mirror_sync_critical(Call& call) {
  return check_stop(
      call, {true, false, "There are classic mirrored queues without online synchronised mirrors"});
}

Response quorum_critical(Call& call) {
  return check_stop(
      call,
      {false, true,
       "There are quorum queues that would lose their quorum if the target node is shut down"});
}

}  // namespace

void add_stop_check_routes(Router& router) {
  router.add(
      {"GET", "/api/health/checks/node-may-stop", Access::kMonitoring, node_may_stop,
       own_route("Fails if the cluster or a replicated queue needs this node now",
                 "`cluster` and each item of `queues` have an `obstacle`, a `problem`, `advice` "
                 "and `waiting_helps`. The obstacles are `no_lease`, `cluster_majority`, "
                 "`last_replica`, `majority`, `min_in_sync`, `election` and `catch_up`. The outer "
                 "`waiting_helps` is false if waiting can ease none of them. `unmirrored_queues` "
                 "are unavailable without the node, but do not fail the check.")});
  router.add({"GET", "/api/health/checks/node-is-mirror-sync-critical", Access::kManagement,
              mirror_sync_critical,
              rabbit_route(
                  "Fails if a mirrored classic queue depends on this node",
                  "The part of `node-may-stop` for classic queues. In `queues`, those with "
                  "`ha-confirm: majority` that would lose their majority have `loses_majority`.")});
  router.add({"GET", "/api/health/checks/node-is-quorum-critical", Access::kManagement,
              quorum_critical,
              rabbit_route("Fails if the cluster, a quorum queue or a stream depends on this node",
                           "The part of `node-may-stop` for those. `queues` names the queues.")});
}

}  // namespace ringtail::broker::http
