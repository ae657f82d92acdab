#include "broker/definitions/definitions_checks.h"

#include <fmt/format.h>

#include "broker/codec/amqp091/errors.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/routing/route_table.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/text/pattern.h"
#include "broker/topology/queue_arguments.h"
#include "cluster/metadata/policy_rules.h"

namespace ringtail::broker {

using cluster::metadata::ExchangeRecord;
using cluster::metadata::PolicyRecord;
using cluster::metadata::QueueRecord;

std::optional<std::string> fault_of_exchange(const ExchangeRecord& record) {
  if (!RouteTable::knows_type(record.type)) {
    return fmt::format("there is no exchange type '{}'", record.type);
  }
  if (auto fault = RouteTable::fault_of_declaration(record)) return fault;
  const auto alternate =
      amqp::find_in_table(runtime::as_bytes(record.arguments), "alternate-exchange");
  if (alternate && !alternate->as_text()) return "alternate-exchange has to be text";
  return std::nullopt;
}

std::optional<std::string> decode_queue(QueueRecord& record, bool accept_quorum,
                                        bool honor_ha_policy) {
  amqp::AmqpError error;
  const QueueArgumentsContext context{record.vhost, record.name, accept_quorum, honor_ha_policy};
  if (decode_queue_arguments(runtime::as_bytes(record.arguments), context, record.options, error)) {
    return std::nullopt;
  }
  return error.text;
}

namespace {

std::optional<std::string> fault_below_syntax_level(const PolicyRecord& record) {
  const auto limit = record.definition.find("delivery-limit");
  const bool negative =
      limit != record.definition.end() && std::get<std::int64_t>(limit->second) < 0;
  if (!negative &&
      runtime::Pattern::compile(record.pattern, runtime::Pattern::Dialect::kStrict).ok()) {
    return std::nullopt;
  }
  return fmt::format("{} needs the feature flag policy_syntax: run enable_feature_flag all",
                     negative ? "a negative delivery-limit" : "the pattern");
}

}  // namespace

std::optional<std::string> fault_of_policy(const PolicyRecord& record,
                                           runtime::FeatureLevel level) {
  std::string fault = cluster::metadata::policy_fault(record);
  if (fault.empty()) {
    const auto upstreams = record.definition.find("federation-upstream-pattern");
    if (upstreams != record.definition.end()) {
      if (auto wrong =
              fault_of_pattern(upstreams->first, std::get<std::string>(upstreams->second))) {
        return wrong;
      }
    }
    if (auto needs = cluster::metadata::policy_level_fault(record, level)) return needs;
    return level < runtime::kPolicySyntaxLevel ? fault_below_syntax_level(record) : std::nullopt;
  }
  // Lines of a report say already that something is wrong.
  if (fault.starts_with(cluster::metadata::kValidationFailed)) {
    fault.erase(0, cluster::metadata::kValidationFailed.size());
  }
  while (fault.ends_with('\n')) fault.pop_back();
  return fault;
}

std::optional<std::string> fault_of_pattern(const std::string& name, const std::string& pattern) {
  const auto compiled = runtime::Pattern::compile(pattern);
  if (compiled.ok()) return std::nullopt;
  return fmt::format("{}: {}", name, compiled.status().text());
}

std::optional<std::string> fault_of_vhost_limits(const cluster::metadata::VhostLimits& limits,
                                                 runtime::FeatureLevel level) {
  if (!limits.max_disk_bytes || level >= runtime::kDeliverySafetyLevel) return std::nullopt;
  return "max-disk-bytes needs the feature flag delivery_safety: upgrade all nodes, then run "
         "enable_feature_flag all";
}

}  // namespace ringtail::broker
