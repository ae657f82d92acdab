#include "broker/topology/consumer_arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp091/utf8.h"
#include "cluster/metadata/queue_options.h"

namespace ringtail::broker {

namespace {

// Each method decodes one argument, and returns what is wrong with it, if anything.
struct ConsumerDecoder {
  using Fault = std::optional<std::string>;
  using Kind = queue::StreamStart::Kind;

  static Fault wrong_type(const amqp::ValueView& value) {
    return fmt::format("{{unacceptable_type,{}}}", amqp::type_name(value.type));
  }

  Fault priority(const amqp::ValueView& value) {
    const auto number = value.as_int();
    if (!number) return fmt::format("\"expected integer, got {}\"", amqp::type_name(value.type));
    out.priority =
        static_cast<std::int32_t>(std::clamp<std::int64_t>(*number, INT32_MIN, INT32_MAX));
    return {};
  }

  Fault timeout(const amqp::ValueView& value) {
    const auto number = value.as_int();
    if (!number) return wrong_type(value);
    if (*number < 1) return fmt::format("a timeout is at least 1 ms, not {}", *number);
    out.timeout_ms = static_cast<std::uint64_t>(*number);
    return {};
  }

  // The protocol reads it.
  Fault cancel_on_failover(const amqp::ValueView& value) {
    return value.as_bool() ? Fault() : wrong_type(value);
  }

  Fault offset(const amqp::ValueView& value) {
    if (const auto number = value.as_int()) {
      out.stream.start = {Kind::kOffset,
                          static_cast<std::uint64_t>(std::max<std::int64_t>(*number, 0))};
    } else if (const auto seconds = value.as_timestamp()) {
      out.stream.start = {Kind::kTime, std::min<std::uint64_t>(*seconds, INT64_MAX / 1000) * 1000};
    } else if (const auto text = value.as_text()) {
      const std::optional<queue::StreamStart> start = parse_stream_start(*text, now_ms);
      if (!start) {
        return fmt::format(
            "'{}' is not first, last, next or an age such as 1h, and an offset must "
            "be an integer",
            amqp::utf8_prefix(*text, 40));
      }
      out.stream.start = *start;
    } else {
      return wrong_type(value);
    }
    return {};
  }

  Fault offset_name(const amqp::ValueView& value) {
    const auto text = value.as_text();
    if (!text) return wrong_type(value);
    out.stream.offset_name = *text;
    return fault_of_offset_name(*text);
  }

  Fault filter(const amqp::ValueView& value) {
    std::vector<std::string>& values = out.stream.filter_values;
    if (const auto text = value.as_text()) {
      values.emplace_back(*text);
    } else if (const auto items = value.as_array()) {
      amqp::ArrayWalk walk(*items);
      for (amqp::ValueView item; walk.next(item);) {
        const auto one = item.as_text();
        if (!one) return wrong_type(item);
        values.emplace_back(*one);
      }
    } else {
      return wrong_type(value);
    }
    return fault_of_filter_values(values);
  }

  Fault match_unfiltered(const amqp::ValueView& value) {
    const auto on = value.as_bool();
    out.stream.match_unfiltered = on.value_or(false);
    return on ? Fault() : wrong_type(value);
  }

  ConsumerArguments& out;
  std::uint64_t now_ms;
};

struct ConsumerArgument {
  enum class Use : std::uint8_t { kDecoded, kRefused, kIgnored };

  std::string_view name;
  ConsumerDecoder::Fault (ConsumerDecoder::*decode)(const amqp::ValueView&);
  Use on_stream;
  Use on_queue;
};

// warn_of_consumer() logs those that are ignored.
constexpr auto kConsumerArguments = [] {
  using enum ConsumerArgument::Use;
  return std::to_array<ConsumerArgument>({
      {"x-priority", &ConsumerDecoder::priority, kRefused, kDecoded},
      {"x-cancel-on-ha-failover", &ConsumerDecoder::cancel_on_failover, kDecoded, kDecoded},
      {"x-consumer-timeout", &ConsumerDecoder::timeout, kDecoded, kDecoded},
      {"x-stream-offset", &ConsumerDecoder::offset, kDecoded, kRefused},
      {"x-stream-offset-name", &ConsumerDecoder::offset_name, kDecoded, kRefused},
      {"x-stream-filter", &ConsumerDecoder::filter, kDecoded, kIgnored},
      {"x-stream-match-unfiltered", &ConsumerDecoder::match_unfiltered, kDecoded, kIgnored},
  });
}();

}  // namespace

bool decode_consumer_arguments(std::span<const std::uint8_t> arguments, std::string_view vhost,
                               std::string_view queue, cluster::metadata::QueueType type,
                               ConsumerArguments& out, amqp::AmqpError& error,
                               std::uint64_t now_ms) {
  using Use = ConsumerArgument::Use;
  if (arguments.empty()) return true;
  const cluster::metadata::QueueTypeInfo& info = type_info(type);
  ConsumerDecoder decoder{out, now_ms};
  for (const ConsumerArgument& argument : kConsumerArguments) {
    const Use use = info.is_log ? argument.on_stream : argument.on_queue;
    const auto value = amqp::find_in_table(arguments, argument.name);
    if (!value || use == Use::kIgnored) continue;
    if (use == Use::kRefused) {
      error = amqp::precondition_failed(fmt::format("invalid arg '{}' for {} of queue type {}",
                                                    argument.name, amqp::queue_text(vhost, queue),
                                                    info.module));
      return false;
    }
    if (const auto fault = (decoder.*argument.decode)(*value)) {
      error = amqp::invalid_argument(argument.name, amqp::queue_text(vhost, queue), *fault);
      return false;
    }
  }
  return true;
}

// In RabbitMQ's order. It ignores `exclusive`.
std::optional<amqp::AmqpError> refuse_stream_consumer(std::string_view vhost,
                                                      std::string_view stream,
                                                      const PacedConsumer& consumer) {
  if (consumer.prefetch == 0) {
    return amqp::precondition_failed("consumer prefetch count is not set for stream " +
                                     amqp::queue_text(vhost, stream));
  }
  if (consumer.no_ack) return amqp::not_for_streams("automatic acknowledgement", vhost, stream);
  if (consumer.global_prefetch != 0) return amqp::not_for_streams("global qos", vhost, stream);
  if (consumer.exclusive) {
    return amqp::precondition_failed("a consumer cannot be exclusive on stream " +
                                     amqp::queue_text(vhost, stream));
  }
  return std::nullopt;
}

std::optional<queue::StreamStart> parse_stream_start(std::string_view text, std::uint64_t now_ms) {
  using Kind = queue::StreamStart::Kind;
  if (text == "first") return queue::StreamStart{Kind::kFirst};
  if (text == "last") return queue::StreamStart{Kind::kLast};
  if (text == "next") return queue::StreamStart{Kind::kNext};
  const std::optional<std::uint64_t> age_ms = cluster::metadata::parse_age_ms(text);
  if (!age_ms) return std::nullopt;
  return queue::StreamStart{Kind::kTime, now_ms - std::min(now_ms, *age_ms)};
}

std::optional<std::string> fault_of_filter_values(std::span<const std::string> values) {
  if (values.empty() || values.size() > queue::kStreamFilterValuesMax) {
    return fmt::format("a filter has 1 to {} values", queue::kStreamFilterValuesMax);
  }
  for (const std::string& value : values) {
    if (value.size() <= queue::kStreamNameMax) continue;
    return fmt::format("a filter value has at most {} bytes, not {}", queue::kStreamNameMax,
                       value.size());
  }
  return std::nullopt;
}

std::optional<std::string> fault_of_offset_name(std::string_view name) {
  if (name.empty() || name.size() > queue::kStreamNameMax) {
    return fmt::format("the name has 1 to {} bytes, not {}", queue::kStreamNameMax, name.size());
  }
  if (!amqp::valid_utf8(name)) return "the name is not UTF-8";
  return std::nullopt;
}

}  // namespace ringtail::broker
