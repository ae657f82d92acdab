// Spreading the masters of mirrored queues over the nodes, on request.
#include "broker/http/rebalance.h"

#include <algorithm>
#include <optional>

#include "broker/http/body.h"
#include "broker/http/cluster_nodes.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/pattern.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueRecord;
using cluster::metadata::QueueType;
using runtime::NodeId;
using runtime::Pattern;

namespace {

// Hand-overs at a time: clients of so few queues notice it together.
constexpr std::size_t kTransfersAtATime = 50;

using Queues = std::vector<std::shared_ptr<const QueueRecord>>;

// Which queues: "all", "classic", "quorum" or "stream" (there are none), and patterns of names.
struct Choice {
  std::string type;
  std::optional<Pattern> vhost;
  std::optional<Pattern> name;

  bool includes(const QueueRecord& queue) const {
    if (queue.view == nullptr) return false;
    const char* const kind = queue.options.type == QueueType::kQuorum ? "quorum" : "classic";
    return (type == "all" || type == kind) && (!vhost || vhost->matches(queue.vhost)) &&
           (!name || name->matches(queue.name));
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
  std::vector<cluster::metadata::Command> commands;
  for (std::size_t i = 0; i < transfers.size() && !call.failed(); ++i) {
    const QueueRecord& queue = *transfers[i].queue;
    commands.push_back(
        cluster::metadata::TransferQueue{queue.vhost, queue.name, queue.qid, transfers[i].to});
    if (commands.size() < kTransfersAtATime && i + 1 < transfers.size()) continue;
    call.propose_all(commands);
    commands.clear();
  }
}

Json masters_json(const ClusterNodes& nodes, const Queues& queues) {
  Json rows = Json::array();
  for (const ClusterNode& node : nodes.all()) {
    std::size_t classic = 0;
    std::size_t quorum = 0;
    for (const auto& queue : queues) {
      if (queue->home != node.id || queue->view->vacant()) continue;
      ++(queue->options.type == QueueType::kQuorum ? quorum : classic);
    }
    rows.push_back({{"node", node.name}, {"quorum_queues", quorum}, {"classic_queues", classic}});
  }
  return rows;
}

// An empty body: all, as RabbitMQ has it. The answer, which is ours, says what each node leads now.
Response rebalance(Call& call) {
  Body body(call.request());
  Choice choice;
  if (!body.ok() || !read_choice(body, choice)) return body.fault();
  const ClusterNodes nodes(call);
  MastersOfNodes masters;
  for (const ClusterNode& node : nodes.all()) {
    if (node.running && !node.drained) masters[node.id] = 0;
  }
  const std::vector<Transfer> transfers = even_out(chosen_queues(call, choice), masters);
  hand_over(call, transfers);
  return json_response(masters_json(nodes, chosen_queues(call, choice)));
}

}  // namespace

void add_rebalance_routes(Router& router) {
  router.add({"POST", "/api/rebalance/queues", Access::kAdministrator, rebalance});
}

}  // namespace ringtail::broker::http
