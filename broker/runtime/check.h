// Invariants of our own code. A failed check is a bug of ours: the process ends at once, with the
// place and the reason on stderr, because nothing after it can be trusted (STYLE: "we are wrong").
// RT_CHECK is on in every build, RT_DCHECK only while debug_checks() is true.
#pragma once

namespace ringtail::runtime {

// Prints "file:line: check failed: condition (reason)" and aborts.
[[noreturn]] void check_failed(const char* file, int line, const char* condition,
                               const char* reason) noexcept;

// True without NDEBUG, or with RINGTAIL_DEBUG_CHECKS=1 in the environment. Tests thus run the
// release's own code with every check. Set it only before other threads start.
extern bool debug_checks_enabled;
inline bool debug_checks() { return __builtin_expect(debug_checks_enabled, 0); }

}  // namespace ringtail::runtime

#define RT_CHECK(condition, reason)                  \
  (__builtin_expect(static_cast<bool>(condition), 1) \
       ? static_cast<void>(0)                        \
       : ::ringtail::runtime::check_failed(__FILE__, __LINE__, #condition, (reason)))

#define RT_DCHECK(condition, reason) \
  (::ringtail::runtime::debug_checks() ? RT_CHECK(condition, reason) : static_cast<void>(0))
