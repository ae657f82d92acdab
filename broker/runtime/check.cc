#include "broker/runtime/check.h"

#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace ringtail::runtime {

#ifdef NDEBUG
bool debug_checks_enabled = [] {
  const char* const value = std::getenv("RINGTAIL_DEBUG_CHECKS");
  return value != nullptr && std::string_view(value) == "1";
}();
#else
bool debug_checks_enabled = true;
#endif

void check_failed(const char* file, int line, const char* condition, const char* reason) noexcept {
  std::fprintf(stderr, "%s:%d: check failed: %s (%s)\n", file, line, condition, reason);
  std::fflush(stderr);
  std::abort();
}

}  // namespace ringtail::runtime
