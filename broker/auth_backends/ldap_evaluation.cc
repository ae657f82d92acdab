#include "broker/auth_backends/ldap_evaluation.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/runtime/text/pattern.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kQueryTraceMax = 1000;

}  // namespace

runtime::Result<bool> LdapEvaluation::holds(const LdapQuery& query) {
  const Truth truth = evaluate(query);
  RT_TRY(failure_);
  return truth == Truth::kTrue;
}

LdapEvaluation::Truth LdapEvaluation::note(std::string_view test, Truth result) {
  constexpr std::array kWords = {"false", "undefined", "true"};
  if (trace_.size() < kQueryTraceMax) {
    trace_ += fmt::format("{}{} is {}", trace_.empty() ? "" : "; ", test,
                          kWords[static_cast<std::size_t>(result)]);
  }
  return result;
}

LdapEvaluation::Truth LdapEvaluation::note_unknown(std::string_view test,
                                                   const runtime::Status& why) {
  return note(fmt::format("{} ({})", test, why.text()), Truth::kUnknown);
}

runtime::Result<std::vector<LdapEntry>> LdapEvaluation::search(const LdapSearch& wanted) {
  RT_TRY(failure_);
  auto found = directory_.search(wanted);
  if (!is_undecided(found.status())) failure_ = found.status();
  return found;
}

LdapEvaluation::Truth LdapEvaluation::evaluate(const LdapQuery& query) {
  using Op = LdapQuery::Op;
  switch (query.op) {
    case Op::kTrue:
    case Op::kFalse:
      return note("the constant", query.op == Op::kTrue ? Truth::kTrue : Truth::kFalse);
    case Op::kExists:
    case Op::kInGroup:
    case Op::kInGroupNested:
      return test_entry(query);
    case Op::kFor:
      return choose(query);
    case Op::kNot: {
      const Truth inner = evaluate(query.operands[0]);
      if (inner == Truth::kUnknown) return inner;
      return note("its negation", inner == Truth::kTrue ? Truth::kFalse : Truth::kTrue);
    }
    case Op::kAnd:
    case Op::kOr:
      return combine(query);
    case Op::kEquals:
    case Op::kMatch:
      return compare(query);
    case Op::kCase:
    case Op::kString:
    case Op::kAttribute:
      break;
  }
  return Truth::kUnknown;
}

LdapEvaluation::Truth LdapEvaluation::combine(const LdapQuery& query) {
  const bool all = query.op == LdapQuery::Op::kAnd;
  Truth result = all ? Truth::kTrue : Truth::kFalse;
  for (const LdapQuery& operand : query.operands) {
    const Truth one = evaluate(operand);
    result = all ? std::min(result, one) : std::max(result, one);
    if (result == (all ? Truth::kFalse : Truth::kTrue)) break;
  }
  return result;
}

LdapEvaluation::Truth LdapEvaluation::choose(const LdapQuery& query) {
  for (const LdapQuery& one : query.operands) {
    const auto value = variables_.find(one.attribute);
    if (value == variables_.end()) return note("${" + one.attribute + "}", Truth::kUnknown);
    if (value->second == one.pattern) return evaluate(one.operands[0]);
  }
  return note("'for', which has no such case,", Truth::kUnknown);
}

LdapEvaluation::Truth LdapEvaluation::test_entry(const LdapQuery& query) {
  const auto dn = fill_ldap_pattern(query.pattern, variables_, FilledAs::kDn);
  if (!dn) return note(fmt::format("a variable of '{}'", query.pattern), Truth::kUnknown);
  if (query.op == LdapQuery::Op::kInGroupNested) return in_nested_group(query, *dn);
  LdapSearch wanted{*dn};
  const bool group = query.op == LdapQuery::Op::kInGroup;
  if (group) wanted.filter = equality_filter(query.attribute, variables_.at("user_dn"));
  const auto found = search(wanted);
  const std::string test = fmt::format("{} '{}'", group ? "in_group" : "exists", *dn);
  if (!found.ok()) return note_unknown(test, found.status());
  return note(test, found.value().empty() ? Truth::kFalse : Truth::kTrue);
}

LdapEvaluation::Truth LdapEvaluation::in_nested_group(const LdapQuery& query,
                                                      const std::string& group) {
  if (!failure_.ok()) return Truth::kUnknown;
  const auto scope = query.one_level ? LdapSearch::Scope::kOneLevel : LdapSearch::Scope::kSubtree;
  const auto known =
      groups_.try_emplace({query.attribute, query.one_level}, LdapSearch{group_base_, scope},
                          query.attribute, variables_.at("user_dn"));
  const auto member = known.first->second.contains(directory_, group);
  if (!is_undecided(member.status())) failure_ = member.status();
  const std::string test = fmt::format("in_group_nested '{}'", group);
  if (!member.ok()) return note_unknown(test, member.status());
  return note(test, member.value() ? Truth::kTrue : Truth::kFalse);
}

// A missing entry or attribute has no values. Those of an entry that cannot be read are unknown.
std::optional<std::vector<std::string>> LdapEvaluation::texts(const LdapQuery& query,
                                                              FilledAs use) {
  const bool literal = query.op == LdapQuery::Op::kString;
  const auto filled = fill_ldap_pattern(query.pattern, variables_, literal ? use : FilledAs::kDn);
  if (!filled) return std::nullopt;
  if (literal) return std::vector{*filled};
  auto found = search({.base = *filled, .attribute = query.attribute});
  if (!found.ok() && found.status().code() != runtime::Code::kNotFound) return std::nullopt;
  if (!found.ok() || found.value().empty()) return std::vector<std::string>();
  return std::move(found.value().front().values);
}

LdapEvaluation::Truth LdapEvaluation::compare(const LdapQuery& query) {
  const bool regex = query.op == LdapQuery::Op::kMatch;
  const auto left = texts(query.operands[0], FilledAs::kText);
  const auto right = texts(query.operands[1], regex ? FilledAs::kRegex : FilledAs::kText);
  const auto shown = [](const LdapQuery& side, const auto& values) {
    if (side.op == LdapQuery::Op::kAttribute) return "attribute " + side.attribute;
    return "'" + (values ? values->front() : side.pattern) + "'";
  };
  const std::string test =
      fmt::format("{} {} {}", shown(query.operands[0], left), regex ? "matches" : "equals",
                  shown(query.operands[1], right));
  if (!left || !right) return note(test, Truth::kUnknown);
  Truth result = Truth::kFalse;
  for (const std::string& wanted : *right) {
    const auto pattern = runtime::Pattern::compile(regex ? wanted : "");
    const auto fits = [&](const std::string& text) {
      return regex ? pattern.value().matches(text) : text == wanted;
    };
    if (!pattern.ok()) {
      result = Truth::kUnknown;
    } else if (std::any_of(left->begin(), left->end(), fits)) {
      return note(test, Truth::kTrue);
    }
  }
  return note(test, result);
}

}  // namespace ringtail::broker
