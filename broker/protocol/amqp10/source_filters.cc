#include "broker/protocol/amqp10/source_filters.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "broker/codec/amqp091/utf8.h"
#include "broker/filter/filter_expressions.h"
#include "broker/topology/consumer_arguments.h"

namespace ringtail::broker {

namespace {

// Each method reads one of RabbitMQ's own filters, and returns what is wrong with it, if anything.
struct SourceFilterReader {
  using Fault = std::optional<std::string>;
  using Kind = queue::StreamStart::Kind;
  using Type = amqp10::Type;

  Fault offset_spec(const amqp10::Value& value) {
    const bool is_time = value.type == Type::kTimestamp;
    std::optional<queue::StreamStart> start;
    if (value.is_text()) {
      start = parse_stream_start(value.data, now_ms);
    } else if (value.is_unsigned()) {
      start = {Kind::kOffset, value.as_unsigned()};
    } else if (is_time || (value.type >= Type::kByte && value.type <= Type::kLong)) {
      start = {is_time ? Kind::kTime : Kind::kOffset,
               static_cast<std::uint64_t>(std::max<std::int64_t>(value.as_signed(), 0))};
    }
    if (!start) {
      return fmt::format("'{}' is not first, last, next, an offset, a timestamp or an age like 1h",
                         value.is_text() ? amqp::utf8_prefix(value.data, 40) : "its value");
    }
    reading.start = *start;
    return {};
  }

  Fault offset_name(const amqp10::Value& value) {
    if (!value.is_text()) return "the value must be a string";
    reading.offset_name = value.data;
    return fault_of_offset_name(value.data);
  }

  Fault filter_values(const amqp10::Value& value) {
    constexpr const char* kRule = "the value must be a string or a list of strings";
    if (value.is_text()) {
      reading.filter_values.emplace_back(value.data);
    } else if (value.type != Type::kList && value.type != Type::kArray) {
      return kRule;
    }
    amqp10::Items items(value);
    for (amqp10::Value item; items.next(item);) {
      if (!item.is_text()) return kRule;
      reading.filter_values.emplace_back(item.data);
    }
    return fault_of_filter_values(reading.filter_values);
  }

  Fault match_unfiltered(const amqp10::Value& value) {
    if (value.type != Type::kBoolean) return "the value must be a boolean";
    reading.match_unfiltered = value.as_unsigned() != 0;
    return {};
  }

  queue::StreamReading& reading;
  std::uint64_t now_ms;
};

struct SourceFilter {
  std::string_view name;
  SourceFilterReader::Fault (SourceFilterReader::*read)(const amqp10::Value&);
};
constexpr std::array<SourceFilter, 4> kSourceFilters = {{
    {"rabbitmq:stream-offset-spec", &SourceFilterReader::offset_spec},
    {"rabbitmq:stream-offset-name", &SourceFilterReader::offset_name},
    {"rabbitmq:stream-filter", &SourceFilterReader::filter_values},
    {"rabbitmq:stream-match-unfiltered", &SourceFilterReader::match_unfiltered},
}};

}  // namespace

Amqp10Refusal read_source_filters(const amqp10::Value& filters, std::uint64_t now_ms,
                                  queue::StreamReading& reading) {
  constexpr const char* kInvalid = "amqp:invalid-field";
  if (filters.type != amqp10::Type::kMap) return Amqp10Error{kInvalid, "'filter' must be a map"};
  SourceFilterReader reader{reading, now_ms};
  std::vector<std::string_view> seen;
  amqp10::Items items(filters);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    if (value.is_null()) continue;
    const std::string_view key_text = key.is_text() ? key.data : "";
    // Like RabbitMQ, this takes its own filters without a descriptor too, by their key.
    const std::string_view name = value.descriptor ? filter_descriptor(value) : key_text;
    if (value.descriptor && is_filter_expression(name)) {
      reading.filter += value.encoded;
      continue;
    }
    const auto* const known = std::ranges::find(kSourceFilters, name, &SourceFilter::name);
    if (known == kSourceFilters.end()) {
      return Amqp10Error{
          "amqp:not-implemented",
          fmt::format("filter '{}' has {} descriptor", amqp::utf8_prefix(key_text, 80),
                      value.descriptor ? "an unsupported" : "no")};
    }
    if (std::ranges::count(seen, name) != 0) {
      return Amqp10Error{kInvalid, fmt::format("{} is given twice", name)};
    }
    seen.push_back(name);
    if (const auto fault = (reader.*known->read)(value)) {
      return Amqp10Error{kInvalid, fmt::format("{}: {}", name, *fault)};
    }
  }
  const auto compiled = compile_filters(reading.filter, {});
  return compiled.ok() ? Amqp10Refusal() : Amqp10Error{kInvalid, compiled.status().text()};
}

}  // namespace ringtail::broker
