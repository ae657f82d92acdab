// RabbitMQ's LDAP queries (docs/operate/authentication.md#queries), checked and ready to evaluate.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::broker {

struct LdapQuery {
  enum class Op : std::uint8_t {
    kTrue,
    kFalse,
    kExists,         // pattern
    kInGroup,        // pattern, attribute
    kInGroupNested,  // pattern, attribute, one_level
    kFor,            // operands, all kCase
    kCase,           // the variable in attribute, its value in pattern, one operand
    kNot,
    kAnd,
    kOr,
    kEquals,     // two operands that give text
    kMatch,      // the same; the second gives regular expressions
    kString,     // pattern; gives text
    kAttribute,  // pattern, attribute; gives text
  };

  Op op = Op::kTrue;
  std::string pattern = {};
  std::string attribute = {};
  bool one_level = false;
  std::vector<LdapQuery> operands = {};
};

using TagQueries = std::vector<std::pair<std::string, LdapQuery>>;

// An empty text is always true.
runtime::Result<LdapQuery> parse_ldap_query(std::string_view text);
// [{tag, query}, ...]. An empty text gives no tags.
runtime::Result<TagQueries> parse_tag_queries(std::string_view text);

bool uses_nested_groups(const LdapQuery& query);

}  // namespace ringtail::broker
