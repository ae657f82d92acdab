// Promoting a replica of a queue that is down, and changing the replicas of quorum queues and
// streams.
#include "broker/http/body.h"
#include "broker/http/losses.h"
#include "broker/http/replica_moves.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/queue_health.h"
#include "broker/http/views/queue_rows.h"
#include "broker/runtime/text/pattern.h"
#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/placement/room_text.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

using cluster::metadata::Outcome;
using cluster::metadata::QueueRecord;

// Nodes of the base level cannot read these commands.
template <Response (*Route)(Call&)>
Response at_disk_fault_level(Call& call) {
  bool enabled = false;
  call.read([&](const auto& view) { enabled = view.feature_level() >= runtime::kDiskFaultLevel; });
  if (enabled) return Route(call);
  return bad_request(
      "this needs the feature flag disk_fault_recovery: run enable_feature_flag all");
}

Call::QueuePtr queue_of_path(Call& call) {
  Call::QueuePtr record;
  call.read([&](const auto& view) { record = view.queue(call.part(0), call.part(1)); });
  return record;
}

Response unknown_member(const std::string& name) {
  return bad_request("there is no node " + name + " in the cluster");
}

// If the chosen replica is damaged: a running node whose replica is not. Empty: none.
std::string readable_instead(const cluster::metadata::QueueView& view, runtime::NodeId chosen,
                             const ClusterNodes& nodes) {
  using cluster::metadata::ReplicaFault;
  const auto* own = view.former_on(chosen);
  if (!view.vacant() || own == nullptr || own->fault != ReplicaFault::kDamaged) return {};
  for (const auto& replica : view.former) {
    const ClusterNode* const node = nodes.find(replica.node);
    if (replica.fault <= ReplicaFault::kOutdated && node != nullptr && node->running)
      return node->name;
  }
  return {};
}

Response promote_replica(Call& call) {
  Body body(call.request());
  const std::string name = body.text("node", "");
  if (!body.ok()) return body.fault();
  const auto record = queue_of_path(call);
  if (record == nullptr) return not_found();
  if (record->view == nullptr) return bad_request("the queue is not mirrored");
  const ClusterNodes nodes(call);
  cluster::metadata::PromoteReplica command{record->vhost, record->name, record->qid};
  if (!name.empty()) {
    if (nodes.named(name) == nullptr) return unknown_member(name);
    command.node = nodes.named(name)->id;
    if (!nodes.named(name)->running) return bad_request("node " + name + " is down");
    if (const std::string better = readable_instead(*record->view, *command.node, nodes);
        !better.empty()) {
      return bad_request("the replica on " + name +
                         " is damaged, so the queue would start empty; " + better +
                         " has a readable one");
    }
  }
  const auto result = call.propose(std::move(command));
  if (result.outcome == Outcome::kNoNode) {
    return bad_request("node " + name + " has no usable replica of the queue");
  }
  if (result.node == nullptr) return bad_request("the queue is not down");
  if (result.outcome == Outcome::kNotReady) {
    return bad_request("the best replica is on " + result.node->name +
                       ", which is down: start it, or name another node");
  }
  return json_response({{"node", result.node->name},
                        {"lossy_epoch", result.queue->view->loss.epoch()},
                        {"former_replicas", former_replicas_json(*record->view, nodes)}});
}

// Empty: it was done.
std::string resize_failure(Outcome outcome, const std::string& node, bool add) {
  switch (outcome) {
    case Outcome::kDone:
      return {};
    case Outcome::kUnchanged:
      return node + (add ? " is a member already" : " is not a member");
    case Outcome::kNoRoom:
      return node + " lacks the disk space for a replica";
    case Outcome::kInUse:
      return "the last replica cannot be removed";
    case Outcome::kNotReady:
      return "too few replicas are in sync; try again when they are";
    default:
      return node + " is not in service, is a witness or is being decommissioned";
  }
}

bool has_group(const QueueRecord& record) {
  return record.view != nullptr && record.view->group_size != 0;
}

template <bool Add>
Response change_member(Call& call) {
  Body body(call.request());
  body.require({"node"});
  const std::string name = body.text("node", "");
  if (!body.ok()) return body.fault();
  const auto record = queue_of_path(call);
  if (record == nullptr) return not_found();
  if (!has_group(*record))
    return bad_request("'" + record->name + "' is not a quorum queue or a stream");
  const ClusterNodes nodes(call);
  if (nodes.named(name) == nullptr) return unknown_member(name);
  const auto result = call.propose(cluster::metadata::ResizeQuorum{
      record->vhost, record->name, record->qid, nodes.named(name)->id, Add});
  std::string why = resize_failure(result.outcome, name, Add);
  if (result.outcome == Outcome::kNoRoom) {
    why += ": " + describe_room(placement_ledger(call), *record, nodes.data_nodes());
  }
  return why.empty() ? no_content() : bad_request(why);
}

Response resize_all(Call& call, bool add,
                    const std::function<bool(const QueueRecord&, std::uint32_t size)>& wanted) {
  const std::string_view type = call.request().parameter("type");
  if (!type.empty() && type != "quorum" && type != "stream") {
    return bad_request("the type '" + std::string(type) + "' is neither 'quorum' nor 'stream'");
  }
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(call.part(0));
  if (node == nullptr) return unknown_member(call.part(0));
  std::vector<cluster::metadata::Command> commands;
  std::vector<Json> rows;
  for (const auto& record : queue_records(call, "")) {
    if (!has_group(*record) || record->type().is_log != (type == "stream")) continue;
    const std::uint32_t size = replicas_of(*record->view, nodes.data_nodes().size());
    if (!wanted(*record, size)) continue;
    commands.emplace_back(
        cluster::metadata::ResizeQuorum{record->vhost, record->name, record->qid, node->id, add});
    rows.push_back({{"vhost", record->vhost}, {"name", record->name}, {"size", size}});
  }
  const std::vector<Outcome> outcomes = call.propose_all(commands);
  Json changed = Json::array();
  for (std::size_t at = 0; at < outcomes.size(); ++at) {
    if (outcomes[at] == Outcome::kUnchanged) continue;
    const std::string why = resize_failure(outcomes[at], node->name, add);
    if (why.empty()) rows[at]["size"] = rows[at]["size"].get<int>() + (add ? 1 : -1);
    rows[at]["result"] = why.empty() ? "ok" : why;
    changed.push_back(std::move(rows[at]));
  }
  return json_response(changed);
}

Response grow_quorum_queues(Call& call) {
  Body body(call.request());
  const std::string strategy = body.text("strategy", "all");
  const auto vhosts = runtime::Pattern::compile(body.text("vhost_pattern", ".*"));
  const auto names = runtime::Pattern::compile(body.text("queue_pattern", ".*"));
  if (!body.ok()) return body.fault();
  if (strategy != "all" && strategy != "even") {
    return bad_request("the strategy '" + strategy + "' is neither 'all' nor 'even'");
  }
  if (!vhosts.ok()) return bad_request("vhost_pattern: " + vhosts.status().text());
  if (!names.ok()) return bad_request("queue_pattern: " + names.status().text());
  return resize_all(call, true, [&](const QueueRecord& record, std::uint32_t size) {
    return (strategy == "all" || size % 2 == 0) && vhosts.value().matches(record.vhost) &&
           names.value().matches(record.name);
  });
}

Response shrink_quorum_queues(Call& call) {
  return resize_all(call, false, [](const QueueRecord&, std::uint32_t) { return true; });
}

}  // namespace

void add_replica_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"POST", "/api/queues/{vhost}/{queue}/promote", kAdmin,
              at_disk_fault_level<promote_replica>,
              own_route("Promotes a replica of a queue that is down, which may lose messages",
                        "Body: an object with an optional `node`.")});
  router.add({"POST", "/api/queues/quorum/{vhost}/{queue}/replicas/add", kAdmin,
              at_disk_fault_level<change_member<true>>,
              rabbit_route("Adds a replica of a quorum queue or a stream", "Body: `node`.")});
  router.add({"DELETE", "/api/queues/quorum/{vhost}/{queue}/replicas/delete", kAdmin,
              at_disk_fault_level<change_member<false>>,
              rabbit_route("Removes a replica of a quorum queue or a stream", "Body: `node`.")});
  router.add(
      {"POST", "/api/queues/quorum/replicas/on/{node}/grow", kAdmin,
       at_disk_fault_level<grow_quorum_queues>,
       rabbit_route("Adds replicas of quorum queues on a node",
                    "Body: `strategy`, `vhost_pattern` and `queue_pattern`. With the parameter "
                    "`type=stream`, changes streams instead. Returns a row for each queue.")});
  router.add({"DELETE", "/api/queues/quorum/replicas/on/{node}/shrink", kAdmin,
              at_disk_fault_level<shrink_quorum_queues>,
              rabbit_route("Removes the replicas of quorum queues from a node",
                           "With the parameter `type=stream`, changes streams instead. Returns a "
                           "row for each queue.")});
  add_loss_routes(router);
}

}  // namespace ringtail::broker::http
