#include "broker/definitions/vhost_defaults.h"

#include <utility>
#include <variant>

#include "broker/auth/passwords.h"
#include "broker/definitions/definitions_checks.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/text/pattern.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/policy_rules.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker {

namespace {

bool selects_vhost(const std::string& pattern, const std::string& vhost) {
  const auto compiled = runtime::Pattern::compile(pattern);
  return compiled.ok() && compiled.value().matches(vhost);
}

runtime::Result<cluster::metadata::PolicyRecord> default_policy_record(
    const std::string& name, const runtime::DefaultPolicy& policy, runtime::FeatureLevel level) {
  const auto invalid = [&name](const std::string& why) {
    return runtime::Status(runtime::Code::kInvalid,
                           "default_policies.operator." + name + ": " + why);
  };
  const auto target = cluster::metadata::policy_target(policy.apply_to);
  if (!target) {
    return invalid("apply_to '" + policy.apply_to +
                   "' is not all, queues, exchanges, classic_queues, quorum_queues or streams");
  }
  cluster::metadata::PolicyRecord record;
  record.name = name;
  record.of_operator = true;
  record.pattern = policy.queue_pattern;
  record.apply_to = *target;
  for (const auto& entry : policy.definition) {
    std::visit([&](const auto& value) { record.definition.emplace(entry.first, value); },
               entry.second);
  }
  if (const auto fault = fault_of_policy(record, level)) return invalid(*fault);
  return record;
}

cluster::metadata::UserRecord default_user_record(BrokerShard& shard, const std::string& name,
                                                  const runtime::DefaultUser& user) {
  cluster::metadata::UserRecord record{.name = name, .tags = user.tags};
  record.hashing = configured_hashing(shard.config().passwords);
  if (!user.password.empty()) {
    record.password_hash =
        hash_password(record.hashing, user.password, make_salt(shard.shard().env().rng()));
  }
  return record;
}

}  // namespace

runtime::Status check_vhost_defaults(const runtime::VhostDefaults& defaults) {
  for (const auto& [name, policy] : defaults.policies) {
    if (policy.definition.empty()) continue;
    const auto record = default_policy_record(name, policy, runtime::kSupportedLevel);
    RT_TRY(record.status());
  }
  return {};
}

std::vector<cluster::metadata::Command> vhost_default_commands(BrokerShard& shard,
                                                               const std::string& vhost) {
  const runtime::VhostDefaults& defaults = shard.config().vhost_defaults;
  std::vector<cluster::metadata::Command> commands;
  for (const auto& [name, policy] : defaults.policies) {
    if (policy.definition.empty() || !selects_vhost(policy.vhost_pattern, vhost)) continue;
    auto record = default_policy_record(name, policy, shard.view().feature_level());
    if (!record.ok()) {
      runtime::log(runtime::LogLevel::kError, "config", "not applied to vhost '{}': {}", vhost,
                   record.status().text());
      continue;
    }
    record.value().vhost = vhost;
    commands.emplace_back(cluster::metadata::PutPolicy{std::move(record).value()});
  }
  for (const auto& [name, limits] : defaults.limits) {
    if (!selects_vhost(limits.vhost_pattern, vhost)) continue;
    commands.emplace_back(
        cluster::metadata::SetVhostLimits{vhost, {limits.max_connections, limits.max_queues}});
    break;
  }
  for (const auto& [name, user] : defaults.users) {
    if (!selects_vhost(user.vhost_pattern, vhost)) continue;
    if (shard.view().user(name) == nullptr) {
      commands.emplace_back(cluster::metadata::PutUser{default_user_record(shard, name, user)});
    }
    commands.emplace_back(
        cluster::metadata::PutPermission{{vhost, name, user.configure, user.write, user.read}});
  }
  return commands;
}

}  // namespace ringtail::broker
