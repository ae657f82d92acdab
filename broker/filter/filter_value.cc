#include "broker/filter/filter_value.h"

#include <cmath>

namespace ringtail::broker {

namespace {

// Results up to this size are exact. Larger ones become doubles, so that no integer overflows.
constexpr long double kExactResultMax = 0x1p120L;

// A long double holds every 64-bit integer exactly.
std::optional<long double> real_of(const FilterValue& value) {
  if (const auto* integer = std::get_if<FilterInteger>(&value)) {
    return static_cast<long double>(*integer);
  }
  if (const auto* real = std::get_if<double>(&value)) return *real;
  return std::nullopt;
}

template <typename Number>
Number add_subtract_or_multiply(char operation, Number left, Number right) {
  return operation == '+' ? left + right : operation == '-' ? left - right : left * right;
}

}  // namespace

FilterValue filter_number(double number) {
  return std::isfinite(number) ? FilterValue(number) : FilterValue();
}

FilterValue filter_value_of(const amqp10::Value& value) {
  using amqp10::Type;
  if (value.descriptor) return {};
  switch (value.type) {
    case Type::kBoolean:
      return value.as_unsigned() != 0;
    case Type::kUbyte:
    case Type::kUshort:
    case Type::kUint:
    case Type::kUlong:
    case Type::kChar:
      return FilterInteger{value.as_unsigned()};
    case Type::kByte:
    case Type::kShort:
    case Type::kInt:
    case Type::kLong:
    case Type::kTimestamp:
      return FilterInteger{value.as_signed()};
    case Type::kFloat:
    case Type::kDouble:
      return filter_number(value.as_double());
    case Type::kUuid:
    case Type::kBinary:
    case Type::kString:
    case Type::kSymbol:
      return value.data;
    default:
      return {};
  }
}

std::partial_ordering filter_order(const FilterValue& left, const FilterValue& right) {
  if (left.index() == right.index()) {
    if (const auto* bytes = std::get_if<std::string_view>(&left)) {
      return bytes->compare(std::get<std::string_view>(right)) <=> 0;
    }
    if (const auto* integer = std::get_if<FilterInteger>(&left)) {
      return *integer <=> std::get<FilterInteger>(right);
    }
  }
  const std::optional<long double> first = real_of(left);
  const std::optional<long double> second = real_of(right);
  return first && second ? *first <=> *second : std::partial_ordering::unordered;
}

bool filter_equal(const FilterValue& left, const FilterValue& right) {
  if (std::holds_alternative<bool>(left)) return left == right;
  return filter_order(left, right) == std::partial_ordering::equivalent;
}

FilterValue filter_arithmetic(char operation, const FilterValue& left, const FilterValue& right) {
  const std::optional<long double> first = real_of(left);
  const std::optional<long double> second = real_of(right);
  if (!first || !second) return {};
  const auto* const first_integer = std::get_if<FilterInteger>(&left);
  const auto* const second_integer = std::get_if<FilterInteger>(&right);
  const bool integers = first_integer != nullptr && second_integer != nullptr;
  if (operation == '/' || operation == '%') {
    if (*second == 0) return {};
    if (operation == '/') {
      return filter_number(static_cast<double>(*first) / static_cast<double>(*second));
    }
    return integers ? FilterValue(*first_integer % *second_integer) : FilterValue();
  }
  if (integers &&
      std::abs(add_subtract_or_multiply(operation, *first, *second)) <= kExactResultMax) {
    return add_subtract_or_multiply(operation, *first_integer, *second_integer);
  }
  return filter_number(add_subtract_or_multiply(operation, static_cast<double>(*first),
                                                static_cast<double>(*second)));
}

}  // namespace ringtail::broker
