// The subset of AMQP Filter Expressions 1.0, section 6, that RabbitMQ 4.2 accepts:
//
//   or        = and ("OR" and)*
//   and       = not ("AND" not)*
//   not       = "NOT" not | predicate
//   predicate = field "IS" ["NOT"] "NULL"
//             | sum [("=" | "<>" | "<" | "<=" | ">" | ">=") sum
//                   | ["NOT"] "IN" "(" sum ("," sum)* ")"
//                   | ["NOT"] "LIKE" string ["ESCAPE" string]]
//   sum       = product (("+" | "-") product)*
//   product   = signed (("*" | "/" | "%") signed)*
//   signed    = ["+" | "-"] primary
//   primary   = "(" or ")" | "UTC" "(" ")" | constant | field
#pragma once

#include <string_view>

#include "broker/filter/sql_expression.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// An error says where the expression is wrong, and why.
runtime::Result<SqlExpression> parse_sql(std::string_view expression);

}  // namespace ringtail::broker
