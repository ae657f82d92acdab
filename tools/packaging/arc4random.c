/* Debian 12's libstdc++ calls arc4random, which glibc has only since 2.36. dist.sh links the
   tarball's copy of the library with this one. */
#include <stdint.h>
#include <unistd.h>

__attribute__((visibility("hidden"))) uint32_t arc4random(void) {
  uint32_t value;
  if (getentropy(&value, sizeof value) != 0) __builtin_abort();
  return value;
}
