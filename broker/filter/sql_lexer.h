// Splits an SQL filter into tokens. docs/develop/stream-filters.md has the syntax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/filter/filter_value.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// RabbitMQ's limits. The second also bounds the depth of recursion in the parser and evaluator.
inline constexpr std::size_t kSqlCharactersMax = 4096;
inline constexpr std::size_t kSqlTokensMax = 200;

struct SqlToken {
  enum class Kind : std::uint8_t {
    kEnd,
    kSymbol,               // an operator, punctuation or a keyword; `text`, with != as <>
    kConstant,             // a number or a boolean: `constant`
    kString,               // `text`
    kBinary,               // `text`
    kPriority,             // of the header
    kProperty,             // `property`
    kApplicationProperty,  // `text`
  };
  Kind kind = Kind::kEnd;
  std::string text = {};
  FilterValue constant = {};
  std::size_t property = 0;      // an index into kPropertyFields
  std::string_view source = {};  // slices the expression
};

// The last token is kEnd.
runtime::Result<std::vector<SqlToken>> read_sql_tokens(std::string_view expression);
// An error that points at `source`, a slice of `expression`.
runtime::Status sql_error(std::string_view expression, std::string_view source,
                          std::string_view problem);
std::size_t count_characters(std::string_view utf8);

}  // namespace ringtail::broker
