// Where the log goes and how much of it: RabbitMQ's keys log.*.
#include "broker/runtime/config_settings.h"

namespace ringtail::runtime {

namespace {

constexpr std::string_view kLogDirectory = "/var/log/ringtail";
// A rotation renames each of them while a shard waits.
constexpr std::uint64_t kOldLogsMax = 10000;

std::string apply_level(LogLevel& target, std::string_view value) {
  const Result<LogLevel> level = parse_log_level(value);
  if (!level.ok()) return "is not a log level (debug, info, warning, error, none)";
  target = level.value();
  return {};
}

bool apply_style(LogStyle& style, std::string_view name, std::string_view value,
                 std::string& rule) {
  if (name == "level") {
    rule = apply_level(style.level.emplace(), value);
  } else if (name == "formatter") {
    style.json = value == "json";
    if (!style.json && value != "plaintext") rule = "is not plaintext or json";
  } else {
    return false;
  }
  return true;
}

bool apply_rotation(LogRotation& rotation, std::string_view name, std::string_view value,
                    std::string& rule) {
  if (name == "date") {
    rotation.schedule = LogSchedule::parse(value);
    if (!rotation.schedule && !value.empty()) {
      rule = "is not a time that comes again ($D0: daily at 0:00; $W0D23, $M1D0, $MLD0, $H30)";
    }
  } else if (name == "size") {
    if (!parse_size(value, rotation.size_bytes)) rule = kSizeRule;
  } else if (name == "count") {
    if (!parse_whole_number(value, rotation.count) || rotation.count > kOldLogsMax) {
      rule = fmt::format("is not a number of old files (0 to {})", kOldLogsMax);
    }
  } else {
    return false;
  }
  return true;
}

}  // namespace

// Of console and file alike, so that the flag beats whatever a file has said.
std::string apply_log_level(ConfigDraft& draft, std::string_view value) {
  draft.config.log.console.level.reset();
  draft.config.log.file.level.reset();
  return apply_level(draft.config.log_level, value);
}

bool apply_log_key(ConfigDraft& draft, std::string_view key, std::string_view value,
                   std::string& rule) {
  LogConfig& config = draft.config.log;
  if (key == "log.default.level" || key == "log.level") {
    rule = apply_level(draft.config.log_level, value);
  } else if (key == "log.console") {
    rule = apply_boolean(config.to_console, value);
  } else if (key == "log.dir") {
    rule = apply_text(draft.log_dir, value);
  } else if (key == "log.file") {
    rule = apply_text(draft.log_file, value);
  } else if (apply_style(config.file, name_behind(key, "log.file."), value, rule) ||
             apply_rotation(config.rotation, name_behind(key, "log.file.rotation."), value, rule)) {
    draft.log_file_tuned = true;
  } else {
    return apply_style(config.console, name_behind(key, "log.console."), value, rule);
  }
  return true;
}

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
