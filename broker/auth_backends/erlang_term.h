// The Erlang terms in which RabbitMQ's LDAP queries are written.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::broker {

struct ErlangTerm {
  enum class Kind : std::uint8_t { kAtom, kString, kTuple, kList };  // a binary is a string

  Kind kind = Kind::kAtom;
  std::string text = {};
  std::vector<ErlangTerm> items = {};
};

// One term, perhaps with comments and a final dot. An error says what was expected, and where.
runtime::Result<ErlangTerm> parse_erlang_term(std::string_view text);

}  // namespace ringtail::broker
