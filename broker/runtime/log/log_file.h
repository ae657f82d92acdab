// The file of the log, and its rotation. Not spdlog's rotating sink: that of version 1.10 empties a
// file that it cannot rename, and writes to a null stream after it could not open the next one,
// which is what a full disk brings about.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

// Moments of local time that come again.
struct LogSchedule {
  static constexpr int kAny = -1;
  static constexpr int kLastDay = 32;
  int day_of_month = kAny;  // 1 to kLastDay; in a shorter month its last
  int day_of_week = kAny;   // 0, Sunday, to 6
  int hour = kAny;
  int minute = 0;

  // RabbitMQ's forms: "$H30", "$D0", "$D12H30", "$W0D23", "$M1D0", "$MLD0". None: it is no such.
  static std::optional<LogSchedule> parse(std::string_view text);
  // The first of the moments after that one; both in seconds since 1970.
  std::int64_t next_after(std::int64_t time_s) const;
};

struct LogRotation {
  std::optional<LogSchedule> schedule;
  std::uint64_t size_bytes = 0;  // 0: no limit
  std::uint64_t count = 5;       // of old files: PATH.0, the newest, PATH.1 ...
};

// Owned by the log, and used under its lock for the file. Errors name the file and the reason;
// after each the file can be used on.
class LogFile {
 public:
  LogFile(std::string path, const LogRotation& rotation);
  ~LogFile();
  LogFile(const LogFile&) = delete;
  LogFile& operator=(const LogFile&) = delete;

  const std::string& path() const { return path_; }
  // Makes the file and its directory if need be. After an error the file that was open stays so.
  Status open();
  // Begins a new file if the time has come, or so many bytes more would not fit. After an error it
  // is not tried for a minute.
  Status rotate_if_due(std::uint64_t bytes, std::int64_t now_s);
  // A line with its end. One that was written in part does not run into the next.
  Status append(std::string_view line);

 private:
  Status move_away();
  Status failure(std::string_view doing) const;

  std::string path_;
  const LogRotation rotation_;
  int descriptor_ = -1;
  std::optional<std::int64_t> due_s_;  // by the schedule; none: not worked out for this file
  std::int64_t retry_s_ = 0;
  bool torn_ = false;
};

}  // namespace ringtail::runtime
