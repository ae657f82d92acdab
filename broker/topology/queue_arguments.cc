#include "broker/topology/queue_arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "broker/codec/amqp091/field_table.h"
#include "broker/routing/queue_features.h"
#include "broker/runtime/bytes.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/generated_name.h"
#include "broker/topology/mirror_arguments.h"
#include "cluster/metadata/placement/quorum_group.h"

namespace ringtail::broker {

using amqp::AmqpError;
using amqp::ValueView;
using cluster::metadata::Overflow;
using cluster::metadata::QueueOptions;
using cluster::metadata::QueueRecord;
using cluster::metadata::QueueType;
using cluster::metadata::VhostRecord;

namespace {

// RabbitMQ 3.10's longest time to live of a queue: ten years of 365 days.
constexpr std::int64_t kExpiryMaxMs = 315'360'000'000;
constexpr std::int64_t kPriorityMax = 255;
constexpr std::int64_t kSegmentBytesMax = 3'000'000'000;
constexpr std::int64_t kFilterBytesMin = 16;
constexpr std::int64_t kFilterBytesMax = 255;

constexpr std::string_view kTypeArgument = "x-queue-type";
// Some RabbitMQ releases export this for a queue without a type.
constexpr std::string_view kNoType = "undefined";

using Detail = std::optional<std::string>;  // behind the colon; none: all is well

Detail unacceptable(const ValueView& value) {
  return fmt::format("{{unacceptable_type,{}}}", amqp::type_name(value.type));
}

Detail not_an_integer(const ValueView& value) {
  return fmt::format("\"expected integer, got {}\"", amqp::type_name(value.type));
}

Detail take_count(const ValueView& value, std::int64_t& out) {
  const auto number = value.as_int();
  if (!number) return not_an_integer(value);
  if (*number < 0) return fmt::format("{{value_negative,{}}}", *number);
  out = *number;
  return {};
}

Detail take_milliseconds(const ValueView& value, std::int64_t& out) {
  if (auto fault = take_count(value, out)) return fault;
  if (out > kExpiryMaxMs) return fmt::format("{{value_too_large,{}}}", out);
  return {};
}

template <std::size_t kSize>
bool one_of(std::string_view text, const std::array<std::string_view, kSize>& known) {
  return std::find(known.begin(), known.end(), text) != known.end();
}

// --- one function per argument ------------------------------------------------------------------

struct Decoding {
  const QueueArgumentsContext& context;
  QueueOptions& options;
  std::span<const std::uint8_t> arguments;
};

Detail expires(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_milliseconds(value, number)) return fault;
  if (number == 0) return "{value_zero,0}";
  decoding.options.expires_ms = static_cast<std::uint64_t>(number);
  return {};
}

Detail message_ttl(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_milliseconds(value, number)) return fault;
  decoding.options.message_ttl_ms = static_cast<std::uint64_t>(number);
  return {};
}

Detail ha_policy(Decoding& decoding, const ValueView& value) {
  if (!decoding.context.honor_ha_policy) return {};
  return decode_ha_policy(decoding.arguments, value, decoding.options.mirrors);
}

Detail min_in_sync(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  if (number == 0) return "{value_zero,0}";
  decoding.options.min_in_sync = static_cast<std::uint64_t>(number);
  return {};
}

Detail dead_letter_exchange(Decoding& decoding, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  decoding.options.dead_letter_exchange = std::string(*text);
  return {};
}

Detail dead_letter_routing_key(Decoding& decoding, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  if (!amqp::find_in_table(decoding.arguments, "x-dead-letter-exchange")) {
    return "routing_key_but_no_dlx_defined";
  }
  decoding.options.dead_letter_routing_key = std::string(*text);
  return {};
}

// DeadLetters::is_at_least_once() reads it.
Detail dead_letter_strategy(Decoding&, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  static constexpr std::array<std::string_view, 2> kKnown = {"at-most-once", "at-least-once"};
  if (!one_of(*text, kKnown)) return "invalid_dlx_strategy";
  return {};
}

Detail max_length(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  decoding.options.max_length = static_cast<std::uint64_t>(number);
  return {};
}

Detail max_length_bytes(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  decoding.options.max_length_bytes = static_cast<std::uint64_t>(number);
  return {};
}

// Where messages lie is not the client's to say: checked and forgotten.
Detail max_in_memory(Decoding&, const ValueView& value) {
  std::int64_t number = 0;
  return take_count(value, number);
}

Detail max_priority(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  if (number > kPriorityMax) return fmt::format("{{max_value_exceeded,{}}}", number);
  decoding.options.max_priority = static_cast<std::uint8_t>(number);
  return {};
}

Detail overflow(Decoding& decoding, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  if (*text == "drop-head") {
    decoding.options.overflow = Overflow::kDropHead;
  } else if (*text == "reject-publish") {
    decoding.options.overflow = Overflow::kRejectPublish;
  } else if (*text == "reject-publish-dlx") {
    decoding.options.overflow = Overflow::kRejectPublishDlx;
  } else {
    return "invalid_overflow";
  }
  return {};
}

Detail queue_mode(Decoding&, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  static constexpr std::array<std::string_view, 2> kKnown = {"default", "lazy"};
  if (!one_of(*text, kKnown)) return fmt::format("\"unsupported queue mode '{}'\"", *text);
  return {};
}

Detail queue_version(Decoding&, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  if (number != 1 && number != 2) return fmt::format("\"unsupported queue version '{}'\"", number);
  return {};
}

Detail single_active_consumer(Decoding& decoding, const ValueView& value) {
  const auto on = value.as_bool();
  if (!on) return unacceptable(value);
  decoding.options.single_active_consumer = *on;
  return {};
}

Detail queue_type(Decoding& decoding, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  if (*text == "quorum" && !decoding.context.accept_quorum) {
    return "\"queue type 'quorum' is refused by the configuration of this node\"";
  }
  if (cluster::metadata::find_queue_type(*text) == nullptr && *text != kNoType) {
    return fmt::format("\"unsupported queue type '{}'\"", *text);
  }
  return {};
}

Detail initial_group_size(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  if (number == 0) return "{value_zero,0}";
  decoding.options.group_size =
      static_cast<std::uint32_t>(std::min<std::int64_t>(number, UINT32_MAX));
  return {};
}

Detail delivery_limit(Decoding& decoding, const ValueView& value) {
  const auto number = value.as_int();
  if (!number) return not_an_integer(value);
  if (*number >= 0) decoding.options.delivery_limit = static_cast<std::uint64_t>(*number);
  return {};
}

// placed() reads it.
Detail locator(Decoding&, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  static constexpr std::array<std::string_view, 5> kKnown = {"client-local", "balanced", "random",
                                                             "least-leaders", "min-masters"};
  if (!one_of(*text, kKnown)) return "invalid_queue_locator_arg";
  return {};
}

// RabbitMQ 3.10 stores it and looks at nothing.
Detail consumer_timeout(Decoding& decoding, const ValueView& value) {
  const auto number = value.as_int();
  if (number && *number > 0) {
    decoding.options.consumer_timeout_ms = static_cast<std::uint64_t>(*number);
  }
  return {};
}

Detail max_age(Decoding& decoding, const ValueView& value) {
  const auto text = value.as_text();
  if (!text) return unacceptable(value);
  const auto ms = cluster::metadata::parse_age_ms(*text);
  if (!ms) {
    return fmt::format("invalid_max_age: '{}' is not a positive number with Y, M, D, h, m or s",
                       amqp::utf8_prefix(*text, 40));
  }
  decoding.options.stream->max_age_ms = *ms;
  return {};
}

Detail segment_size(Decoding& decoding, const ValueView& value) {
  std::int64_t number = 0;
  if (auto fault = take_count(value, number)) return fault;
  if (number > kSegmentBytesMax) return fmt::format("{{max_value_exceeded,{}}}", number);
  decoding.options.stream->segment_bytes = static_cast<std::uint64_t>(number);
  return {};
}

// Other types of queue store it and do not look at it.
Detail filter_size(Decoding& decoding, const ValueView& value) {
  if (!decoding.options.stream) return {};
  const auto number = value.as_int();
  if (!number) return not_an_integer(value);
  if (*number < kFilterBytesMin || *number > kFilterBytesMax) {
    return fmt::format("\"expected {} to {}, got {}\"", kFilterBytesMin, kFilterBytesMax, *number);
  }
  decoding.options.stream->filter_bytes = static_cast<std::uint32_t>(*number);
  return {};
}

// --- the table ----------------------------------------------------------------------------------

struct Argument {
  std::string_view name;
  Detail (*decode)(Decoding&, const ValueView&);
};

// In RabbitMQ's order of checks; what a type does not take comes last, in the order of the table.
constexpr std::array<Argument, 26> kArguments = {{
    {"x-expires", expires},
    {"x-message-ttl", message_ttl},
    {kHaPolicyArgument, ha_policy},
    {"x-dead-letter-exchange", dead_letter_exchange},
    {"x-dead-letter-routing-key", dead_letter_routing_key},
    {"x-dead-letter-strategy", dead_letter_strategy},
    {"x-max-length", max_length},
    {"x-max-length-bytes", max_length_bytes},
    {"x-max-priority", max_priority},
    {"x-overflow", overflow},
    {"x-queue-mode", queue_mode},
    {"x-queue-master-locator", locator},
    {"x-queue-version", queue_version},
    {"x-single-active-consumer", single_active_consumer},
    {kTypeArgument, queue_type},
    {"x-delivery-limit", delivery_limit},
    {"x-max-in-memory-length", max_in_memory},
    {"x-max-in-memory-bytes", max_in_memory},
    {"x-quorum-initial-group-size", initial_group_size},
    {"x-queue-leader-locator", locator},
    {"x-consumer-timeout", consumer_timeout},
    {"x-ha-min-in-sync", min_in_sync},
    {"x-max-age", max_age},
    {"x-stream-max-segment-size-bytes", segment_size},
    {"x-stream-filter-size-bytes", filter_size},
    {"x-initial-cluster-size", initial_group_size},
}};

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

bool taken_by(const Argument& argument, QueueType type) {
  return std::ranges::count(type_info(type).refused_arguments, argument.name) == 0;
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
  Decoding decoding{context, options, arguments};
  // Which queue it is to be comes before everything else.
  if (const auto type = amqp::find_in_table(arguments, kTypeArgument)) {
    if (const Detail fault = queue_type(decoding, *type)) {
      error = amqp::invalid_argument(kTypeArgument, resource, *fault);
      return false;
    }
  }
  for (const Argument& argument : kArguments) {
    if (argument.name == kTypeArgument || !taken_by(argument, options.type)) continue;
    const auto value = amqp::find_in_table(arguments, argument.name);
    if (!value) continue;
    if (const Detail fault = argument.decode(decoding, *value)) {
      error = amqp::invalid_argument(argument.name, resource, *fault);
      return false;
    }
  }
  for (const Argument& argument : kArguments) {
    if (taken_by(argument, options.type) || !amqp::find_in_table(arguments, argument.name)) {
      continue;
    }
    error = not_for_type(argument.name, resource, options.type);
    return false;
  }
  if (const auto feature = first_feature_argument(arguments); feature && options.stream) {
    error = not_for_type(*feature, resource, options.type);
    return false;
  }
  return true;
}

std::span<const std::string_view> compared_queue_arguments(QueueType type) {
  return type_info(type).compared_arguments;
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
