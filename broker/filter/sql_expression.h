// A parsed SQL filter, and its evaluation in three-valued logic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/filter/filter_progress.h"
#include "broker/filter/like_pattern.h"
#include "broker/filter/message_fields.h"

namespace ringtail::broker {

struct SqlExpression {
  enum class Kind : std::uint8_t {
    kConstant,  // `constant`
    kBytes,     // `text`
    kPriority,
    kProperty,             // `property`
    kApplicationProperty,  // `text`
    kNow,
    kAnd,
    kOr,
    kNot,
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kArithmetic,  // `text` is the operator
    kIn,          // the first operand is among the others
    kIsNull,
    kLike,  // `pattern`
  };

  // A filter matches if the result is true. Bytes in it borrow `fields` or the expression.
  FilterValue evaluate(MessageFields& fields, std::uint64_t now_ms, FilterProgress& progress) const;

  Kind kind = Kind::kConstant;
  std::vector<SqlExpression> operands = {};
  std::string text = {};
  FilterValue constant = {};
  std::size_t property = 0;  // an index into kPropertyFields
  std::unique_ptr<LikePattern> pattern = {};
};

}  // namespace ringtail::broker
