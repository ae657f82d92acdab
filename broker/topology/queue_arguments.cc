#include "broker/topology/queue_arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/routing/queue_features.h"
#include "broker/runtime/bytes.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/generated_name.h"
#include "broker/topology/mirror_arguments.h"
#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker {

using amqp::AmqpError;
using amqp::ValueView;
using cluster::metadata::PolicyValue;
using cluster::metadata::QueueOptions;
using cluster::metadata::QueueRecord;
using cluster::metadata::QueueSetting;
using cluster::metadata::QueueType;
using cluster::metadata::SettingValues;
using cluster::metadata::VhostRecord;

namespace {

constexpr std::string_view kTypeArgument = "x-queue-type";
// Some RabbitMQ releases export this for a queue without a type.
constexpr std::string_view kNoType = "undefined";

using Detail = std::optional<std::string>;  // behind the colon; none: all is well

Detail unacceptable(const ValueView& value) {
  return fmt::format("{{unacceptable_type,{}}}", amqp::type_name(value.type));
}

Detail integer_fault(const QueueSetting& setting, const ValueView& value) {
  const SettingValues& values = setting.argument_values();
  const auto number = value.as_int();
  if (!number) return fmt::format("\"expected integer, got {}\"", amqp::type_name(value.type));
  if (values.accepts(*number)) return {};
  if (*number < 0 && values.min <= 1) return fmt::format("{{value_negative,{}}}", *number);
  if (!setting.argument.fault.empty()) {
    return fmt::format(fmt::runtime(setting.argument.fault), *number);
  }
  if (*number == 0) return "{value_zero,0}";
  return fmt::format("{{{},{}}}", values.milliseconds ? "value_too_large" : "max_value_exceeded",
                     *number);
}

Detail argument_fault(const QueueSetting& setting, const ValueView& value) {
  using Type = SettingValues::Type;
  const SettingValues& values = setting.argument_values();
  if (values.type == Type::kInteger) return integer_fault(setting, value);
  if (values.type == Type::kBoolean) return value.as_bool() ? Detail() : unacceptable(value);
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  if (values.type == Type::kAge && !cluster::metadata::parse_age_ms(*text)) {
    return fmt::format("invalid_max_age: '{}' is not {}", amqp::utf8_prefix(*text, 40),
                       values.describe());
  }
  if (values.accepts(std::string(*text))) return {};
  return fmt::format(fmt::runtime(setting.argument.fault), *text);
}

// Checks one argument, if it is present, and stores it. The rules that depend on another argument
// or on the node's configuration are here; all others are in the setting's row.
Detail decode_argument(const QueueSetting& setting, std::span<const std::uint8_t> arguments,
                       const QueueArgumentsContext& context, QueueOptions& options) {
  const auto value = amqp::find_in_table(arguments, setting.name);
  if (!value) return {};
  if (setting.name == kHaPolicyArgument) {
    if (!context.honor_ha_policy) return {};
    return decode_ha_policy(arguments, *value, options.mirrors);
  }
  if (Detail fault = argument_fault(setting, *value)) {
    if (setting.argument.unchecked_by.has(options.type)) return {};
    return fault;
  }
  if (setting.name == kTypeArgument && value->as_text() == "quorum" && !context.accept_quorum) {
    return "\"queue type 'quorum' is refused by the configuration of this node\"";
  }
  if (setting.name == "x-dead-letter-routing-key" &&
      !amqp::find_in_table(arguments, "x-dead-letter-exchange")) {
    return "routing_key_but_no_dlx_defined";
  }
  if (const std::optional<PolicyValue> given = feature_value_of(*value)) {
    store_argument(setting, *given, options);
  }
  return {};
}

// Null: the type takes all of the arguments. Those of features come last, in the client's order.
const QueueSetting* first_refused_argument(std::span<const std::uint8_t> arguments,
                                           QueueType type) {
  for (const QueueSetting& setting : cluster::metadata::queue_settings()) {
    if (setting.feature.empty() && setting.argument.refused_by.has(type) &&
        amqp::find_in_table(arguments, setting.name)) {
      return &setting;
    }
  }
  amqp::TableWalk walk(arguments);
  std::string_view name;
  for (ValueView value; walk.next(name, value);) {
    const QueueSetting* const setting = cluster::metadata::find_queue_argument(name);
    if (setting != nullptr && setting->argument.refused_by.has(type)) return setting;
  }
  return nullptr;
}

AmqpError not_for_type(std::string_view argument, const std::string& resource, QueueType type) {
  return amqp::precondition_failed(fmt::format("invalid arg '{}' for {} of queue type {}", argument,
                                               resource, type_info(type).module));
}

QueueType type_of(std::span<const std::uint8_t> arguments) {
  const auto value = amqp::find_in_table(arguments, kTypeArgument);
  const auto* const known =
      cluster::metadata::find_queue_type(value ? value->as_text().value_or("") : "");
  return known == nullptr ? QueueType::kClassic : known->type;
}

// Federation needs a queue that removes what it has delivered.
bool may_default_to_stream(const QueueRecord& wanted) {
  return !wanted.name.starts_with(kGeneratedQueuePrefix) &&
         !amqp::find_in_table(runtime::as_bytes(wanted.arguments), "x-internal-purpose");
}

}  // namespace

bool decode_queue_arguments(std::span<const std::uint8_t> arguments,
                            const QueueArgumentsContext& context, QueueOptions& options,
                            AmqpError& error) {
  options = {};
  if (arguments.empty()) return true;
  const std::string resource = amqp::queue_text(context.vhost, context.queue);
  options.type = type_of(arguments);
  if (type_info(options.type).is_log) options.stream = cluster::metadata::StreamOptions{};
  const auto decodes = [&](const QueueSetting& setting) {
    const Detail fault = decode_argument(setting, arguments, context, options);
    if (fault) error = amqp::invalid_argument(setting.name, resource, *fault);
    return !fault;
  };
  // Which queue it is to be comes before everything else.
  if (!decodes(*cluster::metadata::find_queue_argument(kTypeArgument))) return false;
  for (const QueueSetting& setting : cluster::metadata::queue_settings()) {
    // refuse_feature_arguments() checks those of features, together with the queue's policy.
    if (!setting.is_argument() || setting.is_feature_argument()) continue;
    if (!setting.argument.refused_by.has(options.type) && !decodes(setting)) return false;
  }
  const QueueSetting* const refused = first_refused_argument(arguments, options.type);
  if (refused != nullptr) error = not_for_type(refused->name, resource, options.type);
  return refused == nullptr;
}

std::vector<std::string_view> compared_queue_arguments(QueueType type) {
  const auto settings = queue_settings(cluster::metadata::SettingOrder::kRedeclaration);
  std::vector<std::string_view> names;
  names.reserve(settings.size());
  for (const QueueSetting* setting : settings) {
    if (setting->argument.compared_by.has(type)) names.push_back(setting->name);
  }
  return names;
}

void settle_queue_type(const VhostRecord* vhost, const QueueRecord* current, QueueRecord& wanted,
                       std::string_view node_default) {
  const auto given = amqp::find_in_table(runtime::as_bytes(wanted.arguments), kTypeArgument);
  const bool named = given && given->as_text() != kNoType;
  if (given && !named) {
    amqp::FieldTable table = decoded(wanted.arguments);
    table.erase(kTypeArgument);
    wanted.arguments = table.encode();
  }
  const std::string_view usual = vhost != nullptr && !vhost->default_queue_type.empty()
                                     ? std::string_view(vhost->default_queue_type)
                                     : node_default;
  if (!named && !usual.empty()) {
    std::string type;
    if (current != nullptr) {
      type = current->type().name;
    } else if (wanted.durable && !wanted.exclusive() && !wanted.auto_delete &&
               (usual != "stream" || may_default_to_stream(wanted))) {
      type = usual;
    }
    if (!type.empty() && type != "classic") {
      amqp::FieldTable table = decoded(wanted.arguments);
      table.set(kTypeArgument, type);
      wanted.arguments = table.encode();
    }
  }
  const auto& info = type_info(type_of(runtime::as_bytes(wanted.arguments)));
  if (info.replicates_by_default && !info.is_log && !wanted.exclusive()) wanted.durable = true;
}

void settle_group_size(QueueRecord& wanted, std::uint32_t configured,
                       const cluster::metadata::EffectivePolicy* policy) {
  if (!wanted.type().replicates_by_default) return;
  std::uint32_t& size = wanted.options.group_size;
  if (wanted.type().is_log) {
    const std::uint64_t count =
        policy == nullptr ? 0 : policy->number("initial-cluster-size").value_or(0);
    if (count > 0) size = static_cast<std::uint32_t>(std::min<std::uint64_t>(count, UINT32_MAX));
    return;
  }
  if (size == 0) size = configured;
  const auto argument =
      amqp::find_in_table(runtime::as_bytes(wanted.arguments), "x-quorum-target-group-size");
  const std::int64_t target = argument ? argument->as_int().value_or(0) : 0;
  if (target > (size == 0 ? cluster::metadata::kDefaultGroupSize : size)) {
    size = static_cast<std::uint32_t>(std::min<std::int64_t>(target, UINT32_MAX));
  }
}

NamedExchange exchange_argument(std::span<const std::uint8_t> arguments, std::string_view key,
                                std::string& name) {
  const auto value = amqp::find_in_table(arguments, key);
  if (!value) return NamedExchange::kAbsent;
  const auto text = value->as_text();
  name = text ? std::string(*text) : amqp::type_name(value->type);
  return text ? NamedExchange::kName : NamedExchange::kWrongType;
}

}  // namespace ringtail::broker
