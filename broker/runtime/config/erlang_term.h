// Erlang terms, in which RabbitMQ's LDAP queries and advanced.config are written.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

inline constexpr std::size_t kErlangTermsMax = 100'000;

struct ErlangTerm {
  // A binary is a string. A function is a reference such as "fun module:name/2".
  enum class Kind : std::uint8_t { kAtom, kString, kNumber, kFunction, kTuple, kList, kMap };

  bool is_scalar() const {
    return kind == Kind::kAtom || kind == Kind::kString || kind == Kind::kNumber;
  }
  bool is_atom(std::string_view name) const { return kind == Kind::kAtom && text == name; }
  bool is_tuple(std::size_t size) const { return kind == Kind::kTuple && items.size() == size; }

  Kind kind = Kind::kAtom;
  std::string text = {};               // an integer is in decimal
  std::vector<ErlangTerm> items = {};  // of a map: a tuple of key and value for each entry
  std::size_t line = 1;
};

// One term, perhaps with comments and a final dot. An error says what was expected, and where.
Result<ErlangTerm> parse_erlang_term(std::string_view text);
// The same for a file, in which no term at all is an empty list. An error begins with "line N" and
// quotes nothing, because the file may hold passwords.
Result<ErlangTerm> parse_erlang_file(std::string_view text);

// A text that parses to the same term.
std::string print_erlang_term(const ErlangTerm& term);

struct ErlangProperty {
  std::string_view name;
  const ErlangTerm* value;
  std::size_t line;
};
// The entries of a map, or of a list of {name, value}. A bare atom beside such pairs has the value
// true. None: the term is something else. The result points into the term.
std::optional<std::vector<ErlangProperty>> properties_of(const ErlangTerm& term);

}  // namespace ringtail::runtime
