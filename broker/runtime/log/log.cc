#include "broker/runtime/log/log.h"

#include <openssl/asn1.h>
#include <spdlog/pattern_formatter.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <ctime>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "broker/runtime/log/log_output.h"
#include "broker/runtime/log/log_writer.h"

namespace ringtail::runtime {

namespace {

constinit std::atomic<LogLevel> lowest_level{LogLevel::kInfo};

spdlog::level::level_enum spdlog_level(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarning:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
    case LogLevel::kNone:
      break;
  }
  return spdlog::level::off;
}

// Control characters and Unicode's own line ends are not, and what is no character.
bool is_shown(unsigned long code) {
  return code >= 0x20 && (code < 0x7F || code > 0x9F) && code != 0x2028 && code != 0x2029 &&
         (code < 0xD800 || code > 0xDFFF) && code <= 0x10FFFF;
}

// Clients choose names that are logged. Whatever these hold, the text is one line of UTF-8.
std::string as_one_line(std::string_view text) {
  std::string line;
  while (!text.empty() && line.size() < kLogTextMax) {
    const auto* const bytes = reinterpret_cast<const unsigned char*>(text.data());
    unsigned long code = 0;
    const int size = UTF8_getc(bytes, static_cast<int>(text.substr(0, 4).size()), &code);
    if (size > 0 && is_shown(code)) {
      line += text.substr(0, static_cast<std::size_t>(size));
      text.remove_prefix(static_cast<std::size_t>(size));
    } else {
      line += fmt::format("\\x{:02x}", *bytes);
      text.remove_prefix(1);
    }
  }
  return text.empty() ? line : line + "...";
}

// What a line says; its text has been through as_one_line().
struct LogEntry {
  LogLevel level;
  std::string_view component;
  std::string text;
};

// The one log of the process.
class Log {
 public:
  Status open(const LogConfig& config, LogLevel level) {
    std::unique_ptr<LogFile> file;
    if (!config.path.empty()) {
      file = std::make_unique<LogFile>(config.path, config.rotation);
      RT_TRY(file->open());
    }
    const std::lock_guard hold_file(file_mutex_);
    const std::lock_guard hold(mutex_);
    config_ = config;
    config_.path = file != nullptr ? file->path() : "";
    opened_ = true;
    file_ = std::move(file);
    lost_ = 0;
    use_levels(config.console.level.value_or(level), config.file.level.value_or(level));
    return {};
  }

  Status reopen() {
    const std::lock_guard hold(file_mutex_);
    if (file_ == nullptr) return {};
    const Status status = file_->open();
    if (!status.ok()) complain(status.text());
    return status;
  }

  void set_level(LogLevel level) {
    const std::lock_guard hold(mutex_);
    use_levels(level, level);
  }

  void write(const LogEntry& entry) {
    {
      const std::lock_guard hold(mutex_);
      keep(entry);
      if (entry.level >= console_level_) to_console(entry);
      if (entry.level >= file_level_) file_writer_.submit(line_of(entry, config_.file));
    }
    console_writer_.flush();
    file_writer_.flush();
  }

  std::vector<std::string> locations() {
    const std::lock_guard hold(mutex_);
    std::vector<std::string> names;
    if (has_file()) names.push_back(config_.path);
    if (config_.to_console) names.emplace_back("<stderr>");
    return names;
  }

  LogTail tail(std::uint64_t from, std::size_t count) {
    const std::lock_guard hold(mutex_);
    const auto lines =
        std::min<std::uint64_t>({count, kept_.size(), next_ - std::min(from, next_)});
    return {{kept_.end() - static_cast<std::ptrdiff_t>(lines), kept_.end()}, next_};
  }

 private:
  bool has_file() const { return !config_.path.empty(); }

  void use_levels(LogLevel console, LogLevel file) {
    console_level_ = config_.to_console ? console : LogLevel::kNone;
    file_level_ = has_file() ? file : LogLevel::kNone;
    lowest_level.store(std::min(console_level_, file_level_), std::memory_order_relaxed);
  }

  std::string line_of(const LogEntry& entry, const LogStyle& style) {
    std::string text;
    for (const char c : entry.text) {
      if (style.json && (c == '"' || c == '\\')) text += '\\';
      text += c;
    }
    spdlog::memory_buf_t line;
    (style.json ? json_ : plain_).format({entry.component, spdlog_level(entry.level), text}, line);
    return {line.data(), line.size()};
  }

  void keep(const LogEntry& entry) {
    if (kept_.size() == kLogLinesKept) kept_.pop_front();
    kept_.push_back(line_of(entry, has_file() ? config_.file : config_.console));
    kept_.back().pop_back();
    ++next_;
  }

  // Tools and simulations never open the log, and write on their own thread.
  void to_console(const LogEntry& entry) {
    std::string line = line_of(entry, config_.console);
    if (opened_) return console_writer_.submit(std::move(line));
    std::fputs(line.c_str(), stderr);
  }

  std::string gap_line(std::uint64_t lines, const LogStyle& style) {
    const std::lock_guard hold(mutex_);
    return line_of({LogLevel::kError, "log", fmt::format("{} lines are missing here", lines)},
                   style);
  }

  void write_console(const std::string& line, std::uint64_t dropped) {
    if (dropped > 0) std::fputs(gap_line(dropped, config_.console).c_str(), stderr);
    std::fputs(line.c_str(), stderr);
  }

  void write_file(const std::string& line, std::uint64_t dropped) {
    const std::lock_guard hold(file_mutex_);
    if (file_ == nullptr) return;
    lost_ += dropped;
    const Status rotated = file_->rotate_if_due(line.size(), std::time(nullptr));
    if (!rotated.ok()) complain(rotated.text());
    if (lost_ > 0) {
      lost_ = file_->append(gap_line(lost_, config_.file)).ok() ? 0 : lost_ + 1;
      if (lost_ > 0) return;
    }
    if (const Status written = file_->append(line); !written.ok()) {
      lost_ = 1;
      complain(written.text() + "; it misses lines until that is over");
    }
  }

  // About the file, so to the console, wanted or not.
  void complain(const std::string& text) {
    const LogEntry entry{LogLevel::kError, "log", as_one_line(text)};
    {
      const std::lock_guard hold(mutex_);
      keep(entry);
      to_console(entry);
    }
    console_writer_.flush();
  }

  std::mutex file_mutex_;  // of file_ and lost_; held during writes, and taken before mutex_
  std::mutex mutex_;       // of the rest
  LogWriter console_writer_{std::bind_front(&Log::write_console, this)};
  LogWriter file_writer_{std::bind_front(&Log::write_file, this)};
  bool opened_ = false;
  LogConfig config_;
  LogLevel console_level_ = LogLevel::kInfo;
  LogLevel file_level_ = LogLevel::kNone;
  spdlog::pattern_formatter plain_{"%Y-%m-%d %H:%M:%S.%e [%l] [%n] %v"};
  // The members that RabbitMQ's lines have.
  spdlog::pattern_formatter json_{R"({"time":"%Y-%m-%d %H:%M:%S.%f%z","level":"%l","msg":"%v",)"
                                  R"("domain":"rabbitmq.%n","pid":"<0.%t.0>"})"};
  std::unique_ptr<LogFile> file_;  // null: none
  std::uint64_t lost_ = 0;         // lines, since the file last took one
  std::deque<std::string> kept_;
  std::uint64_t next_ = 0;
};

// Never destroyed, so that what ends last can still say something.
Log& the_log() {
  static Log* const instance = std::make_unique<Log>().release();
  return *instance;
}

}  // namespace

Result<LogLevel> parse_log_level(std::string_view text) {
  if (text == "debug") return LogLevel::kDebug;
  if (text == "info") return LogLevel::kInfo;
  if (text == "warning" || text == "notice") return LogLevel::kWarning;
  // Nothing is logged above error, which is therefore what the levels there come closest to.
  if (text == "error" || text == "critical" || text == "alert" || text == "emergency") {
    return LogLevel::kError;
  }
  if (text == "none") return LogLevel::kNone;
  return Status(Code::kInvalid,
                fmt::format("log level '{}' is none of debug, info, warning, error, "
                            "critical, none",
                            text));
}

void set_log_level(LogLevel level) { the_log().set_level(level); }

bool log_enabled(LogLevel level) {
  return level != LogLevel::kNone && level >= lowest_level.load(std::memory_order_relaxed);
}

void log_line(LogLevel level, std::string_view component, std::string_view text) {
  if (log_enabled(level)) the_log().write({level, component, as_one_line(text)});
}

Status open_log(const LogConfig& config, LogLevel level) { return the_log().open(config, level); }

Status reopen_log() {
  RT_TRY(the_log().reopen());
  log(LogLevel::kInfo, "log", "log file reopened");
  return {};
}

std::vector<std::string> log_locations() { return the_log().locations(); }

LogTail log_tail(std::uint64_t from, std::size_t count) { return the_log().tail(from, count); }

}  // namespace ringtail::runtime
