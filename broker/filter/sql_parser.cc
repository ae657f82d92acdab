#include "broker/filter/sql_parser.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "broker/filter/sql_lexer.h"

namespace ringtail::broker {

namespace {

// Recursive descent. After the first error it stays at the last token, so that every loop ends.
class SqlParser {
 public:
  SqlParser(std::string_view expression, const std::vector<SqlToken>& tokens)
      : expression_(expression), next_(tokens.data()), end_(&tokens.back()) {}

  runtime::Result<SqlExpression> parse() {
    SqlExpression whole = parse_or();
    if (next_ != end_) fail(*next_, "expected an operator or the end of the expression");
    RT_TRY(status_);
    return whole;
  }

 private:
  using Kind = SqlExpression::Kind;
  using Token = SqlToken::Kind;

  static SqlExpression unary(Kind kind, SqlExpression operand) {
    SqlExpression made{kind};
    made.operands.push_back(std::move(operand));
    return made;
  }
  static SqlExpression binary(Kind kind, SqlExpression left, SqlExpression right,
                              std::string_view text = {}) {
    SqlExpression made = unary(kind, std::move(left));
    made.operands.push_back(std::move(right));
    made.text = text;
    return made;
  }
  static SqlExpression negated_if(bool negated, SqlExpression operand) {
    return negated ? unary(Kind::kNot, std::move(operand)) : std::move(operand);
  }

  void fail(const SqlToken& token, std::string_view problem) {
    if (status_.ok()) status_ = sql_error(expression_, token.source, problem);
    next_ = end_;
  }
  bool accept(std::string_view symbol) {
    if (next_->kind != Token::kSymbol || next_->text != symbol) return false;
    ++next_;
    return true;
  }
  void expect(std::string_view symbol) {
    if (!accept(symbol)) fail(*next_, fmt::format("expected {}", symbol));
  }
  const SqlToken& expect_string() {
    if (next_->kind == Token::kString) return *next_++;
    fail(*next_, "expected a string");
    return *end_;
  }

  SqlExpression parse_or() {
    SqlExpression left = parse_and();
    while (accept("OR")) left = binary(Kind::kOr, std::move(left), parse_and());
    return left;
  }

  SqlExpression parse_and() {
    SqlExpression left = parse_not();
    while (accept("AND")) left = binary(Kind::kAnd, std::move(left), parse_not());
    return left;
  }

  SqlExpression parse_not() {
    return accept("NOT") ? unary(Kind::kNot, parse_not()) : parse_predicate();
  }

  SqlExpression parse_predicate() {
    static constexpr std::array<std::pair<std::string_view, Kind>, 6> kComparisons = {
        {{"=", Kind::kEqual},
         {"<>", Kind::kNotEqual},
         {"<", Kind::kLess},
         {"<=", Kind::kLessOrEqual},
         {">", Kind::kGreater},
         {">=", Kind::kGreaterOrEqual}}};
    const SqlToken* const first = next_;
    SqlExpression left = parse_sum();
    for (const auto& [symbol, kind] : kComparisons) {
      if (accept(symbol)) return binary(kind, std::move(left), parse_sum());
    }
    if (accept("IS")) {
      const bool is_field = first->kind == Token::kPriority || first->kind == Token::kProperty ||
                            first->kind == Token::kApplicationProperty;
      if (!is_field || next_ != first + 2) fail(next_[-1], "IS must follow the name of a field");
      const bool negated = accept("NOT");
      expect("NULL");
      return negated_if(negated, unary(Kind::kIsNull, std::move(left)));
    }
    const bool negated = accept("NOT");
    if (accept("IN")) return negated_if(negated, parse_list(std::move(left)));
    if (accept("LIKE")) return negated_if(negated, parse_pattern(std::move(left)));
    if (negated) fail(*next_, "expected IN or LIKE");
    return left;
  }

  SqlExpression parse_list(SqlExpression wanted) {
    SqlExpression list = unary(Kind::kIn, std::move(wanted));
    expect("(");
    do {
      list.operands.push_back(parse_sum());
    } while (accept(","));
    expect(")");
    return list;
  }

  SqlExpression parse_pattern(SqlExpression subject) {
    SqlExpression like = unary(Kind::kLike, std::move(subject));
    const SqlToken& pattern = expect_string();
    std::string_view escape;
    if (accept("ESCAPE")) {
      const SqlToken& given = expect_string();
      escape = given.text;
      if (count_characters(escape) != 1) fail(given, "ESCAPE takes exactly one character");
    }
    runtime::Result<LikePattern> compiled = LikePattern::compile(pattern.text, escape);
    if (compiled.ok()) {
      like.pattern = std::make_unique<LikePattern>(std::move(compiled).value());
    } else {
      fail(pattern, compiled.status().text());
    }
    return like;
  }

  SqlExpression parse_sum() {
    SqlExpression left = parse_product();
    while (accept("+") || accept("-")) {
      const std::string_view operation = next_[-1].text;
      left = binary(Kind::kArithmetic, std::move(left), parse_product(), operation);
    }
    return left;
  }

  SqlExpression parse_product() {
    SqlExpression left = parse_signed();
    while (accept("*") || accept("/") || accept("%")) {
      const std::string_view operation = next_[-1].text;
      left = binary(Kind::kArithmetic, std::move(left), parse_signed(), operation);
    }
    return left;
  }

  SqlExpression parse_signed() {
    if (!accept("+") && !accept("-")) return parse_primary();
    const std::string_view sign = next_[-1].text;
    return binary(Kind::kArithmetic, {.constant = FilterInteger{0}}, parse_primary(), sign);
  }

  SqlExpression parse_primary() {
    if (accept("(")) {
      SqlExpression inner = parse_or();
      expect(")");
      return inner;
    }
    if (accept("UTC")) {
      expect("(");
      expect(")");
      return {Kind::kNow};
    }
    if (next_->kind == Token::kEnd || next_->kind == Token::kSymbol) {
      fail(*next_, "expected a value");
      return {};
    }
    const SqlToken& token = *next_++;
    const Kind kind = token.kind == Token::kConstant              ? Kind::kConstant
                      : token.kind == Token::kPriority            ? Kind::kPriority
                      : token.kind == Token::kProperty            ? Kind::kProperty
                      : token.kind == Token::kApplicationProperty ? Kind::kApplicationProperty
                                                                  : Kind::kBytes;
    return {
        .kind = kind, .text = token.text, .constant = token.constant, .property = token.property};
  }

  const std::string_view expression_;
  const SqlToken* next_;
  const SqlToken* const end_;
  runtime::Status status_;
};

}  // namespace

runtime::Result<SqlExpression> parse_sql(std::string_view expression) {
  const runtime::Result<std::vector<SqlToken>> tokens = read_sql_tokens(expression);
  RT_TRY(tokens.status());
  return SqlParser(expression, tokens.value()).parse();
}

}  // namespace ringtail::broker
