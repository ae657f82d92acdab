#include "broker/runtime/os/resident_memory.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>

namespace ringtail::runtime {

namespace {

struct ResidentBytes {
  std::uint64_t all = 0;
  std::uint64_t of_files = 0;
};

ResidentBytes read_resident_bytes() {
  std::ifstream file("/proc/self/statm");
  std::uint64_t size = 0;
  ResidentBytes pages;
  if (!(file >> size >> pages.all >> pages.of_files)) return {};
  const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  return {pages.all * page, pages.of_files * page};
}

}  // namespace

std::uint64_t resident_memory() { return read_resident_bytes().all; }

std::uint64_t anonymous_memory() {
  const ResidentBytes bytes = read_resident_bytes();
  return bytes.all - std::min(bytes.all, bytes.of_files);
}

}  // namespace ringtail::runtime
