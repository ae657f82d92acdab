#include "broker/filter/property_filter.h"

#include <fmt/format.h>

#include <utility>

#include "broker/codec/amqp091/utf8.h"

namespace ringtail::broker {

namespace {

runtime::Status field_error(std::string_view name, std::string_view problem) {
  constexpr std::size_t kQuotedMax = 60;
  return {runtime::Code::kInvalid,
          fmt::format("field '{}' {}", amqp::utf8_prefix(name, kQuotedMax), problem)};
}

runtime::Status check_filter_map(const amqp10::Value& map) {
  const std::size_t fields = amqp10::Items(map).left() / 2;
  if (map.type != amqp10::Type::kMap || fields == 0 || fields > kFilterFieldsMax) {
    return {runtime::Code::kInvalid,
            fmt::format("the value must be a map of 1 to {} fields", kFilterFieldsMax)};
  }
  amqp10::Items items(map);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    if (!key.is_text()) return {runtime::Code::kInvalid, "a field's name must be text"};
  }
  return {};
}

// Null, or what the value must be. As elsewhere, strings may stand for symbols and the reverse, and
// unsigned integers for each other.
const char* unmet_field_type(amqp10::Type type, const amqp10::Value& value) {
  using amqp10::Type;
  switch (type) {
    case Type::kBinary:
      return value.type == type ? nullptr : "must be binary data";
    case Type::kTimestamp:
      return value.type == type ? nullptr : "must be a timestamp";
    case Type::kUint:
      return value.is_unsigned() ? nullptr : "must be an unsigned integer";
    case Type::kString:
    case Type::kSymbol:
      return value.is_text() ? nullptr : "must be text";
    default:
      return value.is_text() || value.is_unsigned() || value.type == Type::kBinary ||
                     value.type == Type::kUuid
                 ? nullptr
                 : "must be a string, an unsigned integer, a UUID or binary data";
  }
}

}  // namespace

runtime::Status PropertyFilter::add_properties(const amqp10::Value& map) {
  RT_TRY(check_filter_map(map));
  amqp10::Items items(map);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    const std::optional<std::size_t> property = find_property_field(key.data);
    if (!property) return field_error(key.data, "is not one of a message's properties");
    if (const char* problem = unmet_field_type(kPropertyFields.at(*property).type, value)) {
      return field_error(key.data, problem);
    }
    RT_TRY(add({property, std::string(key.data)}, value));
  }
  return {};
}

runtime::Status PropertyFilter::add_application_properties(const amqp10::Value& map) {
  RT_TRY(check_filter_map(map));
  amqp10::Items items(map);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    RT_TRY(add({std::nullopt, std::string(key.data)}, value));
  }
  return {};
}

runtime::Status PropertyFilter::add(Condition condition, const amqp10::Value& wanted) {
  const FilterValue value = filter_value_of(wanted);
  if (const auto* const bytes = std::get_if<std::string_view>(&value)) {
    std::string_view text = *bytes;
    condition.test = Test::kBytes;
    if (wanted.type == amqp10::Type::kString && text.starts_with('&')) {
      if (text.starts_with("&p:")) condition.test = Test::kPrefix;
      if (text.starts_with("&s:")) condition.test = Test::kSuffix;
      if (condition.test == Test::kBytes && !text.starts_with("&&")) {
        return field_error(condition.name, "has an unknown modifier; there are &p:, &s: and &&");
      }
      text.remove_prefix(condition.test == Test::kBytes ? 1 : 3);
    }
    condition.bytes = text;
  } else if (!is_null(value)) {
    condition.test = Test::kValue;
    condition.value = value;
  } else if (!wanted.is_null()) {
    return field_error(condition.name, "must be null, a boolean, a number, text or binary data");
  }
  conditions_.push_back(std::move(condition));
  return {};
}

bool PropertyFilter::Condition::matches(const FilterValue& given) const {
  if (test == Test::kPresent) return !is_null(given);
  if (test == Test::kValue) return filter_equal(value, given);
  const auto* const text = std::get_if<std::string_view>(&given);
  if (text == nullptr) return false;
  return test == Test::kPrefix   ? text->starts_with(bytes)
         : test == Test::kSuffix ? text->ends_with(bytes)
                                 : *text == bytes;
}

std::optional<bool> PropertyFilter::matches(MessageFields& fields, std::size_t& next,
                                            std::int64_t& budget) const {
  for (const std::size_t begin = next; next < conditions_.size(); ++next) {
    if (budget <= 0 && next > begin) return std::nullopt;
    budget -= static_cast<std::int64_t>(fields.lookup_cost());
    const Condition& one = conditions_[next];
    if (!one.matches(one.property ? fields.property(*one.property)
                                  : fields.application_property(one.name))) {
      return false;
    }
  }
  return true;
}

}  // namespace ringtail::broker
