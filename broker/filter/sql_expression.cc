#include "broker/filter/sql_expression.h"

#include <algorithm>

namespace ringtail::broker {

namespace {

// None: unknown, as is every value that is not a boolean.
std::optional<bool> truth_of(const FilterValue& value) {
  const bool* const truth = std::get_if<bool>(&value);
  return truth == nullptr ? std::nullopt : std::optional(*truth);
}

FilterValue value_of_truth(std::optional<bool> truth) {
  return truth ? FilterValue(*truth) : FilterValue();
}

// As in RabbitMQ, values of different types are unequal and unordered, not unknown.
FilterValue sql_comparison(SqlExpression::Kind kind, const FilterValue& left,
                           const FilterValue& right) {
  using Kind = SqlExpression::Kind;
  if (is_null(left) || is_null(right)) return {};
  if (kind == Kind::kEqual) return filter_equal(left, right);
  if (kind == Kind::kNotEqual) return !filter_equal(left, right);
  const std::partial_ordering order = filter_order(left, right);
  return kind == Kind::kLess          ? std::is_lt(order)
         : kind == Kind::kLessOrEqual ? std::is_lteq(order)
         : kind == Kind::kGreater     ? std::is_gt(order)
                                      : std::is_gteq(order);
}

}  // namespace

FilterValue SqlExpression::evaluate(MessageFields& fields, std::uint64_t now_ms) const {
  const FilterValue first = operands.empty() ? FilterValue() : operands[0].evaluate(fields, now_ms);
  switch (kind) {
    case Kind::kConstant:
      return constant;
    case Kind::kBytes:
      return std::string_view(text);
    case Kind::kPriority:
      return fields.priority();
    case Kind::kProperty:
      return fields.property(property);
    case Kind::kApplicationProperty:
      return fields.application_property(text);
    case Kind::kNow:
      return FilterInteger{now_ms};
    case Kind::kAnd:
    case Kind::kOr: {
      const bool decisive = kind == Kind::kOr;
      if (truth_of(first) == decisive) return decisive;
      const std::optional<bool> second = truth_of(operands[1].evaluate(fields, now_ms));
      return second == decisive || truth_of(first) ? value_of_truth(second) : FilterValue();
    }
    case Kind::kNot: {
      const std::optional<bool> truth = truth_of(first);
      return truth ? FilterValue(!*truth) : FilterValue();
    }
    case Kind::kEqual:
    case Kind::kNotEqual:
    case Kind::kLess:
    case Kind::kLessOrEqual:
    case Kind::kGreater:
    case Kind::kGreaterOrEqual:
      return sql_comparison(kind, first, operands[1].evaluate(fields, now_ms));
    case Kind::kArithmetic:
      return filter_arithmetic(text.front(), first, operands[1].evaluate(fields, now_ms));
    case Kind::kIn:
      if (is_null(first)) return {};
      return std::any_of(operands.begin() + 1, operands.end(), [&](const SqlExpression& item) {
        return filter_equal(first, item.evaluate(fields, now_ms));
      });
    case Kind::kIsNull:
      return is_null(first);
    case Kind::kLike: {
      const auto* const subject = std::get_if<std::string_view>(&first);
      return subject == nullptr ? FilterValue() : value_of_truth(pattern->matches(*subject));
    }
  }
  return {};
}

}  // namespace ringtail::broker
