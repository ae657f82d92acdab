#include "broker/topology/argument_changes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/routing/queue_features.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/definition_budget.h"
#include "broker/topology/mirror_arguments.h"
#include "broker/topology/queue_arguments.h"
#include "broker/topology/services.h"
#include "cluster/metadata/policy_rules.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker {

using cluster::metadata::QueueRecord;

namespace {

constexpr std::size_t kFormerArgumentsMax = 8;

std::vector<std::string_view> changeable_arguments(const QueueRecord& queue) {
  std::vector<std::string_view> names;
  for (const auto* setting : queue_settings(cluster::metadata::SettingOrder::kListing)) {
    if (setting->argument.changeable_on.has(queue.options.type)) names.push_back(setting->name);
  }
  return names;
}

Refusal refuse_argument_name(const Declarer& who, const QueueRecord& queue, std::string_view name) {
  const auto refusal = [name](std::string_view why) {
    return amqp::precondition_failed(
        fmt::format("argument '{}' cannot be changed: {}", name.substr(0, 255), why));
  };
  const auto* const setting = cluster::metadata::find_queue_argument(name);
  if (setting == nullptr || !setting->argument.changeable_on.has(queue.options.type)) {
    std::vector<std::string_view> settable = changeable_arguments(queue);
    std::erase(settable, kCachePersistenceArgument);  // it can only be removed
    return refusal(fmt::format("only {} can", fmt::join(settable, ", ")));
  }
  if (who.services.view.feature_level() < setting->level) {
    return refusal(cluster::metadata::flag_needed("it", setting->level));
  }
  if (name != kHaPolicyArgument && name != kHaPolicyParams) return std::nullopt;
  if (queue.type().replicates_by_default) {
    return refusal("a quorum queue's replicas are changed with add_member and delete_member");
  }
  if (who.services.config.honor_ha_policy_argument) return std::nullopt;
  return refusal("this node is configured to ignore it; use a policy");
}

bool sets_either(const ArgumentChange& change, std::string_view one, std::string_view other) {
  return change.set.find(one) != nullptr || change.set.find(other) != nullptr;
}

bool changes_features(const ArgumentChange& change) {
  return std::ranges::any_of(change.set.entries(), is_feature_argument, &amqp::FieldEntry::name) ||
         std::ranges::any_of(change.unset, is_feature_argument);
}

// As in a declaration.
Refusal refuse_dead_letter_access(const Declarer& who, const QueueRecord& queue) {
  if (auto refusal = refuse_permission(who, amqp::Permission::kRead, "queue", queue.name)) {
    return refusal;
  }
  return refuse_permission(who, amqp::Permission::kWrite, "exchange",
                           *queue.options.dead_letter_exchange);
}

// A misspelt node would silently cost a replica.
Refusal refuse_mirror_nodes(const Declarer& who, const ArgumentChange& change,
                            const QueueRecord& queue) {
  const auto& mirrors = queue.options.mirrors;
  if (!mirrors || mirrors->nodes.empty()) {
    if (change.set.find(kHaPolicyParams) == nullptr) return std::nullopt;
    return amqp::precondition_failed("x-ha-policy-params needs x-ha-policy 'nodes'");
  }
  for (const std::string& name : mirrors->nodes) {
    const auto node = who.services.view.node_named(name);
    if (node != nullptr && !node->witness) continue;
    return amqp::precondition_failed(fmt::format(
        "x-ha-policy-params names node '{}', which is not a data node of the cluster", name));
  }
  return std::nullopt;
}

bool same_changeable_arguments(const QueueRecord& queue, const std::string& one,
                               const std::string& other) {
  return !amqp::inequivalent_argument(decoded(one), decoded(other), changeable_arguments(queue),
                                      "");
}

// The first set is never dropped for room: it is the one that applications were written with.
void remember_arguments(const std::string& replaced, QueueRecord& queue) {
  std::vector<std::string> former = queue.former_arguments.value_or({});
  const bool known = std::any_of(former.begin(), former.end(), [&](const std::string& table) {
    return same_changeable_arguments(queue, table, replaced);
  });
  if (!known) former.push_back(replaced);
  if (former.size() > kFormerArgumentsMax) former.erase(former.begin() + 1);
  queue.former_arguments = std::move(former);
}

}  // namespace

Refusal change_queue_arguments(const Declarer& who, const ArgumentChange& change,
                               QueueRecord& queue) {
  amqp::FieldTable table = decoded(queue.arguments);
  for (const amqp::FieldEntry& entry : change.set.entries()) {
    if (auto refusal = refuse_argument_name(who, queue, entry.name)) return refusal;
    table.set(entry.name, entry.value);
  }
  for (const std::string& name : change.unset) {
    if (auto refusal = refuse_argument_name(who, queue, name)) return refusal;
    if (change.set.find(name) != nullptr) {
      return amqp::precondition_failed(fmt::format("argument '{}' is both set and unset", name));
    }
    table.erase(name);
  }
  const std::string arguments = table.encode();
  const auto group_size = queue.options.group_size;  // it may come from the configuration
  const auto mirrors = queue.options.mirrors;
  const QueueArgumentsContext context{queue.vhost, queue.name, true,
                                      who.services.config.honor_ha_policy_argument};
  if (amqp::AmqpError error;
      !decode_queue_arguments(runtime::as_bytes(arguments), context, queue.options, error)) {
    return error;
  }
  queue.options.group_size = group_size;
  if (!queue.options.mirrors && mirrors && mirrors->is_default()) queue.options.mirrors = mirrors;
  if (sets_either(change, "x-dead-letter-exchange", "x-dead-letter-routing-key")) {
    if (auto refusal = refuse_dead_letter_access(who, queue)) return refusal;
  }
  if (sets_either(change, kHaPolicyArgument, kHaPolicyParams)) {
    if (auto refusal = refuse_mirror_nodes(who, change, queue)) return refusal;
  }
  if (!same_changeable_arguments(queue, arguments, queue.arguments)) {
    remember_arguments(std::exchange(queue.arguments, arguments), queue);
  }
  if (changes_features(change)) {
    if (auto refusal = refuse_feature_arguments(who.services.view, queue)) return refusal;
  }
  if (change.forget_former) queue.former_arguments.reset();
  return who.may_all ? Refusal() : who.services.definitions.admit_arguments(queue);
}

}  // namespace ringtail::broker
