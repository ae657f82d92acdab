#include "broker/routing/jms_selector.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "broker/codec/amqp091/field_table.h"

namespace ringtail::broker {

namespace {

runtime::Status invalid_selector(std::string text) {
  return {runtime::Code::kInvalid, std::move(text)};
}

// The term's parser has checked the digits.
FilterValue selector_number(std::string_view digits) {
  const char* const begin = digits.data();
  const char* const end = begin + digits.size();
  std::int64_t integer = 0;
  if (std::from_chars(begin, end, integer).ptr == end) return FilterInteger{integer};
  double real = 0;
  std::from_chars(begin, end, real);
  return filter_number(real);
}

FilterValue selector_header(std::span<const std::uint8_t> headers, std::string_view name) {
  const auto value = amqp::find_in_table(headers, name);
  if (!value) return {};
  if (const auto text = value->as_text()) return *text;
  if (const auto flag = value->as_bool()) return *flag;
  if (const auto integer = value->as_int()) return FilterInteger{*integer};
  if (const auto real = value->as_double()) return filter_number(*real);
  return {};
}

// `deciding` is false for AND, and true for OR.
FilterValue selector_logic(bool deciding, const FilterValue& left, const FilterValue& right) {
  if (left == FilterValue(deciding) || right == FilterValue(deciding)) return deciding;
  return left == FilterValue(!deciding) && left == right ? left : FilterValue();
}

FilterValue selector_comparison(std::string_view operation, const FilterValue& left,
                                const FilterValue& right) {
  if (is_null(left) || is_null(right)) return {};
  if (operation == "=") return filter_equal(left, right);
  if (operation == "<>") return !filter_equal(left, right);
  const std::partial_ordering order = filter_order(left, right);
  if (std::is_eq(order)) return operation.ends_with('=');
  return operation.starts_with('<') ? std::is_lt(order) : std::is_gt(order);
}

}  // namespace

using runtime::ErlangTerm;

runtime::Result<JmsSelector> JmsSelector::parse(std::string_view text) {
  if (text.size() > kJmsSelectorBytesMax) {
    return invalid_selector(
        fmt::format("it has {} bytes, but the limit is {}", text.size(), kJmsSelectorBytesMax));
  }
  const auto term = runtime::parse_erlang_term(text);
  if (!term.ok()) return term.status();
  JmsSelector selector;
  RT_TRY(selector.read(term.value()));
  return selector;
}

runtime::Status JmsSelector::read(const ErlangTerm& term) {
  if (term.is_atom("true") || term.is_atom("false")) {
    constant_ = term.is_atom("true");
  } else if (term.kind == ErlangTerm::Kind::kNumber) {
    constant_ = selector_number(term.text);
  } else if (term.kind == ErlangTerm::Kind::kString) {
    kind_ = Kind::kText;
    text_ = term.text;
  } else if (term.kind == ErlangTerm::Kind::kTuple && term.items.size() > 1 &&
             term.items[0].kind == ErlangTerm::Kind::kAtom) {
    return read_operation(term.items[0].text, std::span(term.items).subspan(1));
  } else {
    return invalid_selector(fmt::format("{} is not an expression", print_erlang_term(term)));
  }
  return {};
}

runtime::Status JmsSelector::read_operation(std::string_view name,
                                            std::span<const ErlangTerm> terms) {
  if (name == "not_null" || name == "not_between" || name == "not_in" || name == "not_like") {
    kind_ = Kind::kNot;
    return operands_.emplace_back().read_operation(name == "not_null" ? "is_null" : name.substr(4),
                                                   terms);
  }
  const auto is = [&](std::size_t count, std::initializer_list<std::string_view> names) {
    return terms.size() == count && std::ranges::find(names, name) != names.end();
  };
  text_ = name;
  if (is(1, {"ident"}) && terms[0].kind == ErlangTerm::Kind::kString) {
    kind_ = Kind::kHeader;
    text_ = terms[0].text;
    return {};
  }
  if (is(1, {"not"})) return read_operands(Kind::kNot, terms);
  if (is(1, {"is_null"})) return read_operands(Kind::kIsNull, terms);
  if (is(2, {"and"})) return read_operands(Kind::kAnd, terms);
  if (is(2, {"or"})) return read_operands(Kind::kOr, terms);
  if (is(2, {"=", "<>", "<", "<=", ">", ">="})) return read_operands(Kind::kComparison, terms);
  if (is(1, {"+", "-"}) || is(2, {"+", "-", "*", "/"}))
    return read_operands(Kind::kArithmetic, terms);
  if (is(3, {"between"})) return read_operands(Kind::kBetween, terms);
  if (is(2, {"between"}) && terms[1].is_tuple(3) && terms[1].items[0].is_atom("range")) {
    RT_TRY(read_operands(Kind::kBetween, terms.first(1)));
    return read_operands(Kind::kBetween, std::span(terms[1].items).subspan(1));
  }
  if (is(2, {"in"}) && terms[1].kind == ErlangTerm::Kind::kList) {
    RT_TRY(read_operands(Kind::kIn, terms.first(1)));
    return read_operands(Kind::kIn, terms[1].items);
  }
  if (is(3, {"like"}) && terms[1].kind == ErlangTerm::Kind::kString &&
      (terms[2].kind == ErlangTerm::Kind::kString || terms[2].is_atom("no_escape"))) {
    auto pattern =
        LikePattern::compile(terms[1].text, terms[2].is_atom("no_escape") ? "" : terms[2].text);
    if (!pattern.ok()) return pattern.status();
    pattern_ = std::make_unique<LikePattern>(std::move(pattern).value());
    return read_operands(Kind::kLike, terms.first(1));
  }
  return invalid_selector(fmt::format("'{}' is unknown or has invalid operands", name));
}

runtime::Status JmsSelector::read_operands(Kind kind, std::span<const ErlangTerm> terms) {
  kind_ = kind;
  for (const ErlangTerm& term : terms) RT_TRY(operands_.emplace_back().read(term));
  return {};
}

bool JmsSelector::matches(std::span<const std::uint8_t> headers) const {
  Subject subject{headers};
  return evaluate(subject) == FilterValue(true);
}

FilterValue JmsSelector::evaluate(Subject& subject) const {
  if (kind_ == Kind::kConstant) return constant_;
  if (kind_ == Kind::kText) return std::string_view(text_);
  if (kind_ == Kind::kHeader) return selector_header(subject.headers, text_);
  const FilterValue first = operands_[0].evaluate(subject);
  if (kind_ == Kind::kIsNull) return is_null(first);
  if (kind_ == Kind::kAnd || kind_ == Kind::kOr)
    return selector_logic(kind_ == Kind::kOr, first, operands_[1].evaluate(subject));
  if (is_null(first)) return {};
  if (kind_ != Kind::kArithmetic) return evaluate_predicate(first, subject);
  return operands_.size() == 1 ? filter_arithmetic(text_[0], FilterInteger{0}, first)
                               : filter_arithmetic(text_[0], first, operands_[1].evaluate(subject));
}

FilterValue JmsSelector::evaluate_predicate(const FilterValue& first, Subject& subject) const {
  if (kind_ == Kind::kNot) {
    const bool* const flag = std::get_if<bool>(&first);
    return flag == nullptr ? FilterValue() : FilterValue(!*flag);
  }
  if (kind_ == Kind::kComparison)
    return selector_comparison(text_, first, operands_[1].evaluate(subject));
  if (kind_ == Kind::kBetween) {
    const FilterValue above = selector_comparison(">=", first, operands_[1].evaluate(subject));
    const FilterValue below = selector_comparison("<=", first, operands_[2].evaluate(subject));
    return is_null(above) || is_null(below) ? FilterValue() : selector_logic(false, above, below);
  }
  if (kind_ == Kind::kIn) {
    return std::any_of(operands_.begin() + 1, operands_.end(), [&](const JmsSelector& one) {
      return filter_equal(first, one.evaluate(subject));
    });
  }
  const auto* const text = std::get_if<std::string_view>(&first);
  if (text == nullptr || subject.budget <= 0) return {};
  LikePattern::Run run;
  const std::optional<bool> found = pattern_->matches(*text, run, subject.budget);
  return found && run.position == 0 ? FilterValue(*found) : FilterValue();
}

}  // namespace ringtail::broker
