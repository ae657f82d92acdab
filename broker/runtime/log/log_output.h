// Where the lines of log.h go: to stderr, to a file, and into a ring of the last ones for
// `ringtailctl log_tail`. There is one log in a process; all of this may be called on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/log/log.h"
#include "broker/runtime/log/log_file.h"

namespace ringtail::runtime {

// The ring holds so many lines, and a text is cut after so many bytes.
inline constexpr std::size_t kLogLinesKept = 1000;
inline constexpr std::size_t kLogTextMax = 8192;

struct LogStyle {
  std::optional<LogLevel> level;  // none: that of the node
  bool json = false;              // an object on each line
};

struct LogConfig {
  bool to_console = true;
  LogStyle console;
  std::string path;  // of the file; empty: none
  LogStyle file;
  LogRotation rotation;
};

// Before the first call lines go to stderr. An error names the file and the reason, and leaves the
// log as it was.
Status open_log(const LogConfig& config, LogLevel level);
// For when the file was moved away. After an error, which is logged too, lines go where they went.
Status reopen_log();
// The file, then "<stderr>", as far as lines go there.
std::vector<std::string> log_locations();

// Lines have numbers, from 0 at the start of the process.
struct LogTail {
  std::vector<std::string> lines;  // without their ends, oldest first
  std::uint64_t next = 0;          // the number of the line that will follow them
};
// The last `count` of the lines that are still kept and have at least the number `from`.
LogTail log_tail(std::uint64_t from, std::size_t count);

}  // namespace ringtail::runtime
