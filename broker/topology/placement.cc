#include "broker/topology/placement.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "broker/topology/services.h"

namespace ringtail::broker {

using cluster::metadata::DeclareQueue;
using cluster::metadata::NodeRecord;
using cluster::metadata::QueueRecord;

namespace {

std::string locator_of(const TopologyServices& services, const QueueRecord& record) {
  const auto argument = [&record](std::string_view name) {
    const auto value = amqp::find_in_table(runtime::as_bytes(record.arguments), name);
    return std::string(value ? value->as_text().value_or("") : "");
  };
  // x-ha-policy is older than any locator: unless an argument says otherwise, the master is where
  // the client is.
  const bool ignores_policies = record.options.mirrors && !record.options.mirrors->is_default();
  std::string leader = ignores_policies ? "" : services.view.leader_locator(record);
  if (leader.empty()) leader = argument("x-queue-leader-locator");
  if (!leader.empty()) return leader == "client-local" ? leader : "balanced";
  if (std::string master = argument("x-queue-master-locator"); !master.empty()) return master;
  if (ignores_policies) return "client-local";
  const auto policy = services.view.effective_policy(record);
  if (policy != nullptr) {
    const auto found = policy->definition.find("queue-master-locator");
    if (found != policy->definition.end()) {
      if (const auto* text = std::get_if<std::string>(&found->second)) return *text;
    }
  }
  return services.config.queue_master_locator;
}

// The nodes that are up and open; where mirrors are wanted on some and any of those is up, those.
std::vector<runtime::NodeId> candidates(const TopologyServices& services,
                                        const QueueRecord& record) {
  const auto wish = cluster::metadata::wanted_mirrors(record.options,
                                                      services.view.effective_policy(record).get());
  std::vector<runtime::NodeId> up;
  std::vector<runtime::NodeId> listed;
  services.view.for_each_node([&](const std::shared_ptr<const NodeRecord>& node) {
    if (!node->accepts_work()) return;
    up.push_back(node->id);
    if (wish &&
        std::find(wish->nodes.begin(), wish->nodes.end(), node->name) != wish->nodes.end()) {
      listed.push_back(node->id);
    }
  });
  return listed.empty() ? up : listed;
}

}  // namespace

DeclareQueue placed(const TopologyServices& services, QueueRecord record) {
  DeclareQueue command{std::move(record), services.shard.id(), false};
  if (command.record.home == runtime::NodeId{}) command.record.home = services.shard.node();
  if (command.record.exclusive()) return command;
  const std::string locator = locator_of(services, command.record);
  if (locator == "min-masters" || locator == "balanced" || locator == "least-leaders") {
    command.fewest_queues = true;
  } else if (locator == "random") {
    const std::vector<runtime::NodeId> up = candidates(services, command.record);
    if (!up.empty()) command.record.home = up[services.chance.next() % up.size()];
  }
  return command;
}

}  // namespace ringtail::broker
