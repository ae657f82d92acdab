#include "broker/http/views/machine_facts.h"

#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "broker/runtime/os/descriptors.h"
#include "broker/runtime/os/resident_memory.h"

namespace ringtail::broker::http {

namespace {

std::uint64_t open_files() {
  std::vector<std::string> names;
  if (runtime::read_directory("/proc/self/fd", names) != 0) return 0;
  return names.size() - 1;  // the directory's own
}

std::uint64_t disk_free(const std::string& folder) {
  struct statvfs disk {};
  // Before something has been written, the folder above it is as good.
  for (const std::string& path : {folder, std::string(".")}) {
    if (::statvfs(path.c_str(), &disk) == 0) return std::uint64_t{disk.f_bavail} * disk.f_frsize;
  }
  return 0;
}

}  // namespace

MachineFacts machine_facts(const std::string& data_dir) {
  MachineFacts facts;
  facts.memory = runtime::resident_memory();
  facts.files_used = open_files();
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) facts.files_limit = limit.rlim_cur;
  facts.disk_free = disk_free(data_dir);
  facts.processors = std::max(1U, std::thread::hardware_concurrency());
  facts.process = ::getpid();
  facts.now_ms = static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                                std::chrono::system_clock::now().time_since_epoch())
                                                .count());
  return facts;
}

}  // namespace ringtail::broker::http
