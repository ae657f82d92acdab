#include "broker/filter/sql_lexer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "broker/codec/amqp091/utf8.h"
#include "broker/filter/message_fields.h"
#include "broker/runtime/text/parse_number.h"

namespace ringtail::broker {

namespace {

// Longer ones come first.
constexpr auto kSqlOperators = std::to_array<std::string_view>(
    {"<>", "!=", ">=", "<=", "=", ">", "<", "+", "-", "*", "/", "%", "(", ")", ","});
constexpr auto kSqlKeywords = std::to_array<std::string_view>(
    {"AND", "OR", "NOT", "LIKE", "IN", "IS", "NULL", "ESCAPE", "UTC", "TRUE", "FALSE"});
// The standard reserves these for functions and constants that RabbitMQ does not have either.
constexpr auto kSqlReservedWords = std::to_array<std::string_view>(
    {"EXISTS", "NAN", "INF", "LOWER", "UPPER", "LEFT", "RIGHT", "SUBSTRING", "DATE"});
// Fewer digits always fit a FilterInteger exactly.
constexpr std::size_t kSqlExactDigitsMax = 36;

// Each read_ method takes one token from the front of `rest_`, and returns null or a problem.
class SqlLexer {
 public:
  using Kind = SqlToken::Kind;

  explicit SqlLexer(std::string_view expression) : rest_(expression) {}

  const char* read(SqlToken& token) {
    take(skip(0, [](char c) { return std::string_view(" \t\f\n\r").find(c) != kNone; }));
    const std::string_view before = rest_;
    const char* const problem = rest_.empty() ? nullptr : read_token(token);
    token.source = before.substr(0, before.size() - rest_.size());
    return problem;
  }

 private:
  static constexpr std::size_t kNone = std::string_view::npos;

  static bool is_digit(char c) { return c >= '0' && c <= '9'; }
  static bool is_hex_digit(char c) { return is_digit(c) || (c >= 'A' && c <= 'F'); }
  static bool is_alpha(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
  static bool is_of_name(char c) { return is_alpha(c) || is_digit(c) || c == '_'; }
  static bool is_of_section(char c) { return is_alpha(c) || c == '_' || c == '-'; }

  char at(std::size_t index) const { return index < rest_.size() ? rest_[index] : '\0'; }
  std::size_t skip(std::size_t from, bool (*wanted)(char)) const {
    while (from < rest_.size() && wanted(rest_[from])) ++from;
    return from;
  }
  std::string_view take(std::size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  const char* read_token(SqlToken& token) {
    const char first = rest_.front();
    if (rest_.starts_with("0x")) return read_binary(token);
    if (is_digit(first)) return read_number(token);
    if (is_alpha(first)) return read_word(token);
    if (first == '[') return read_delimited_name(token);
    if (first == '\'' || first == '"') {
      token.kind = Kind::kString;
      return read_quoted(first, token.text) ? nullptr : "the string has no closing quote";
    }
    for (const std::string_view known : kSqlOperators) {
      if (!rest_.starts_with(known)) continue;
      take(known.size());
      token = {Kind::kSymbol, std::string(known == "!=" ? "<>" : known)};
      return nullptr;
    }
    take(skip(1, [](char c) { return (c & 0xC0) == 0x80; }));
    return "this character is not allowed here";
  }

  const char* read_binary(SqlToken& token) {
    std::string_view digits = take(skip(2, is_of_name)).substr(2);
    if (digits.empty() || digits.size() % 2 != 0 || !std::ranges::all_of(digits, is_hex_digit)) {
      return "binary data is 0x and pairs of upper-case hexadecimal digits";
    }
    token.kind = Kind::kBinary;
    for (std::uint8_t byte = 0; !digits.empty(); digits.remove_prefix(2)) {
      runtime::parse_number(digits.substr(0, 2), byte, 16);
      token.text += static_cast<char>(byte);
    }
    return nullptr;
  }

  const char* read_number(SqlToken& token) {
    std::size_t end = skip(0, is_digit);
    const bool has_fraction = at(end) == '.' && is_digit(at(end + 1));
    if (has_fraction) {
      end = skip(end + 1, is_digit);
      const std::size_t exponent = end + (at(end + 1) == '+' || at(end + 1) == '-' ? 2 : 1);
      if (at(end) == 'E' && is_digit(at(exponent))) end = skip(exponent, is_digit);
    }
    const std::string_view text = take(end);
    token.kind = Kind::kConstant;
    if (!has_fraction && text.size() <= kSqlExactDigitsMax) {
      FilterInteger integer = 0;
      for (const char digit : text) integer = integer * 10 + (digit - '0');
      token.constant = integer;
      return nullptr;
    }
    double real = 0;
    const auto result = std::from_chars(text.data(), text.data() + text.size(), real);
    token.constant = real;
    return result.ec == std::errc() ? nullptr : "the number is out of range";
  }

  // Between the delimiters, each of them is written twice.
  bool read_quoted(char closing, std::string& text) {
    const char opening = take(1).front();
    while (!rest_.empty()) {
      const char next = take(1).front();
      if (next == opening || next == closing) {
        if (at(0) != next) return next == closing;
        take(1);
      }
      text += next;
    }
    return false;
  }

  const char* read_delimited_name(SqlToken& token) {
    token.kind = Kind::kApplicationProperty;
    if (!read_quoted(']', token.text)) return "a name in brackets ends with ], and doubles [ and ]";
    const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7F; };
    return std::ranges::any_of(token.text, is_control) ? "the name has a control character"
                                                       : nullptr;
  }

  const char* read_word(SqlToken& token) {
    const std::size_t dot = skip(0, is_of_section);
    if (at(dot) == '.' && is_alpha(at(dot + 1))) {
      const std::string_view whole = take(skip(dot + 1, is_of_name));
      return name_field(whole.substr(0, dot), whole.substr(dot + 1), token);
    }
    token.text = take(skip(0, is_of_name));
    std::string upper = token.text;
    for (char& c : upper) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    if (std::ranges::count(kSqlReservedWords, upper) != 0) {
      return "the word is reserved; write a property of that name in brackets";
    }
    if (std::ranges::count(kSqlKeywords, upper) == 0) {
      token.kind = Kind::kApplicationProperty;
    } else if (upper != token.text) {
      return "keywords are in upper case; write a property of that name in brackets";
    } else if (upper == "TRUE" || upper == "FALSE") {
      token = {.kind = Kind::kConstant, .constant = upper == "TRUE"};
    } else {
      token.kind = Kind::kSymbol;
    }
    return nullptr;
  }

  static const char* name_field(std::string_view section, std::string_view name, SqlToken& token) {
    token.text = name;
    if (section == "a" || section == "application_properties") {
      token.kind = Kind::kApplicationProperty;
      return nullptr;
    }
    if (section == "h" || section == "header") {
      token.kind = Kind::kPriority;
      return name == "priority" ? nullptr : "the only supported field of the header is priority";
    }
    if (section != "p" && section != "properties") {
      return "the sections are header (h), properties (p) and application_properties (a)";
    }
    std::ranges::replace(token.text, '_', '-');
    const std::optional<std::size_t> property = find_property_field(token.text);
    token.kind = Kind::kProperty;
    token.property = property.value_or(0);
    return property ? nullptr : "the properties have no such field";
  }

  std::string_view rest_;
};

}  // namespace

std::size_t count_characters(std::string_view utf8) {
  return static_cast<std::size_t>(
      std::ranges::count_if(utf8, [](char c) { return (c & 0xC0) != 0x80; }));
}

runtime::Status sql_error(std::string_view expression, std::string_view source,
                          std::string_view problem) {
  constexpr std::size_t kQuotedMax = 60;
  if (source.empty()) return {runtime::Code::kInvalid, fmt::format("at the end: {}", problem)};
  const auto before = static_cast<std::size_t>(source.data() - expression.data());
  return {runtime::Code::kInvalid, fmt::format("at character {} ({}): {}",
                                               count_characters(expression.substr(0, before)) + 1,
                                               amqp::utf8_prefix(source, kQuotedMax), problem)};
}

runtime::Result<std::vector<SqlToken>> read_sql_tokens(std::string_view expression) {
  using runtime::Code;
  using runtime::Status;
  if (!amqp::valid_utf8(expression)) return Status(Code::kInvalid, "the expression is not UTF-8");
  if (const std::size_t size = count_characters(expression); size > kSqlCharactersMax) {
    return Status(Code::kInvalid, fmt::format("the expression has {} characters; the limit is {}",
                                              size, kSqlCharactersMax));
  }
  SqlLexer lexer(expression);
  std::vector<SqlToken> tokens;
  while (tokens.size() <= kSqlTokensMax) {
    SqlToken& token = tokens.emplace_back();
    if (const char* problem = lexer.read(token))
      return sql_error(expression, token.source, problem);
    if (token.kind == SqlToken::Kind::kEnd) return tokens;
  }
  return Status(Code::kInvalid,
                fmt::format("the expression has more than {} tokens", kSqlTokensMax));
}

}  // namespace ringtail::broker
