// Forgetting a node, and showing beforehand which queues would lose messages.
#include "cluster/metadata/placement/node_removal.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/errors.h"
#include "broker/http/losses.h"
#include "broker/http/router.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/runtime/log/log.h"
#include "cluster/metadata/placement/mirror_placement.h"

namespace ringtail::broker::http {

namespace {

using cluster::metadata::NodeRemoval;
using cluster::metadata::RemovalEffect;

constexpr std::size_t kQueuesNamedInRefusal = 10;

NodeRemoval read_removal(Call& call, runtime::NodeId node) {
  NodeRemoval removal;
  call.read([&](const auto& view) { removal = assess_removal(view, node); });
  return removal;
}

std::string_view consequence_name(RemovalEffect effect) {
  if (effect == RemovalEffect::kDeleted) return "deleted";
  return effect == RemovalEffect::kNeedsPromotion ? "needs_promotion" : "promotes_unsynchronised";
}

Json removal_json(const std::string& node, const NodeRemoval& removal) {
  Json queues = Json::array();
  for (const NodeRemoval::Queue& one : removal.queues) {
    queues.push_back({{"vhost", one.record->vhost},
                      {"name", one.record->name},
                      {"mirrored", one.mirrored},
                      {"consequence", consequence_name(one.effect)}});
  }
  return {{"node", node},
          {"needs_force", removal.needs_force},
          {"unfinished_decommission", removal.unmoved > 0},
          {"queues", std::move(queues)}};
}

// Empty: no queue meets the condition.
std::string name_queues(const NodeRemoval& removal,
                        const std::function<bool(const NodeRemoval::Queue&)>& condition,
                        std::size_t limit = SIZE_MAX) {
  std::vector<std::string> names;
  std::size_t count = 0;
  for (const NodeRemoval::Queue& one : removal.queues) {
    if (!condition(one) || ++count > limit) continue;
    names.push_back(amqp::queue_text(one.record->vhost, one.record->name));
  }
  const std::string more = count > limit ? fmt::format(" and {} more", count - limit) : "";
  return fmt::format("{}{}", fmt::join(names, ", "), more);
}

Response refuse_removal(const std::string& node, const NodeRemoval& removal,
                        const std::string& reason) {
  Json body = removal_json(node, removal);
  body["error"] = "would_lose_messages";
  body["reason"] = reason;
  return json_response(body, 409);
}

Response refuse_without_force(const std::string& node, const NodeRemoval& removal) {
  const auto mirrored = [](const NodeRemoval::Queue& one) { return one.mirrored; };
  return refuse_removal(
      node, removal,
      fmt::format("mirrored queues would lose messages with node {}, because no other node has a "
                  "complete replica: {}. Start the node and decommission it, or accept the loss "
                  "with --force (HTTP: force=true)",
                  node, name_queues(removal, mirrored, kQueuesNamedInRefusal)));
}

std::optional<Response> refuse_promotions(const std::string& node, const NodeRemoval& removal) {
  const auto promotes = [](const NodeRemoval::Queue& one) {
    return one.mirrored && one.effect == RemovalEffect::kPromotesUnsynchronised;
  };
  const std::string names = name_queues(removal, promotes, kQueuesNamedInRefusal);
  if (names.empty()) return std::nullopt;
  return refuse_removal(
      node, removal,
      fmt::format("without the feature flag loss_protection, forgetting node {} would promote "
                  "unsynchronised mirrors of: {}. Run promote_replica with the name of a running "
                  "node, or delete_queue, for each of them first",
                  node, names));
}

bool may_promote_itself(const NodeRemoval::Queue& one) {
  const auto wish = cluster::metadata::wish_of(*one.record);
  return one.effect == RemovalEffect::kNeedsPromotion && wish && wish->promotes_unsynced(true) &&
         wish->promotes_unsynced(false);
}

Response report_removal(const std::string& node, const NodeRemoval& removal) {
  const auto deleted = [](const NodeRemoval::Queue& one) {
    return one.effect == RemovalEffect::kDeleted;
  };
  for (const NodeRemoval::Queue& one : removal.queues) {
    runtime::log(runtime::LogLevel::kWarning, "cluster", "{} {} was on {}",
                 amqp::queue_text(one.record->vhost, one.record->name),
                 deleted(one) ? "was deleted with its messages: its only replica"
                              : "is down until promote_replica: its only complete replica",
                 node);
  }
  std::vector<std::string> warnings;
  if (removal.unmoved > 0) warnings.push_back("the decommission of " + node + " had not finished");
  if (const std::string names = name_queues(removal, std::not_fn(deleted)); !names.empty()) {
    warnings.push_back("down until promote_replica: " + names);
  }
  if (const std::string names = name_queues(removal, may_promote_itself); !names.empty()) {
    warnings.push_back("the policy may promote an unsynchronised mirror within seconds: " + names);
  }
  if (const std::string names = name_queues(removal, deleted); !names.empty()) {
    warnings.push_back("deleted with the node: " + names);
  }
  Response response = no_content();
  if (!warnings.empty()) add_warning(response, fmt::format("{}", fmt::join(warnings, "; ")));
  return response;
}

Response refuse_running_node(const std::string& name) {
  return bad_request("node " + name + " is running: stop it first");
}

Response show_removal(Call& call) {
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(call.part(0));
  if (node == nullptr) return not_found();
  return json_response(removal_json(node->name, read_removal(call, node->id)));
}

// The metadata decides whether the node runs: one that is unreachable from here may serve others.
Response forget_node(Call& call) {
  using cluster::metadata::Outcome;
  const ClusterNodes nodes(call);
  const std::string& name = call.part(0);
  const ClusterNode* const node = nodes.named(name);
  if (node == nullptr) return not_found();
  if (node->own) {
    return bad_request("node " + name +
                       " is the one that was asked: ask another one, once it has stopped");
  }
  // No incarnation has the number 0, so this changes nothing. It brings the local metadata up to
  // date, and keeps a node in a minority from queueing a ForgetNode that it assessed on old state.
  const auto current = call.propose(cluster::metadata::UseNode{node->id, 0}).node;
  if (current == nullptr) return not_found();
  if (current->up) return refuse_running_node(name);

  const bool force = call.request().flag("force");
  const NodeRemoval removal = read_removal(call, node->id);
  if (removal.needs_force && !force) return refuse_without_force(name, removal);
  if (auto refusal = refuse_promotions(name, removal)) return *refusal;
  const cluster::metadata::ForgetNode command{node->id, force && has_loss_protection(call)};
  if (call.failed()) return internal_error();
  if (force) call.add_audit_detail("forced");
  switch (call.propose(command).outcome) {
    case Outcome::kNoNode:
      return not_found();
    case Outcome::kNodeUp:
      return refuse_running_node(name);
    case Outcome::kInUse:
      return refuse_without_force(name, read_removal(call, node->id));
    default:
      return call.failed() ? internal_error() : report_removal(name, removal);
  }
}

}  // namespace

void add_node_removal_routes(Router& router) {
  router.add(
      {"GET", "/api/nodes/{node}/removal", Access::kMonitoring, show_removal,
       own_route("Shows what forgetting a node would do",
                 "Returns `needs_force`, `unfinished_decommission`, and `queues` with `vhost`, "
                 "`name`, `mirrored` and a `consequence`: `deleted`, `needs_promotion`, or "
                 "`promotes_unsynchronised`, which is always refused.")});
  router.add(
      {"DELETE", "/api/nodes/{node}", Access::kAdministrator, forget_node,
       own_route(
           "Forgets a stopped node and deletes its unmirrored queues",
           "404 if the node is unknown, and 400 if it runs. 409 with the fields of `removal` if a "
           "mirrored queue would lose messages; the parameter `force=true` accepts that.")});
}

}  // namespace ringtail::broker::http
