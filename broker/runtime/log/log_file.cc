#include "broker/runtime/log/log_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <filesystem>

#include "broker/runtime/text/parse_number.h"

namespace ringtail::runtime {

namespace {

constexpr std::int64_t kRotationRetryS = 60;

// Takes "D23" off the front, if it is there and in range.
void take_part(std::string_view& text, char letter, int lowest, int highest, int& part) {
  if (!text.starts_with(letter)) return;
  const std::size_t end = std::min(text.find_first_not_of("0123456789", 1), text.size());
  int number = 0;
  if (!parse_number(text.substr(1, end - 1), number) || number < lowest || number > highest) return;
  part = number;
  text.remove_prefix(end);
}

std::tm local_parts(std::time_t time_s) {
  std::tm parts{};
  localtime_r(&time_s, &parts);
  return parts;
}

int days_of_month(const std::tm& parts) {
  const auto last =
      std::chrono::year(parts.tm_year + 1900) / (parts.tm_mon + 1) / std::chrono::last;
  return static_cast<int>(unsigned{last.day()});
}

}  // namespace

std::optional<LogSchedule> LogSchedule::parse(std::string_view text) {
  if (text.size() < 2 || text.front() != '$') return std::nullopt;
  text.remove_prefix(1);
  LogSchedule schedule;
  if (!text.starts_with('H')) schedule.hour = 0;
  if (text.starts_with("ML") || text.starts_with("Ml")) {
    schedule.day_of_month = kLastDay;
    text.remove_prefix(2);
  } else if (text.starts_with('M')) {
    take_part(text, 'M', 1, 31, schedule.day_of_month);
  } else {
    take_part(text, 'W', 0, 6, schedule.day_of_week);
  }
  take_part(text, 'D', 0, 23, schedule.hour);
  take_part(text, 'H', 0, 59, schedule.minute);
  return text.empty() ? std::optional(schedule) : std::nullopt;
}

std::int64_t LogSchedule::next_after(std::int64_t time_s) const {
  const auto fits = [](int wanted, int found) { return wanted == kAny || wanted == found; };
  const std::tm begin = local_parts(time_s);
  for (std::int64_t at_s = time_s + (minute - begin.tm_min) * 60 - begin.tm_sec;; at_s += 3600) {
    const std::tm at = local_parts(at_s);
    if (at_s > time_s && fits(hour, at.tm_hour) && fits(day_of_week, at.tm_wday) &&
        fits(std::min(day_of_month, days_of_month(at)), at.tm_mday)) {
      return at_s;
    }
  }
}

LogFile::LogFile(std::string path, const LogRotation& rotation)
    : path_(std::move(path)), rotation_(rotation) {}

LogFile::~LogFile() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

Status LogFile::failure(std::string_view doing) const {
  return {Code::kIo, fmt::format("cannot {} the log file {}: {}", doing, path_,
                                 std::generic_category().message(errno))};
}

Status LogFile::open() {
  std::error_code unmade;
  std::filesystem::create_directories(std::filesystem::path(path_).parent_path(), unmade);
  // A pipe that nobody reads must not hold a shard.
  const int opened =
      ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0640);
  if (opened < 0) {
    if (unmade) errno = unmade.value();
    return failure("open");
  }
  if (descriptor_ >= 0) ::close(descriptor_);
  descriptor_ = opened;
  due_s_.reset();
  // What is rotated is the file, not a link to it.
  std::error_code error;
  if (std::filesystem::is_symlink(path_, error) && std::filesystem::is_regular_file(path_, error)) {
    const auto target = std::filesystem::canonical(path_, error);
    if (!error) path_ = target;
  }
  return {};
}

// Old files move up as far as the first gap, so a rotation that fails again and again costs none.
Status LogFile::move_away() {
  if (::access(path_.c_str(), F_OK) != 0) return {};
  if (rotation_.count == 0) return ::unlink(path_.c_str()) == 0 ? Status() : failure("rotate");
  const auto old = [this](std::uint64_t age) { return fmt::format("{}.{}", path_, age); };
  std::uint64_t age = 0;
  while (age + 1 < rotation_.count && ::access(old(age).c_str(), F_OK) == 0) ++age;
  for (; age > 0; --age) {
    if (std::rename(old(age - 1).c_str(), old(age).c_str()) != 0) return failure("rotate");
  }
  return std::rename(path_.c_str(), old(0).c_str()) == 0 ? Status() : failure("rotate");
}

Status LogFile::rotate_if_due(std::uint64_t bytes, std::int64_t now_s) {
  if ((!rotation_.schedule && rotation_.size_bytes == 0) || now_s < retry_s_) return {};
  struct stat file {};
  if (::fstat(descriptor_, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0) return {};
  // From its last line on: the moment may have passed while no node ran.
  if (rotation_.schedule && !due_s_) due_s_ = rotation_.schedule->next_after(file.st_mtime);
  const bool full = rotation_.size_bytes != 0 &&
                    static_cast<std::uint64_t>(file.st_size) + bytes > rotation_.size_bytes;
  if (!full && !(due_s_ && now_s >= *due_s_)) return {};
  Status status = move_away();
  if (status.ok()) status = open();
  if (!status.ok()) retry_s_ = now_s + kRotationRetryS;
  return status;
}

Status LogFile::append(std::string_view line) {
  if (torn_ && ::write(descriptor_, "\n", 1) != 1) return failure("write");
  torn_ = false;
  while (!line.empty()) {
    const ssize_t written = ::write(descriptor_, line.data(), line.size());
    if (written <= 0) return failure("write");
    line.remove_prefix(static_cast<std::size_t>(written));
    torn_ = !line.empty();
  }
  return {};
}

}  // namespace ringtail::runtime
