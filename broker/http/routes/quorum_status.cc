// The state of quorum queues, in the terms of RabbitMQ's Raft groups. The master is the leader.
#include <algorithm>

#include "broker/http/listing.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/queue_health.h"
#include "broker/http/views/queue_rows.h"
#include "broker/runtime/text/pattern.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

bool is_quorum_queue(const cluster::metadata::QueueRecord& queue) {
  return queue.type().replicates_by_default && !queue.type().is_log;
}

Response quorum_queue_status(Call& call) {
  Call::QueuePtr queue;
  call.read([&](const auto& view) { queue = view.queue(call.part(0), call.part(1)); });
  if (queue == nullptr) return not_found();
  if (!is_quorum_queue(*queue)) {
    const std::string reason = std::string(queue->type().name) + "_queue_not_supported";
    return json_response({{"status", "failed"}, {"reason", reason}}, 503);
  }
  const ClusterNodes nodes(call);
  std::vector<Json> rows;
  for (const QuorumMember& member : quorum_members(*queue, nodes)) {
    const bool leads = member.node->id == queue->home && is_served(*queue, nodes);
    const char* const state = leads ? "leader" : "follower";
    rows.push_back({{"Node Name", member.node->name},
                    {"Raft State", member.online ? state : "noproc"},
                    {"Membership", member.in_sync ? "voter" : "promotable"},
                    {"Term", queue->view == nullptr ? Json() : Json(queue->view->epoch)}});
  }
  return list_response(call.request(), rows);
}

// The verdict covers all matching queues, but only those that the user may see are named.
template <bool OfVhost, bool WithPattern>
Response queues_without_leader(Call& call) {
  const auto pattern = runtime::Pattern::compile(WithPattern ? call.part(OfVhost ? 1 : 0) : "");
  if (!pattern.ok()) return bad_request("pattern: " + pattern.status().text());
  const ClusterNodes nodes(call);
  std::vector<Call::QueuePtr> queues = queue_records(call, OfVhost ? call.part(0) : "");
  std::erase_if(queues, [&](const Call::QueuePtr& queue) {
    return !is_quorum_queue(*queue) || is_served(*queue, nodes) ||
           !pattern.value().matches(queue->name);
  });
  if (queues.empty()) return json_response({{"status", "ok"}});
  if (!call.is_monitor()) {
    call.ask_about_vhosts(std::nullopt);
    const std::vector<std::string> visible = visible_vhosts(call);
    std::erase_if(queues, [&visible](const Call::QueuePtr& queue) {
      return std::ranges::find(visible, queue->vhost) == visible.end();
    });
  }
  Json named = Json::array();
  for (const Call::QueuePtr& queue : queues) named.push_back(queue_reference_json(*queue));
  return json_response({{"status", "failed"},
                        {"reason", "Detected quorum queues without an elected leader"},
                        {"queues", std::move(named)}},
                       503);
}

}  // namespace

void add_quorum_status_routes(Router& router) {
  constexpr Access kAny = Access::kManagement;
  const std::string check = "/api/health/checks/quorum-queues-without-elected-leaders";
  router.add({"GET", "/api/queues/quorum/{vhost}/{queue}/status", Access::kVhostVisible,
              quorum_queue_status, rabbit_route("Lists the members of a quorum queue")});
  router.add({"GET", check + "/all-vhosts", kAny, queues_without_leader<false, false>,
              rabbit_route("Fails if a quorum queue is down")});
  router.add({"GET", check + "/all-vhosts/pattern/{regex}", kAny,
              queues_without_leader<false, true>,
              rabbit_route("Fails if a matching quorum queue is down")});
  router.add({"GET", check + "/vhost/{vhost}", kAny, queues_without_leader<true, false>,
              rabbit_route("Fails if a quorum queue of the virtual host is down")});
  router.add({"GET", check + "/vhost/{vhost}/pattern/{regex}", kAny,
              queues_without_leader<true, true>,
              rabbit_route("Fails if a matching quorum queue of the virtual host is down")});
}

}  // namespace ringtail::broker::http
