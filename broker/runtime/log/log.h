// The node's log. A line is written before the call returns, to where log_output.h says; it
// has a time, a level, a component in brackets and a text:
//   2026-01-31 12:00:00.123 [info] [listener] AMQP on 127.0.0.1:5672
// What in a text could end a line or steer a terminal is escaped. Nothing is logged per message.
#pragma once

#include <fmt/core.h>

#include <string>
#include <string_view>
#include <utility>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

enum class LogLevel : unsigned char { kDebug, kInfo, kWarning, kError, kNone };

// "debug", "info", "warning", "error", "none" (and RabbitMQ's others, taken as the nearest);
// anything else is kInvalid.
Result<LogLevel> parse_log_level(std::string_view text);

// Process wide, at any time; the level is set for console and file alike.
void set_log_level(LogLevel level);
bool log_enabled(LogLevel level);
void log_line(LogLevel level, std::string_view component, std::string_view text);

template <typename... Args>
void log(LogLevel level, std::string_view component, fmt::format_string<Args...> format,
         Args&&... args) {
  if (log_enabled(level)) {
    log_line(level, component, fmt::format(format, std::forward<Args>(args)...));
  }
}

}  // namespace ringtail::runtime
