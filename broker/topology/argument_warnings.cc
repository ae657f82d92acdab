#include "broker/topology/argument_warnings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "broker/routing/queue_features.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/log/log.h"
#include "cluster/metadata/policies.h"
#include "cluster/metadata/policy_rules.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker {

using cluster::metadata::PolicyRecord;
using cluster::metadata::PolicyTarget;
using cluster::metadata::QueueRecord;
using cluster::metadata::QueueType;

namespace {

struct Warning {
  std::string_view text;
  std::atomic<bool> logged = false;
};

Warning timeout_argument{"x-consumer-timeout has no effect unless it is a positive integer"};
Warning target_size_argument{
    "x-quorum-target-group-size has no effect unless it is a positive integer on a quorum queue"};
Warning overridden_overflow{
    "x-overflow overrides the policy's overflow; on RabbitMQ's quorum queues the policy wins"};
Warning overridden_locator{
    "x-queue-master-locator overrides the policy's locator; on RabbitMQ 4 the policy wins"};
Warning zero_priority{"with an x-max-priority of 0, message priorities have no effect"};
Warning wide_priority{"x-priority is limited to the range of a signed 32-bit integer"};
Warning stream_filter{
    "x-stream-filter and x-stream-match-unfiltered have no effect except on a stream: the consumer "
    "receives all messages"};
Warning overridden_retention{
    "the policy's retention overrides x-max-age or x-max-length-bytes, as on RabbitMQ"};
Warning zero_timeout_key{"a consumer-timeout of 0 selects the node's consumer_timeout"};
Warning zero_target_key{"a target-group-size of 0 has no effect"};
Warning sharding_keys{"shards-per-node and routing-key have no effect: no queues are created"};
Warning federated_stream{"the policy's federation keys have no effect on a stream"};
Warning zero_age_key{"a max-age of 0 has no effect"};
Warning skipped_stream_policy{
    "the policy matches no queue: it is for streams, but its apply-to or one of its keys excludes "
    "them"};
Warning skipped_policy{"the policy matches no queue: "};
Warning queue_keys{"apply-to is exchanges, so the keys for queues have no effect: "};
Warning exchange_key{"alternate-exchange has no effect unless apply-to is exchanges or all"};
Warning several_upstreams{
    "only the first of federation-upstream, federation-upstream-set and "
    "federation-upstream-pattern has an effect"};
Warning strategy_key{
    "a policy with dead-letter-strategy applies only to quorum queues; give classic queues the "
    "argument x-dead-letter-strategy"};
Warning quorum_key{"classic queues skip the whole policy because of "};
Warning locator_key{
    "of a policy with queue-leader-locator, classic queues use only that key; give them the others "
    "in a policy with queue-master-locator"};
Warning features_below_level{
    "the arguments for retry back-off, message groups and deduplication have no effect until the "
    "feature flag queue_features is enabled"};
Warning ineffective_feature{"an argument has no effect: "};
Warning redeclared_feature{
    "a declaration does not change an existing queue; use set_queue_arguments or a policy for "};

// `detail` continues the text.
void log_once(Warning& warning, std::string_view kind, std::string_view vhost,
              std::string_view name, std::string_view detail = {}) {
  if (warning.logged.exchange(true, std::memory_order_relaxed)) return;
  runtime::log(runtime::LogLevel::kWarning, "arguments",
               "{} '{}' in vhost '{}': {}{} (further cases are not logged)", kind, name, vhost,
               warning.text, detail);
}

bool is_for_streams(const PolicyRecord& policy) {
  for (const auto& [key, value] : policy.definition) {
    const auto* const setting = cluster::metadata::find_policy_key(key);
    if (setting != nullptr && setting->policy.skipped_by.has(QueueType::kClassic) &&
        setting->policy.skipped_by.has(QueueType::kQuorum)) {
      return true;
    }
  }
  return policy.apply_to == PolicyTarget::kStreams;
}

bool applies_to_type(const PolicyRecord& policy, QueueType type) {
  return policy.apply_to == PolicyTarget::kAll || policy.apply_to == PolicyTarget::kQueues ||
         policy.apply_to == type_info(type).policy_target;
}

std::vector<Warning*> warnings_for_streams(const PolicyRecord& policy) {
  const auto& keys = policy.definition;
  if (!applies_to_type(policy, QueueType::kStream) ||
      !excluding_key(policy, QueueType::kStream).empty()) {
    return {&skipped_stream_policy};
  }
  const auto age = keys.find("max-age");
  if (age == keys.end() || cluster::metadata::parse_age_ms(std::get<std::string>(age->second))) {
    return {};
  }
  return {&zero_age_key};
}

std::vector<Warning*> warnings_of(const PolicyRecord& policy) {
  if (is_for_streams(policy)) return warnings_for_streams(policy);
  const auto& keys = policy.definition;
  const auto is_zero = [&keys](std::string_view key) {
    const auto found = keys.find(key);
    return found != keys.end() && found->second == cluster::metadata::PolicyValue(std::int64_t{0});
  };
  std::vector<Warning*> found;
  if (is_zero("consumer-timeout")) found.push_back(&zero_timeout_key);
  if (is_zero("target-group-size")) found.push_back(&zero_target_key);
  if (keys.contains("shards-per-node")) found.push_back(&sharding_keys);
  const std::size_t upstream_keys = keys.count("federation-upstream") +
                                    keys.count("federation-upstream-set") +
                                    keys.count("federation-upstream-pattern");
  if (upstream_keys > 1) found.push_back(&several_upstreams);
  if (applies_to_type(policy, QueueType::kClassic) && keys.contains("queue-leader-locator") &&
      keys.size() > 1 && !keys.contains("dead-letter-strategy")) {
    found.push_back(&locator_key);
  }
  return found;
}

struct SkipWarning {
  Warning* warning = nullptr;
  std::string detail;
};

bool is_for_exchanges(std::string_view key) {
  const auto* const setting = cluster::metadata::find_policy_key(key);
  return setting != nullptr && setting->policy.for_exchanges;
}

// Keys for queues in a policy for exchanges, and the reverse.
SkipWarning target_warning_of(const PolicyRecord& policy) {
  if (policy.apply_to == PolicyTarget::kAll) return {};
  if (policy.apply_to != PolicyTarget::kExchanges) {
    return {policy.definition.contains("alternate-exchange") ? &exchange_key : nullptr, {}};
  }
  std::vector<std::string_view> unused;
  for (const auto& [key, value] : policy.definition) {
    if (!is_for_exchanges(key)) unused.push_back(key);
  }
  if (unused.empty()) return {};
  return {&queue_keys, fmt::format("{}", fmt::join(unused, ", "))};
}

// Quorum queues are expected to skip a policy for classic queues, so that alone gets no warning.
SkipWarning skip_warning_of(const PolicyRecord& policy) {
  if (is_for_streams(policy) || policy.apply_to == PolicyTarget::kExchanges) return {};
  std::vector<std::string> reasons;
  std::string_view classic_key;
  bool matches = false;
  for (const QueueType type : {QueueType::kClassic, QueueType::kQuorum}) {
    if (!applies_to_type(policy, type)) continue;
    // The locator still places a classic queue, and has a warning of its own.
    const std::string_view key = excluding_key(policy, type, "queue-leader-locator");
    if (type == QueueType::kClassic) classic_key = key;
    if (key.empty()) {
      matches = true;
    } else {
      reasons.push_back(fmt::format("{} queues skip it because of {}", type_info(type).name, key));
    }
  }
  if (!matches) return {&skipped_policy, fmt::format("{}", fmt::join(reasons, ", and "))};
  if (classic_key.empty()) return {};
  if (classic_key == "dead-letter-strategy") return {&strategy_key, {}};
  return {&quorum_key, std::string(classic_key)};
}

void warn_of_features(const QueueRecord& queue, runtime::FeatureLevel level) {
  const auto arguments = runtime::as_bytes(queue.arguments);
  if (!first_feature_argument(arguments)) return;
  if (level < runtime::kQueueFeaturesLevel) {
    log_once(features_below_level, "queue", queue.vhost, queue.name);
  } else if (const auto* const early = first_argument_above(arguments, level)) {
    log_once(ineffective_feature, "queue", queue.vhost, queue.name,
             cluster::metadata::flag_needed(early->name, early->level));
  }
  const auto faults = feature_argument_faults(arguments, queue.policy.get());
  if (faults.empty()) return;
  log_once(ineffective_feature, "queue", queue.vhost, queue.name,
           fmt::format("{}", fmt::join(faults, "; ")));
}

}  // namespace

void warn_of_redeclaration(const QueueRecord& queue, std::string_view arguments) {
  // After an operator's change, clients are expected to declare other arguments.
  if (arguments == queue.arguments || queue.former_arguments) return;
  amqp::TableWalk walk(runtime::as_bytes(arguments));
  std::string_view name;
  for (amqp::ValueView value; walk.next(name, value);) {
    const auto* const setting = cluster::metadata::find_queue_argument(name);
    if (setting == nullptr || !setting->is_feature_argument() ||
        setting->argument.compared_by.has(queue.options.type)) {
      continue;
    }
    const auto own = amqp::find_in_table(runtime::as_bytes(queue.arguments), name);
    if (own && feature_value_of(*own) == feature_value_of(value)) continue;
    return log_once(redeclared_feature, "queue", queue.vhost, queue.name, name);
  }
}

void warn_of_queue(const QueueRecord& queue, runtime::FeatureLevel level) {
  if (queue.arguments.empty()) return;
  warn_of_features(queue, level);
  const auto argument = [&queue](std::string_view name) {
    return amqp::find_in_table(runtime::as_bytes(queue.arguments), name);
  };
  const auto warn = [&queue](Warning& warning) {
    log_once(warning, "queue", queue.vhost, queue.name);
  };
  const bool quorum = queue.type().replicates_by_default && !queue.type().is_log;
  if (argument("x-consumer-timeout") && !queue.options.consumer_timeout_ms) warn(timeout_argument);
  if (const auto size = argument("x-quorum-target-group-size")) {
    if (!quorum || size->as_int().value_or(0) <= 0) warn(target_size_argument);
  }
  if (argument("x-max-priority") && queue.options.max_priority == 0) warn(zero_priority);
  const auto overrides = [&](std::string_view name) {
    const auto own = argument(name);
    const std::string* const other =
        own && queue.policy ? queue.policy->text(name.substr(2)) : nullptr;
    return other != nullptr && own->as_text() != *other;
  };
  if (quorum && overrides("x-overflow")) warn(overridden_overflow);
  if (overrides("x-queue-master-locator")) warn(overridden_locator);
  if (!queue.type().is_log || queue.policy == nullptr) return;
  for (const auto& [key, value] : queue.policy->definition) {
    if (key.starts_with("federation-upstream")) warn(federated_stream);
  }
  const auto in_force = cluster::metadata::merged(queue.options, queue.policy.get());
  if (overrides("x-max-age") || (queue.options.max_length_bytes &&
                                 queue.options.max_length_bytes != in_force.max_length_bytes)) {
    warn(overridden_retention);
  }
}

void warn_of_consumer(const QueueRecord& queue, std::string_view arguments) {
  const auto table = runtime::as_bytes(arguments);
  if (!queue.type().is_log && (amqp::find_in_table(table, "x-stream-filter") ||
                               amqp::find_in_table(table, "x-stream-match-unfiltered"))) {
    log_once(stream_filter, "a consumer of queue", queue.vhost, queue.name);
  }
  const auto priority = amqp::find_in_table(table, "x-priority");
  if (priority && !std::in_range<std::int32_t>(priority->as_int().value_or(0))) {
    log_once(wide_priority, "a consumer of queue", queue.vhost, queue.name);
  }
}

std::string warn_of_policy(const PolicyRecord& policy) {
  std::vector<std::string> texts;
  const auto warn = [&](Warning& warning, std::string_view detail) {
    log_once(warning, policy.of_operator ? "operator policy" : "policy", policy.vhost, policy.name,
             detail);
    texts.push_back(fmt::format("{}{}", warning.text, detail));
  };
  for (const SkipWarning& skip : {skip_warning_of(policy), target_warning_of(policy)}) {
    if (skip.warning != nullptr) warn(*skip.warning, skip.detail);
  }
  for (Warning* warning : warnings_of(policy)) warn(*warning, {});
  return fmt::format("{}", fmt::join(texts, "; "));
}

}  // namespace ringtail::broker
