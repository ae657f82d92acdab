#include "tools/ctl/migrate/portable.h"

#include "cluster/metadata/queue_settings.h"
#include "tools/ctl/migrate/management.h"

namespace ringtail::ctl::migrate {

namespace {

bool accepts_key(const std::string& key, const Json& value, bool operator_policy,
                 const BrokerSnapshot& rabbitmq) {
  const Version version = *rabbitmq.rabbitmq;
  if (key.starts_with("ha-") && version >= kRabbitMq4) return false;
  // RabbitMQ 3 has no limit by default, and no value that says so.
  if (key == "delivery-limit") return version >= kRabbitMq4 || value >= 0;
  const auto* const setting = cluster::metadata::find_policy_key(key);
  if (setting == nullptr) return true;
  const auto& support = setting->rabbitmq;
  if (!support.plugin.empty() && !rabbitmq.has_plugin(support.plugin)) return false;
  return version >= (operator_policy ? support.operator_policy : support.policy);
}

// RabbitMQ 3 accepts such an argument on a stream and ignores it, but Ringtail refuses it.
bool is_ignored_on_stream(const std::string& name) {
  if (name.starts_with("x-ha-")) return true;
  const auto* const setting = cluster::metadata::find_queue_argument(name);
  return setting != nullptr &&
         (setting->rabbitmq.ignored_on_stream || setting->is_feature_argument());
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
    return keep_members(queue_arguments, [](const std::string& key, const Json&) {
      return !is_ignored_on_stream(key);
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
