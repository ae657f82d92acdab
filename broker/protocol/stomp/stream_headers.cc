#include "broker/protocol/stomp/stream_headers.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "broker/runtime/text/parse_number.h"
#include "broker/topology/consumer_arguments.h"

namespace ringtail::broker {

namespace {

StompError invalid_stream_header(std::string_view name, std::string_view rule) {
  return {"Invalid header", fmt::format("'{}': {}\n", name, rule)};
}

std::optional<amqp::FieldValue> stream_offset_argument(std::string_view text) {
  if (parse_stream_start(text, 0)) return text;
  std::int64_t number = 0;
  if (!runtime::parse_number(text.substr(text.find('=') + 1), number) || number < 0) {
    return std::nullopt;
  }
  if (text.starts_with("offset=")) return number;
  if (text.starts_with("timestamp=")) return amqp::Timestamp{static_cast<std::uint64_t>(number)};
  return std::nullopt;
}

std::vector<std::string> split_filter_values(std::string_view text) {
  std::vector<std::string> values(1);
  for (const char c : text) {
    if (c != ',') {
      values.back() += c;
    } else if (values.size() <= queue::kStreamFilterValuesMax) {
      values.emplace_back();
    }
  }
  return values;
}

}  // namespace

StompRefusal read_stream_headers(const stomp::Frame& frame, amqp::FieldTable& arguments) {
  if (const char* name = "x-stream-offset"; const auto text = frame.find(name)) {
    const std::optional<amqp::FieldValue> offset = stream_offset_argument(*text);
    if (!offset) {
      return invalid_stream_header(
          name, fmt::format("'{}' is not first, last, next, offset=N, timestamp=SECONDS or an age "
                            "such as 1h",
                            *text));
    }
    arguments.set(name, *offset);
  }
  if (const char* name = "x-stream-offset-name"; const auto text = frame.find(name)) {
    if (const auto fault = fault_of_offset_name(*text)) return invalid_stream_header(name, *fault);
    arguments.set(name, *text);
  }
  if (const char* name = "x-stream-filter"; const auto text = frame.find(name)) {
    const std::vector<std::string> values = split_filter_values(*text);
    if (const auto fault = fault_of_filter_values(values))
      return invalid_stream_header(name, *fault);
    arguments.set(name, amqp::FieldArray({values.begin(), values.end()}));
  }
  if (const char* name = "x-stream-match-unfiltered"; const auto text = frame.find(name)) {
    const std::optional<bool> on = frame.flag(name);
    if (!on) return invalid_stream_header(name, fmt::format("'{}' is not true or false", *text));
    arguments.set(name, *on);
  }
  return std::nullopt;
}

}  // namespace ringtail::broker
