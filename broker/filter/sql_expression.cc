#include "broker/filter/sql_expression.h"

#include <algorithm>

namespace ringtail::broker {

namespace {

constexpr std::size_t kSqlNodeCost = 8;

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

FilterValue compute_sql(const SqlExpression& node, MessageFields& fields, std::uint64_t now_ms,
                        FilterProgress& progress) {
  using Kind = SqlExpression::Kind;
  const auto value_of = [&](const SqlExpression& one) {
    return one.evaluate(fields, now_ms, progress);
  };
  const std::vector<SqlExpression>& operands = node.operands;
  const bool is_lookup = node.kind == Kind::kProperty || node.kind == Kind::kApplicationProperty;
  progress.spend(is_lookup ? fields.lookup_cost() : kSqlNodeCost);
  const FilterValue first = operands.empty() ? FilterValue() : value_of(operands[0]);
  if (progress.is_suspended()) return {};
  switch (node.kind) {
    case Kind::kConstant:
      return node.constant;
    case Kind::kBytes:
      return std::string_view(node.text);
    case Kind::kPriority:
      return fields.priority();
    case Kind::kProperty:
      return fields.property(node.property);
    case Kind::kApplicationProperty:
      return fields.application_property(node.text);
    case Kind::kNow:
      return FilterInteger{now_ms};
    case Kind::kAnd:
    case Kind::kOr: {
      const bool decisive = node.kind == Kind::kOr;
      if (truth_of(first) == decisive) return decisive;
      const std::optional<bool> second = truth_of(value_of(operands[1]));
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
      return sql_comparison(node.kind, first, value_of(operands[1]));
    case Kind::kArithmetic:
      return filter_arithmetic(node.text.front(), first, value_of(operands[1]));
    case Kind::kIn:
      if (is_null(first)) return {};
      return std::any_of(operands.begin() + 1, operands.end(), [&](const SqlExpression& item) {
        const auto is_equal = [&] { return FilterValue(filter_equal(first, value_of(item))); };
        return truth_of(progress.step(is_equal)) == true;
      });
    case Kind::kIsNull:
      return is_null(first);
    case Kind::kLike: {
      const auto* const subject = std::get_if<std::string_view>(&first);
      return subject == nullptr ? FilterValue()
                                : value_of_truth(progress.like(*node.pattern, *subject));
    }
  }
  return {};
}

}  // namespace

FilterValue SqlExpression::evaluate(MessageFields& fields, std::uint64_t now_ms,
                                    FilterProgress& progress) const {
  const auto compute = [&] { return compute_sql(*this, fields, now_ms, progress); };
  return kind == Kind::kConstant || kind == Kind::kBytes ? compute() : progress.step(compute);
}

}  // namespace ringtail::broker
