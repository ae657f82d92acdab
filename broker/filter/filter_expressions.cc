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

  std::optional<bool> matches(const queue::Message& message, std::uint64_t now_ms,
                              std::int64_t& budget) override {
    MessageFields fields(message, mqtt_exchange_);
    const std::optional<bool> found = sql_ ? evaluate_sql(fields, now_ms, budget)
                                           : properties_.matches(fields, next_property_, budget);
    if (found) restart();
    return found;
  }

  void restart() override {
    next_property_ = 0;
    progress_.restart();
  }

 private:
  std::optional<bool> evaluate_sql(MessageFields& fields, std::uint64_t now_ms,
                                   std::int64_t& budget) {
    progress_.begin_slice(budget);
    const FilterValue value = sql_->evaluate(fields, now_ms, progress_);
    budget = progress_.budget();
    if (progress_.is_suspended()) return std::nullopt;
    return value == FilterValue(true);
  }

  std::string mqtt_exchange_;
  PropertyFilter properties_;
  std::size_t next_property_ = 0;
  std::optional<SqlExpression> sql_;
  FilterProgress progress_;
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
