#include "broker/runtime/os/descriptors.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace ringtail::runtime {

namespace {

constexpr std::uint64_t kReservedPart = 10;  // one in so many

}  // namespace

void raise_descriptor_limit() {
  constexpr rlim_t kEnough = rlim_t{1} << 20;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, kEnough));
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

std::uint64_t descriptors_for_clients() {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  return limit.rlim_cur - limit.rlim_cur / kReservedPart;
}

int duplicate_descriptor(int descriptor) {
  const int copy = ::dup(descriptor);
  if (copy >= 0) ::fcntl(copy, F_SETFD, FD_CLOEXEC);
  return copy;
}

int read_directory(const std::string& path, std::vector<std::string>& names) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0) return errno;
  DIR* const directory = ::fdopendir(descriptor);
  while (directory != nullptr) {
    errno = 0;
    const dirent* entry = ::readdir(directory);
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
  }
  const int error = errno;
  directory == nullptr ? ::close(descriptor) : ::closedir(directory);
  return error;
}

int accept_client(int listening, int flags) {
  // The kernel gives the lowest number that is free: it says how many are taken, at least.
  const int lowest = ::dup(listening);
  if (lowest < 0) return -1;
  ::close(lowest);
  if (static_cast<std::uint64_t>(lowest) >= descriptors_for_clients()) {
    errno = EMFILE;
    return -1;
  }
  return ::accept4(listening, nullptr, nullptr, flags);
}

}  // namespace ringtail::runtime
