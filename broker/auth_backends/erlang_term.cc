#include "broker/auth_backends/erlang_term.h"

#include <fmt/format.h>

#include <algorithm>

namespace ringtail::broker {

namespace {

constexpr int kTermDepthMax = 64;

class TermReader {
 public:
  explicit TermReader(std::string_view text) : size_(text.size()), rest_(text) {}

  runtime::Status read_all(ErlangTerm& term) {
    RT_TRY(read(term, 0));
    take(".");
    skip_blanks();
    return rest_.empty() ? runtime::Status() : expected("the end");
  }

 private:
  runtime::Status expected(std::string_view what) const {
    return {runtime::Code::kInvalid,
            fmt::format("expected {} at character {}, before '{}'", what, size_ - rest_.size() + 1,
                        rest_.substr(0, std::min<std::size_t>(rest_.find('\n'), 20)))};
  }

  void skip_blanks() {
    while (true) {
      rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size()));
      if (!rest_.starts_with('%')) return;
      rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
    }
  }

  bool take(std::string_view token) {
    skip_blanks();
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  runtime::Status read(ErlangTerm& term, int depth) {
    if (depth > kTermDepthMax) return expected("less nesting");
    if (take("{")) return read_items(term, ErlangTerm::Kind::kTuple, "}", depth);
    if (take("[")) return read_items(term, ErlangTerm::Kind::kList, "]", depth);
    if (take("'")) return read_quoted('\'', term.text);
    const bool binary = take("<<");
    skip_blanks();
    if (binary || rest_.starts_with('"')) {
      term.kind = ErlangTerm::Kind::kString;
      while (take("\"")) RT_TRY(read_quoted('"', term.text));
      if (binary) take("/utf8");
      return !binary || take(">>") ? runtime::Status() : expected(">>");
    }
    if (rest_.empty() || rest_.front() < 'a' || rest_.front() > 'z') return expected("a term");
    term.text =
        rest_.substr(0, rest_.find_first_not_of(
                            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@"));
    rest_.remove_prefix(term.text.size());
    return {};
  }

  runtime::Status read_items(ErlangTerm& term, ErlangTerm::Kind kind, std::string_view end,
                             int depth) {
    term.kind = kind;
    if (take(end)) return {};
    do {
      RT_TRY(read(term.items.emplace_back(), depth + 1));
    } while (take(","));
    return take(end) ? runtime::Status() : expected(fmt::format("a comma or {}", end));
  }

  runtime::Status read_quoted(char quote, std::string& text) {
    constexpr std::string_view kNames = "bdefnrstv";
    constexpr std::string_view kMeanings = "\b\x7f\x1b\f\n\r \t\v";
    for (; !rest_.empty() && rest_.front() != quote; rest_.remove_prefix(1)) {
      if (rest_.front() != '\\' || rest_.size() == 1) {
        text += rest_.front();
        continue;
      }
      if (std::string_view("01234567x^").find(rest_[1]) != std::string_view::npos) {
        return expected("the character itself instead of its code");
      }
      rest_.remove_prefix(1);
      const std::size_t named = kNames.find(rest_.front());
      text += named == std::string_view::npos ? rest_.front() : kMeanings[named];
    }
    if (rest_.empty()) return expected("a closing quote");
    rest_.remove_prefix(1);
    return {};
  }

  const std::size_t size_;
  std::string_view rest_;
};

}  // namespace

runtime::Result<ErlangTerm> parse_erlang_term(std::string_view text) {
  ErlangTerm term;
  RT_TRY(TermReader(text).read_all(term));
  return term;
}

}  // namespace ringtail::broker
