// Where the log goes and how much of it: RabbitMQ's keys log.*.
#include <algorithm>
#include <array>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr std::string_view kLogDirectory = "/var/log/ringtail";
// A rotation renames each of them.
constexpr std::uint64_t kOldLogsMax = 10000;

std::string apply_level(LogLevel& target, std::string_view value) {
  const Result<LogLevel> level = parse_log_level(value);
  if (!level.ok()) return "is not a log level (debug, info, warning, error, none)";
  target = level.value();
  return {};
}

std::string apply_default_level(ConfigDraft& draft, std::string_view value) {
  return apply_level(draft.config.log_level, value);
}

std::string apply_console(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.log.to_console, value);
}

template <std::string ConfigDraft::*kPath>
std::string apply_log_path(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.*kPath, value);
}

LogStyle& style_of_key(ConfigDraft& draft) {
  if (draft.key.starts_with("log.console.")) return draft.config.log.console;
  draft.log_file_tuned = true;
  return draft.config.log.file;
}

// RabbitMQ's schema also has comparisons such as "=debug"; they are taken as that level.
std::string apply_style_level(ConfigDraft& draft, std::string_view value) {
  value.remove_prefix(std::min(value.find_first_not_of("!<="), value.size()));
  return apply_level(style_of_key(draft).level.emplace(), value);
}

std::string apply_formatter(ConfigDraft& draft, std::string_view value) {
  style_of_key(draft).json = value == "json";
  return value == "json" || value == "plaintext" ? "" : "is not plaintext or json";
}

LogRotation& rotation_of(ConfigDraft& draft) {
  draft.log_file_tuned = true;
  return draft.config.log.rotation;
}

std::string apply_rotation_date(ConfigDraft& draft, std::string_view value) {
  LogRotation& rotation = rotation_of(draft);
  rotation.schedule = LogSchedule::parse(value);
  if (rotation.schedule || value.empty()) return {};
  return "is not a time that comes again ($D0: daily at 0:00; $W0D23, $M1D0, $MLD0, $H30)";
}

std::string apply_rotation_size(ConfigDraft& draft, std::string_view value) {
  return parse_size(value, rotation_of(draft).size_bytes) ? "" : std::string(kSizeRule);
}

std::string apply_rotation_count(ConfigDraft& draft, std::string_view value) {
  LogRotation& rotation = rotation_of(draft);
  if (parse_whole_number(value, rotation.count) && rotation.count <= kOldLogsMax) return {};
  return fmt::format("is not a number of old files (0 to {})", kOldLogsMax);
}

constexpr std::array kLogKeys = {
    applied("log.file", apply_log_path<&ConfigDraft::log_file>,
            "log file: a name relative to `log.dir`, an absolute path, or `false` for no file "
            "(default: `<node name>.log` if `log.dir` is set, otherwise no file)"),
    applied("log.dir", apply_log_path<&ConfigDraft::log_dir>,
            "log directory, created if missing (default: `/var/log/ringtail`)"),
    applied("log.console", apply_console,
            "`false` disables logging to standard error, provided that there is a log file"),
    applied("log.default.level log.level", apply_default_level,
            "log level of both file and console (default: `info`)"),
    applied("log.file.level log.console.level", apply_style_level,
            "log level of one output; `--log-level` and `ringtailctl set_log_level` override it"),
    applied("log.file.formatter log.console.formatter", apply_formatter,
            "`plaintext` (default), or `json`: one object per line with `time`, `level`, `msg`, "
            "`domain` and `pid`"),
    applied(
        "log.file.rotation.size", apply_rotation_size,
        "rotates the log before it exceeds this size; 0 disables rotation by size (default: 0)"),
    applied("log.file.rotation.date", apply_rotation_date,
            "rotation schedule in local time: `$D0` daily at 0:00, `$D12H30` daily at 12:30, "
            "`$H15` hourly at 15 minutes past, `$W0D23` on Sundays at 23:00, `$M1D0` and `$MLD0` "
            "on the first and last day of the month"),
    applied("log.file.rotation.count", apply_rotation_count,
            "number of rotated files to keep; `FILE.0` is the newest (default: 5)"),
    ignored("log.**", "there are no categories, formatter options, compression or other outputs"),
};

}  // namespace

// Of console and file alike, so that the flag beats whatever a file has said.
std::string apply_log_level(ConfigDraft& draft, std::string_view value) {
  draft.config.log.console.level.reset();
  draft.config.log.file.level.reset();
  return apply_level(draft.config.log_level, value);
}

std::span<const ConfigKey> log_keys() { return kLogKeys; }

void log_done(ConfigDraft& draft) {
  Config& config = draft.config;
  std::string name = draft.log_file;
  if (name == "false") return;
  if (name.empty() && draft.log_dir.empty()) {
    // A configuration from RabbitMQ counts on a file that it does not name.
    if (draft.log_file_tuned || !config.log.to_console) {
      config.warnings.emplace_back("neither log.file nor log.dir is set: the log goes to stderr");
    }
    config.log.to_console = true;
    return;
  }
  if (name.empty() || name == "true") name = config.node_name + ".log";
  const std::string_view directory = draft.log_dir.empty() ? kLogDirectory : draft.log_dir;
  config.log.path = name.starts_with('/') ? name : fmt::format("{}/{}", directory, name);
}

}  // namespace ringtail::runtime
