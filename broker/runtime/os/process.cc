#include "broker/runtime/os/process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <vector>

namespace ringtail::runtime {

namespace {

// Places in /proc/PID/stat behind the program's name (proc(5)).
constexpr std::size_t kStatState = 0;
constexpr std::size_t kStatThreads = 17;
constexpr std::size_t kStatStarted = 19;

// Empty: they cannot be read.
std::vector<std::string> stat_fields(int pid) {
  std::string text;
  std::getline(std::ifstream(fmt::format("/proc/{}/stat", pid)), text, '\0');
  std::istringstream rest(text.substr(text.rfind(')') + 1));
  std::vector<std::string> fields(std::istream_iterator<std::string>(rest), {});
  if (fields.size() <= kStatStarted) fields.clear();
  return fields;
}

}  // namespace

int own_process() { return ::getpid(); }

std::vector<std::string> own_arguments() {
  std::ifstream file("/proc/self/cmdline");
  std::vector<std::string> words;
  for (std::string word; std::getline(file, word, '\0');) words.push_back(word);
  return words;
}

bool process_runs(int pid) {
  const std::vector<std::string> fields = stat_fields(pid);
  if (fields.empty()) return ::kill(pid, 0) == 0 || errno == EPERM;
  // Its files are open, and locked, until the last thread has gone.
  return fields[kStatState] != "Z" || fields[kStatThreads] != "1";
}

std::string process_mark(int pid) {
  const std::vector<std::string> fields = stat_fields(pid);
  if (fields.empty()) return {};
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  return fmt::format("{}/{}", boot, fields[kStatStarted]);
}

PidFile::~PidFile() {
  if (!path_.empty()) ::unlink(path_.c_str());
  if (descriptor_ >= 0) ::close(descriptor_);
}

Status PidFile::write() {
  const char* const path = std::getenv("RABBITMQ_PID_FILE");
  if (path == nullptr || *path == '\0') return {};
  const auto unwritten = [&path] {
    const std::string why =
        errno == EWOULDBLOCK ? "a node that runs has it" : std::generic_category().message(errno);
    return Status(Code::kIo, fmt::format("cannot write the pid file {}: {}", path, why));
  };
  descriptor_ = ::open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
  if (descriptor_ < 0 || ::flock(descriptor_, LOCK_EX | LOCK_NB) != 0 ||
      ::ftruncate(descriptor_, 0) != 0) {
    return unwritten();
  }
  path_ = path;
  const std::string text = std::to_string(own_process());
  const bool whole = ::write(descriptor_, text.data(), text.size()) == std::ssize(text);
  return whole ? Status() : unwritten();
}

void restart_process() {
  std::ifstream command_line("/proc/self/cmdline");
  std::vector<std::string> words;
  for (std::string word; std::getline(command_line, word, '\0');) words.push_back(word);
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  sigset_t none;
  ::sigemptyset(&none);
  ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
  ::close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
  std::error_code ignored;
  ::execv(std::filesystem::read_symlink("/proc/self/exe", ignored).c_str(), arguments.data());
}

}  // namespace ringtail::runtime
