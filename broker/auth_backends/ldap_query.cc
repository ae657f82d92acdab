#include "broker/auth_backends/ldap_query.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "broker/auth_backends/ldap_text.h"
#include "broker/runtime/config/erlang_term.h"
#include "broker/runtime/text/pattern.h"

namespace ringtail::broker {

namespace {

using runtime::ErlangTerm;
using TermKind = ErlangTerm::Kind;
using QueryOp = LdapQuery::Op;
using Terms = std::span<const ErlangTerm>;

runtime::Status misshapen(std::string_view form) {
  return {runtime::Code::kInvalid, fmt::format("expected {}", form)};
}

bool are_strings(Terms terms) {
  return std::all_of(terms.begin(), terms.end(),
                     [](const ErlangTerm& one) { return one.kind == TermKind::kString; });
}

// Empty unless it is a tuple that begins with an atom.
std::string_view keyword_of(const ErlangTerm& term) {
  const bool has =
      term.kind == TermKind::kTuple && !term.items.empty() && term.items[0].kind == TermKind::kAtom;
  return has ? std::string_view(term.items[0].text) : std::string_view();
}

// A pattern, and an attribute unless `query` has its default.
runtime::Status read_entry_query(Terms arguments, std::size_t most, std::string_view form,
                                 LdapQuery& query) {
  if (arguments.empty() || arguments.size() > most || !are_strings(arguments))
    return misshapen(form);
  query.pattern = arguments[0].text;
  if (arguments.size() > 1) query.attribute = arguments[1].text;
  if (most > 1 && !is_attribute_name(query.attribute)) return misshapen(form);
  return check_ldap_pattern(query.pattern);
}

runtime::Status read_text_query(const ErlangTerm& term, LdapQuery& query) {
  constexpr std::string_view kForm =
      R"("text", {string, "text"} or {attribute, "dn", "attribute"})";
  const std::string_view keyword = keyword_of(term);
  query.op = keyword == "attribute" ? QueryOp::kAttribute : QueryOp::kString;
  if (term.kind == TermKind::kString) return read_entry_query({&term, 1}, 1, kForm, query);
  if (keyword != "attribute" && keyword != "string") return misshapen(kForm);
  return read_entry_query(Terms(term.items).subspan(1), keyword == "attribute" ? 2 : 1, kForm,
                          query);
}

runtime::Status read_comparison(Terms arguments, LdapQuery& query) {
  if (arguments.size() != 2) return misshapen("two texts to compare");
  for (const ErlangTerm& side : arguments)
    RT_TRY(read_text_query(side, query.operands.emplace_back()));
  const LdapQuery& regex = query.operands[1];
  if (query.op != QueryOp::kMatch || regex.op != QueryOp::kString ||
      regex.pattern.find("${") != std::string::npos) {
    return {};
  }
  return runtime::Pattern::compile(regex.pattern).status();
}

runtime::Status read_nested_group(Terms arguments, LdapQuery& query) {
  constexpr std::string_view kForm =
      R"({in_group_nested, "dn"[, "attribute"[, subtree or single_level]]})";
  if (arguments.size() == 3) {
    const std::string& scope = arguments[2].text;
    query.one_level = scope == "single_level" || scope == "singlelevel" || scope == "one_level" ||
                      scope == "onelevel";
    if (!query.one_level && scope != "subtree") return misshapen(kForm);
    arguments = arguments.first(2);
  }
  return read_entry_query(arguments, 2, kForm, query);
}

runtime::Status read_ldap_query(const ErlangTerm& term, LdapQuery& query);

runtime::Status read_query_case(const ErlangTerm& term, LdapQuery& query) {
  if (keyword_of(term).empty() || term.items.size() != 3 ||
      (term.items[1].kind != TermKind::kAtom && term.items[1].kind != TermKind::kString)) {
    return misshapen("{variable, value, query} in 'for'");
  }
  query = {QueryOp::kCase, term.items[1].text, term.items[0].text};
  RT_TRY(check_ldap_pattern("${" + query.attribute + "}"));
  const std::string& value = query.pattern;
  if (query.attribute == "permission" && value != "configure" && value != "write" &&
      value != "read") {
    return misshapen(fmt::format("configure, write or read, not '{}'", value));
  }
  if (query.attribute == "resource" && value != "queue" && value != "exchange" &&
      value != "topic") {
    return misshapen(fmt::format("queue, exchange or topic, not '{}'", value));
  }
  return read_ldap_query(term.items[2], query.operands.emplace_back());
}

runtime::Status read_query_list(std::string_view keyword, Terms arguments, LdapQuery& query) {
  if (arguments.size() != 1 || arguments[0].kind != TermKind::kList) {
    return misshapen(fmt::format("a list in '{}'", keyword));
  }
  query.op = keyword == "for" ? QueryOp::kFor : keyword == "and" ? QueryOp::kAnd : QueryOp::kOr;
  for (const ErlangTerm& item : arguments[0].items) {
    RT_TRY((keyword == "for" ? read_query_case : read_ldap_query)(item,
                                                                  query.operands.emplace_back()));
  }
  return {};
}

runtime::Status read_ldap_query(const ErlangTerm& term, LdapQuery& query) {
  const std::string_view keyword = keyword_of(term);
  if (keyword.empty()) return misshapen("a query such as {constant, true}");
  const Terms arguments = Terms(term.items).subspan(1);
  if (keyword == "for" || keyword == "and" || keyword == "or")
    return read_query_list(keyword, arguments, query);
  if (keyword == "constant") {
    const std::string_view value = arguments.size() == 1 ? std::string_view(arguments[0].text) : "";
    query.op = value == "true" ? QueryOp::kTrue : QueryOp::kFalse;
    return value == "true" || value == "false" ? runtime::Status()
                                               : misshapen("{constant, true or false}");
  }
  if (keyword == "not") {
    query.op = QueryOp::kNot;
    if (arguments.size() != 1) return misshapen("{'not', query}");
    return read_ldap_query(arguments[0], query.operands.emplace_back());
  }
  if (keyword == "equals" || keyword == "match") {
    query.op = keyword == "match" ? QueryOp::kMatch : QueryOp::kEquals;
    return read_comparison(arguments, query);
  }
  if (keyword == "exists") {
    query.op = QueryOp::kExists;
    return read_entry_query(arguments, 1, R"({exists, "dn"})", query);
  }
  query.attribute = "member";
  query.op = keyword == "in_group" ? QueryOp::kInGroup : QueryOp::kInGroupNested;
  if (keyword == "in_group")
    return read_entry_query(arguments, 2, R"({in_group, "dn"[, "attribute"]})", query);
  if (keyword == "in_group_nested") return read_nested_group(arguments, query);
  return misshapen(
      fmt::format("constant, exists, in_group, in_group_nested, for, 'not', 'and', 'or', equals or "
                  "match, not '{}'",
                  keyword));
}

}  // namespace

runtime::Result<LdapQuery> parse_ldap_query(std::string_view text) {
  LdapQuery query;
  if (text.empty()) return query;
  const auto term = runtime::parse_erlang_term(text);
  RT_TRY(term.status());
  RT_TRY(read_ldap_query(term.value(), query));
  return query;
}

runtime::Result<TagQueries> parse_tag_queries(std::string_view text) {
  TagQueries tags;
  const auto term = runtime::parse_erlang_term(text.empty() ? "[]" : text);
  RT_TRY(term.status());
  if (term.value().kind != TermKind::kList) return misshapen("a list of {tag, query}");
  for (const ErlangTerm& item : term.value().items) {
    if (keyword_of(item).empty() || item.items.size() != 2) return misshapen("{tag, query}");
    RT_TRY(
        read_ldap_query(item.items[1], tags.emplace_back(item.items[0].text, LdapQuery()).second));
  }
  return tags;
}

bool uses_nested_groups(const LdapQuery& query) {
  return query.op == QueryOp::kInGroupNested ||
         std::any_of(query.operands.begin(), query.operands.end(), uses_nested_groups);
}

}  // namespace ringtail::broker
