// Regular expressions of operators: permissions, policies, filters. PCRE as in RabbitMQ, whose
// patterns these are; not anchored. The cost of a match is bounded
// (docs/decisions/0007-pcre.md).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

// One compiled pattern. Any thread, one at a time.
class Pattern {
 public:
  enum class Dialect : unsigned char {
    kRabbitMq,
    // Strict PCRE2, which gives up after 100,000 steps. Policies use it below kPolicySyntaxLevel,
    // because all nodes must agree on what they match.
    kStrict,
  };

  // kInvalid: the text names the pattern, what is wrong with it and where.
  static Result<Pattern> compile(std::string_view text, Dialect dialect = Dialect::kRabbitMq);

  Pattern(Pattern&&) noexcept;
  Pattern& operator=(Pattern&&) noexcept;
  ~Pattern();

  // Whether it is found anywhere in the subject.
  bool matches(std::string_view subject) const;

 private:
  struct Impl;
  explicit Pattern(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace ringtail::runtime
