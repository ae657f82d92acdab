// A library for LD_PRELOAD that makes fsync, fdatasync and syncfs take longer.
//
// SYNC_DELAY_FILE names a file that holds the added microseconds as a decimal number. It is read at
// every sync, so the delay can change while the process runs.
#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace sync_delay {

using Sync = int (*)(int);

long delay_us() {
  const char* const path = std::getenv("SYNC_DELAY_FILE");
  const int file = path == nullptr ? -1 : ::open(path, O_RDONLY | O_CLOEXEC);
  char text[24] = {};
  if (file < 0 || ::read(file, text, sizeof text - 1) <= 0) {
    std::perror("sync_delay: cannot read SYNC_DELAY_FILE");
    std::abort();  // or the benchmark would silently measure a fast disk
  }
  ::close(file);
  return std::strtol(text, nullptr, 10);
}

Sync original(const char* name) { return reinterpret_cast<Sync>(::dlsym(RTLD_NEXT, name)); }

int delayed(Sync call, int descriptor) {
  const long microseconds = delay_us();
  timespec left{microseconds / 1'000'000, microseconds % 1'000'000 * 1000};
  while (::clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {
  }
  return call(descriptor);
}

}  // namespace sync_delay

extern "C" int fsync(int descriptor) {
  static const auto call = sync_delay::original("fsync");
  return sync_delay::delayed(call, descriptor);
}

extern "C" int fdatasync(int descriptor) {
  static const auto call = sync_delay::original("fdatasync");
  return sync_delay::delayed(call, descriptor);
}

extern "C" int syncfs(int descriptor) noexcept {
  static const auto call = sync_delay::original("syncfs");
  return sync_delay::delayed(call, descriptor);
}
