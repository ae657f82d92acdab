// Linked into every program of a ThreadSanitizer build.
//
// libuv closes descriptors with syscall(SYS_close), which ThreadSanitizer does not intercept. It
// would take a reused descriptor number for the old descriptor, and report a race between their
// users. This replacement of syscall() sends those calls through close().
#include <dlfcn.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdarg>

extern "C" long syscall(long number, ...) noexcept {
  // Like the C library, pass on six arguments whether or not the caller gave them.
  std::array<long, 6> arguments{};
  std::va_list list;
  va_start(list, number);
  for (long& argument : arguments) argument = va_arg(list, long);
  va_end(list);
  const auto [a, b, c, d, e, f] = arguments;
  if (number == SYS_close) return ::close(static_cast<int>(a));
  static const auto original = reinterpret_cast<decltype(&syscall)>(::dlsym(RTLD_NEXT, "syscall"));
  return original(number, a, b, c, d, e, f);
}
