#include "broker/runtime/text/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fmt/format.h>
#include <pcre2.h>

#include <array>
#include <cstdint>

#include "broker/runtime/check.h"

namespace ringtail::runtime {

namespace {

// Steps of matching, and kibibytes for going back: far above what names need.
constexpr std::uint32_t kMatchLimit = 100'000;
constexpr std::uint32_t kHeapLimitKiB = 4096;
// After so many steps of backtracking the DFA matcher takes over, whose cost is polynomial.
constexpr std::uint32_t kQuickLimit = 2000;
// For the DFA matcher's assertions, and for patterns that it cannot run (back references).
constexpr std::uint32_t kFallbackLimit = 10'000;
constexpr std::size_t kWorkspaceSize = 1000;
constexpr int kCorrectionsMax = 64;

PCRE2_SPTR code_units(std::string_view text) {
  return reinterpret_cast<PCRE2_SPTR>(text.empty() ? "" : text.data());
}

// Erlang's PCRE has Latin-1 tables, takes an unknown escape as its letter, and takes a hyphen next
// to a class ("[\w-.]") literally.
pcre2_code* compile_leniently(std::string text, int& error, PCRE2_SIZE& at) {
  for (int corrections = 0;; ++corrections) {
    pcre2_code* code = pcre2_compile(code_units(text), text.size(),
                                     PCRE2_DOLLAR_ENDONLY | PCRE2_UCP, &error, &at, nullptr);
    if (code != nullptr || corrections == kCorrectionsMax) return code;
    // The offset is at the offending character, or behind the class that ends a range.
    const bool after_class = at < text.size() && text[at] == '-';
    const std::size_t mark = error == PCRE2_ERROR_UNKNOWN_ESCAPE
                                 ? text.rfind('\\', at - 1)
                                 : text.rfind('-', after_class ? at : at - 1);
    if (mark == std::string::npos) return nullptr;
    if (error == PCRE2_ERROR_CLASS_INVALID_RANGE) {
      text.insert(mark, 1, '\\');
    } else if (error == PCRE2_ERROR_UNKNOWN_ESCAPE) {
      text.erase(mark, 1);
    } else {
      return nullptr;
    }
  }
}

template <auto kFree>
struct Freer {
  template <typename T>
  void operator()(T* object) const {
    kFree(object);
  }
};

}  // namespace

struct Pattern::Impl {
  std::unique_ptr<pcre2_code, Freer<pcre2_code_free>> code;
  std::unique_ptr<pcre2_match_data, Freer<pcre2_match_data_free>> match;
  std::unique_ptr<pcre2_match_context, Freer<pcre2_match_context_free>> context;
  Dialect dialect = Dialect::kRabbitMq;

  int backtrack(std::string_view subject, std::uint32_t limit) const {
    pcre2_set_match_limit(context.get(), limit);
    return pcre2_match(code.get(), code_units(subject), subject.size(), 0, 0, match.get(),
                       context.get());
  }

  int run_automaton(std::string_view subject) const {
    std::array<int, kWorkspaceSize> workspace{};
    pcre2_set_match_limit(context.get(), kFallbackLimit);
    return pcre2_dfa_match(code.get(), code_units(subject), subject.size(), 0, 0, match.get(),
                           context.get(), workspace.data(), workspace.size());
  }
};

Pattern::Pattern(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Pattern::Pattern(Pattern&&) noexcept = default;
Pattern& Pattern::operator=(Pattern&&) noexcept = default;
Pattern::~Pattern() = default;

Result<Pattern> Pattern::compile(std::string_view text, Dialect dialect) {
  int error = 0;
  PCRE2_SIZE at = 0;
  auto impl = std::make_unique<Impl>();
  impl->dialect = dialect;
  impl->code.reset(dialect == Dialect::kRabbitMq
                       ? compile_leniently(std::string(text), error, at)
                       : pcre2_compile(code_units(text), text.size(), PCRE2_DOLLAR_ENDONLY, &error,
                                       &at, nullptr));
  if (impl->code == nullptr) {
    std::array<PCRE2_UCHAR, 256> message{};
    pcre2_get_error_message(error, message.data(), message.size());
    return Status(Code::kInvalid,
                  fmt::format("'{}' is not a regular expression: {} at character {}", text,
                              reinterpret_cast<const char*>(message.data()), at));
  }
  pcre2_jit_compile(impl->code.get(), PCRE2_JIT_COMPLETE);  // where it cannot, it is interpreted
  impl->match.reset(pcre2_match_data_create_from_pattern(impl->code.get(), nullptr));
  impl->context.reset(pcre2_match_context_create(nullptr));
  RT_CHECK(impl->match != nullptr && impl->context != nullptr, "out of memory");
  pcre2_set_heap_limit(impl->context.get(), kHeapLimitKiB);
  return Pattern(std::move(impl));
}

bool Pattern::matches(std::string_view subject) const {
  if (impl_->dialect == Dialect::kStrict) return impl_->backtrack(subject, kMatchLimit) >= 0;
  const auto decided = [](int result) { return result >= 0 || result == PCRE2_ERROR_NOMATCH; };
  int result = impl_->backtrack(subject, kQuickLimit);
  if (!decided(result)) result = impl_->run_automaton(subject);
  if (!decided(result)) result = impl_->backtrack(subject, kFallbackLimit);
  return result >= 0;
}

}  // namespace ringtail::runtime
