#include "broker/http/queue_access.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "broker/http/views/cluster_nodes.h"
#include "broker/runtime/feature_level.h"
#include "broker/topology/declarations.h"
#include "broker/topology/services.h"

namespace ringtail::broker::http {

Response access_failure(const amqp::AmqpError& error) {
  if (error.code != amqp::ReplyCode::kAccessRefused) return amqp_failure(error);
  return not_authorised(error.text);
}

std::optional<Response> open_queue(Call& call, amqp::Permission permission, Call::QueuePtr& queue) {
  const std::string& vhost = call.part(0);
  const std::string& name = call.part(1);
  bool enabled = false;
  const Refusal refusal = call.check(vhost, [&](const Declarer& who) {
    queue = who.services.view.queue(vhost, name);
    enabled = who.services.view.feature_level() >= runtime::kRelocationLevel;
    return refuse_permission(who, permission, "queue", name);
  });
  if (refusal) return access_failure(*refusal);
  if (queue == nullptr) return amqp_failure(amqp::not_found_queue(vhost, name));
  if (const Refusal internal = refuse_internal_queue(*queue)) return bad_request(internal->text);
  if (queue->exclusive()) return amqp_failure(amqp::resource_locked(vhost, name));
  if (enabled) return std::nullopt;
  return bad_request(
      "this needs the feature flag 'relocation': upgrade all nodes, then run "
      "'ringtailctl enable_feature_flag relocation'");
}

runtime::NodeId read_home_node(Call& call, Body& body) {
  const std::string name = body.text("node", "");
  if (name.empty()) return {};
  const ClusterNodes nodes(call);
  const ClusterNode* const node = nodes.named(name);
  if (node == nullptr || !node->running || node->drained) {
    body.fail("node " + name + " is not in the cluster, does not run, or is drained");
  } else if (node->witness || node->decommissioning) {
    body.fail("node " + name + " is a witness or is being decommissioned");
  } else {
    return node->id;
  }
  return {};
}

void allow_only(Body& body, std::initializer_list<std::string_view> keys) {
  for (const auto& item : body.json().items()) {
    if (std::find(keys.begin(), keys.end(), item.key()) != keys.end()) continue;
    return body.fail(fmt::format("unknown key '{}': the keys are {}", item.key().substr(0, 255),
                                 fmt::join(keys, ", ")));
  }
}

}  // namespace ringtail::broker::http
