#include "tools/ctl/migrate/portable.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "tools/ctl/migrate/management.h"

namespace ringtail::ctl::migrate {

namespace {

// The first releases that accept a key in a policy and in an operator policy.
struct NewerKey {
  std::string_view key;
  Version in_policy;
  Version in_operator_policy;
};

constexpr std::array kNewerKeys = {
    NewerKey{"consumer-timeout", {3, 12, 0}, {3, 12, 0}},
    NewerKey{"target-group-size", {3, 13, 0}, {3, 13, 0}},
    NewerKey{"stream-filter-size-bytes", {3, 13, 0}, {3, 13, 0}},
    NewerKey{"queue-version", {3, 10, 0}, {3, 13, 0}},
    NewerKey{"overflow", {}, {4, 0, 0}},
    NewerKey{"ha-mode", {}, {3, 12, 0}},
    NewerKey{"ha-params", {}, {3, 12, 0}},
    NewerKey{"ha-sync-mode", {}, {3, 12, 0}},
};

// The policy keys of retry back-off, message groups and deduplication.
bool is_queue_feature_key(std::string_view key) {
  return key.starts_with("delayed-retry-") || key.starts_with("message-group-") ||
         key.starts_with("cache-") || key == "message-deduplication" ||
         key == "deduplication-header";
}

bool accepts_key(const std::string& key, const Json& value, bool operator_policy,
                 const BrokerSnapshot& rabbitmq) {
  const Version version = *rabbitmq.rabbitmq;
  if (key == "ha-min-in-sync" || key == "ha-confirm" || key == "requeue-order") return false;
  if (key == "delayed-retry-type" || key == "delayed-retry-min" || key == "delayed-retry-max") {
    return !operator_policy && version >= Version{4, 3, 0};
  }
  if (is_queue_feature_key(key)) return false;
  if (key.starts_with("ha-") && version >= kRabbitMq4) return false;
  // RabbitMQ 3 has no limit by default, and no value that says so.
  if (key == "delivery-limit") return version >= kRabbitMq4 || value >= 0;
  if (key.starts_with("federation-upstream")) return rabbitmq.has_plugin("federation");
  if (key == "routing-key" || key == "shards-per-node") return rabbitmq.has_plugin("sharding");
  return std::none_of(kNewerKeys.begin(), kNewerKeys.end(), [&](const NewerKey& newer) {
    return newer.key == key &&
           version < (operator_policy ? newer.in_operator_policy : newer.in_policy);
  });
}

template <typename Predicate>
std::vector<std::string> keep_members(Json& table, Predicate keep) {
  std::vector<std::string> removed;
  for (const auto& member : table.items()) {
    if (!keep(member.key(), member.value())) removed.push_back(member.key());
  }
  for (const std::string& key : removed) table.erase(key);
  return removed;
}

}  // namespace

std::vector<std::string> remove_unsupported_keys(Json& policy_definition, bool operator_policy,
                                                 const BrokerSnapshot& destination) {
  if (!destination.rabbitmq || !policy_definition.is_object()) return {};
  return keep_members(policy_definition, [&](const std::string& key, const Json& value) {
    return accepts_key(key, value, operator_policy, destination);
  });
}

std::vector<std::string> remove_unsupported_arguments(Json& queue_arguments,
                                                      const BrokerSnapshot& destination) {
  if (!queue_arguments.is_object()) return {};
  if (text_at(queue_arguments, "x-queue-type") == "stream") {
    // RabbitMQ 3 accepts these on a stream, and ignores them.
    return keep_members(queue_arguments, [](const std::string& key, const Json&) {
      return !key.starts_with("x-dead-letter-") && !key.starts_with("x-ha-") &&
             key != "x-max-length" && key != "x-single-active-consumer" &&
             !(key.starts_with("x-") && is_queue_feature_key(std::string_view(key).substr(2)));
    });
  }
  if (!destination.rabbitmq) return {};
  const bool quorum = text_at(queue_arguments, "x-queue-type") == "quorum";
  return keep_members(queue_arguments, [&](const std::string& key, const Json& value) {
    if (key != "x-delivery-limit") return !key.starts_with("x-ha-");
    return quorum && (*destination.rabbitmq >= kRabbitMq4 || value >= 0);
  });
}

}  // namespace ringtail::ctl::migrate
