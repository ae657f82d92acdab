// Spreading the masters and replicas of mirrored queues over the nodes, on request.
#include "cluster/metadata/placement/rebalance.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/http/body.h"
#include "broker/http/replica_moves.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/runtime/text/pattern.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

using cluster::metadata::MastersOfNodes;
using cluster::metadata::MoveReplicas;
using cluster::metadata::MoveSchedule;
using cluster::metadata::QueueRecord;
using cluster::metadata::QueueType;
using cluster::metadata::RebalancePlan;
using cluster::metadata::Transfer;
using runtime::NodeId;
using runtime::Pattern;

namespace {

// Hand-overs at a time: clients of so few queues notice it together.
constexpr std::size_t kTransfersAtATime = 50;
// Keeps a command far below its size limit.
constexpr std::size_t kMovesPerCommand = 500;

using Queues = std::vector<std::shared_ptr<const QueueRecord>>;

// Which queues: "all", "classic", "quorum" or "stream", and patterns of names.
struct Choice {
  std::string type;
  std::optional<Pattern> vhost;
  std::optional<Pattern> name;

  bool includes(const QueueRecord& queue) const {
    if (queue.view == nullptr || !wish_of(queue)) return false;
    return (type == "all" || type == queue.type().name) &&
           (!vhost || vhost->matches(queue.vhost)) && (!name || name->matches(queue.name));
  }
};

bool read_pattern(Body& body, const char* key, std::optional<Pattern>& pattern) {
  const std::string text = body.text(key, "");
  if (text.empty()) return true;
  auto compiled = Pattern::compile(text);
  if (!compiled.ok()) {
    body.fail(compiled.status().text());
    return false;
  }
  pattern.emplace(std::move(compiled).value());
  return true;
}

bool read_choice(Body& body, Choice& choice) {
  choice.type = body.text("type", "all");
  const auto kinds = {"all", "classic", "quorum", "stream"};
  if (std::find(kinds.begin(), kinds.end(), choice.type) == kinds.end()) {
    body.fail("type is none of all, classic, quorum and stream");
  }
  return body.ok() && read_pattern(body, "vhost_pattern", choice.vhost) &&
         read_pattern(body, "queue_pattern", choice.name) && body.ok();
}

Queues chosen_queues(Call& call, const Choice& choice) {
  Queues queues;
  call.read([&](const cluster::metadata::View& view) {
    view.for_each_queue([&](const auto& queue) {
      if (choice.includes(*queue)) queues.push_back(queue);
    });
  });
  return queues;
}

void hand_over(Call& call, const std::vector<Transfer>& transfers) {
  // The clients of each queue wait for the whole batch, and the caller waits for all batches.
  constexpr std::size_t kBatchMin = 16;
  constexpr std::size_t kBatches = 32;
  const std::size_t batch = std::clamp(transfers.size() / kBatches, kBatchMin, kTransfersAtATime);
  std::vector<cluster::metadata::Command> commands;
  for (std::size_t i = 0; i < transfers.size() && !call.failed(); ++i) {
    const QueueRecord& queue = *transfers[i].queue;
    commands.push_back(
        cluster::metadata::TransferQueue{queue.vhost, queue.name, queue.qid, transfers[i].to});
    if (commands.size() < batch && i + 1 < transfers.size()) continue;
    call.propose_all(commands);
    commands.clear();
  }
}

void schedule_moves(Call& call, const std::vector<cluster::metadata::ReplicaMove>& moves,
                    std::uint32_t concurrency) {
  MoveReplicas command{{}, concurrency};
  for (const auto& move : moves) {
    if (command.moves.size() == kMovesPerCommand) {
      call.propose(command);
      command.moves.clear();
    }
    command.moves.push_back(move);
  }
  if (!moves.empty() || concurrency != 0) call.propose(std::move(command));
}

Json masters_json(const ClusterNodes& nodes, const Queues& queues, const MoveSchedule& moves) {
  Json rows = Json::array();
  for (const auto& node : nodes.data_nodes()) {
    std::map<QueueType, std::size_t> masters;
    std::size_t replicas = 0;
    std::size_t pending = 0;
    for (const auto& queue : queues) {
      if (queue->view->member_on(node.id) != nullptr) ++replicas;
      if (queue->home != node.id || queue->view->vacant()) continue;
      ++masters[queue->options.type];
      const auto* const move = moves.find(queue->qid);
      if (move != nullptr && !move->evacuation) ++pending;
    }
    rows.push_back({{"node", node.name},
                    {"quorum_queues", masters[QueueType::kQuorum]},
                    {"classic_queues", masters[QueueType::kClassic]},
                    {"streams", masters[QueueType::kStream]},
                    {"replicas", replicas},
                    {"pending_moves", pending}});
  }
  return rows;
}

// An empty body: all, as RabbitMQ has it. The answer, which is ours, says what each node leads now.
// Replica moves continue after it.
Response rebalance(Call& call) {
  Body body(call.request());
  Choice choice;
  const bool asks_masters_only = body.boolean("masters_only", false);
  const std::uint32_t concurrency = read_concurrency(body);
  if (!body.ok() || !read_choice(body, choice)) return body.fault();
  const bool enabled = moves_are_enabled(call);
  if (concurrency != 0 && !enabled) return bad_request(kMovesNeedFlag);
  if (concurrency != 0 && asks_masters_only) {
    return bad_request("concurrency applies to replica moves, and masters_only makes none");
  }
  const ClusterNodes nodes(call);
  if (auto refused = refuse_move_in_partition(call, nodes, nullptr)) return *refused;
  const Queues queues = chosen_queues(call, choice);
  const MoveSchedule scheduled = scheduled_moves(call);
  RebalancePlan plan =
      plan_rebalance(queues, nodes.data_nodes(), scheduled, false, placement_ledger(call));
  const std::size_t left = enabled && !asks_masters_only ? 0 : plan.moves.size();
  if (left != 0) plan = plan_rebalance(queues, nodes.data_nodes(), scheduled, true);
  hand_over(call, plan.transfers);
  schedule_moves(call, plan.moves, concurrency);
  const MoveSchedule pending = scheduled_moves(call);
  Response response = json_response(masters_json(nodes, chosen_queues(call, choice), pending));
  if (plan.without_room != 0 && !asks_masters_only) {
    add_warning(response, "the replicas of " + std::to_string(plan.without_room) +
                              " queues stay unevenly placed, because the nodes that should take "
                              "them lack disk space");
  }
  if (left != 0) {
    add_warning(response, "the replicas of " + std::to_string(left) +
                              " queues are still unevenly placed; " +
                              (enabled ? "a full rebalance moves them" : kMovesNeedFlag));
  }
  return response;
}

Response show_rebalance(Call& call) {
  const MoveSchedule schedule = scheduled_moves(call);
  const ClusterNodes nodes(call);
  Json running = Json::array();
  std::size_t waiting = 0;
  for (const auto& move : schedule.all()) {
    if (move.evacuation) continue;
    if (move.running) {
      running.push_back(move_json(call, move, nodes));
    } else {
      ++waiting;
    }
  }
  return json_response({{"running", running}, {"waiting", waiting}});
}

Response cancel_rebalance(Call& call) {
  if (!moves_are_enabled(call)) return bad_request(kMovesNeedFlag);
  call.propose(MoveReplicas{{}, 0, true});
  return no_content();
}

}  // namespace

void add_rebalance_routes(Router& router) {
  router.add({"POST", "/api/rebalance/queues", Access::kAdministrator, rebalance,
              rabbit_route("Spreads masters and replicas evenly",
                           "Body, each optional: `type`, `vhost_pattern`, `queue_pattern`, "
                           "`masters_only` and `concurrency`. Unlike RabbitMQ, returns each node's "
                           "numbers of masters, `replicas` and `pending_moves`. Masters are handed "
                           "over before the response; replica moves continue after it.")});
  router.add({"GET", "/api/rebalance/queues", Access::kMonitoring, show_rebalance,
              own_route("Shows the `running` moves and the number `waiting`")});
  router.add({"DELETE", "/api/rebalance/queues", Access::kAdministrator, cancel_rebalance,
              own_route("Cancels the moves")});
  add_decommission_routes(router);
}

}  // namespace ringtail::broker::http
