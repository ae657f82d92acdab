#include "broker/filter/filter_expressions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/filter/property_filter.h"
#include "broker/filter/sql_parser.h"
#include "queue/common/stream_types.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kSqlFilter = "amqp:sql-filter";
constexpr std::string_view kPropertiesFilter = "amqp:properties-filter";
constexpr std::string_view kApplicationPropertiesFilter = "amqp:application-properties-filter";
constexpr std::array<std::pair<std::uint64_t, std::string_view>, 3> kFilterCodes = {
    {{0x120, kSqlFilter}, {0x173, kPropertiesFilter}, {0x174, kApplicationPropertiesFilter}}};

class CompiledFilters final : public queue::MessageFilter {
 public:
  explicit CompiledFilters(std::string_view mqtt_exchange) : mqtt_exchange_(mqtt_exchange) {}

  runtime::Status add(std::string_view descriptor, const amqp10::Value& value) {
    if (descriptor == kPropertiesFilter) return properties_.add_properties(value);
    if (descriptor == kApplicationPropertiesFilter) {
      return properties_.add_application_properties(value);
    }
    if (!value.is_text()) return {runtime::Code::kInvalid, "the value must be a string"};
    runtime::Result<SqlExpression> parsed = parse_sql(value.data);
    RT_TRY(parsed.status());
    sql_ = std::move(parsed).value();
    return {};
  }

  bool matches(const queue::Message& message, std::uint64_t now_ms) const override {
    MessageFields fields(message, mqtt_exchange_);
    return sql_ ? sql_->evaluate(fields, now_ms) == FilterValue(true) : properties_.matches(fields);
  }

 private:
  std::string mqtt_exchange_;
  PropertyFilter properties_;
  std::optional<SqlExpression> sql_;
};

}  // namespace

std::string_view filter_descriptor(const amqp10::Value& filter) {
  if (!filter.descriptor) return {};
  for (const auto& [code, name] : kFilterCodes) {
    if (filter.descriptor == code) return name;
  }
  const amqp10::Value descriptor = amqp10::value_of(filter.encoded.substr(1));
  return descriptor.is_text() ? descriptor.data : std::string_view();
}

bool is_filter_expression(std::string_view descriptor) {
  return std::ranges::any_of(kFilterCodes,
                             [descriptor](const auto& one) { return one.second == descriptor; });
}

runtime::Result<std::unique_ptr<queue::MessageFilter>> compile_filters(
    std::string_view encoded, std::string_view mqtt_exchange) {
  using runtime::Code;
  using runtime::Status;
  if (encoded.size() > queue::kStreamFilterBytesMax) {
    return Status(Code::kInvalid, fmt::format("the filters have {} bytes; the limit is {}",
                                              encoded.size(), queue::kStreamFilterBytesMax));
  }
  auto compiled = std::make_unique<CompiledFilters>(mqtt_exchange);
  std::vector<std::string_view> seen;
  while (!encoded.empty()) {
    amqp10::Value value;
    const bool valid = amqp10::read_value(encoded, value) && amqp10::is_valid(value);
    const std::string_view name = valid ? filter_descriptor(value) : "";
    if (!is_filter_expression(name)) return Status(Code::kInvalid, "a filter is malformed");
    if (std::ranges::count(seen, name) != 0) {
      return Status(Code::kInvalid, fmt::format("{} is given twice", name));
    }
    seen.push_back(name);
    if (seen.size() > 1 && std::ranges::count(seen, kSqlFilter) != 0) {
      return Status(Code::kInvalid, "an SQL filter cannot be combined with property filters");
    }
    RT_TRY(compiled->add(name, value).within(std::string(name)));
  }
  return std::unique_ptr<queue::MessageFilter>(std::move(compiled));
}

}  // namespace ringtail::broker
