// The command line of ringtailctl, and of the RabbitMQ tools whose names it answers to: options
// come before, behind and between the arguments; --name value and --name=value; -- ends them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::ctl {

struct Option {
  std::string_view name;
  char letter;  // 0: none
  bool has_value;
  bool common;  // every command takes it
  // The letter is this command's alone; with others it may mean something else.
  std::string_view command = {};
  // For help, of those that are explained there for all commands.
  std::string_view argument = {};
  std::string_view help = {};
};

std::span<const Option> all_options();

enum class Formatter : std::uint8_t {
  kTable,
  kJson,
  kCsv,
  kPrettyTable,
  kJsonStream,
  kErlang,
  kString,
  kInspect
};

// Unless --timeout says something else; as long as RabbitMQ's tools wait for most commands.
inline constexpr double kTimeoutS = 60;

struct CommandLine {
  // The name it was called by, without directories; --script-name gives it another.
  std::string program;
  std::string command;  // empty: none was given
  std::vector<std::string> arguments;
  // Long names; a switch has the value "".
  std::map<std::string, std::string, std::less<>> options;
  // As they were given, for messages.
  std::string given;

  bool has(std::string_view option) const { return options.contains(option); }
  std::string value(std::string_view option, std::string_view fallback) const;
  std::string vhost() const { return value("vhost", "/"); }
  bool quiet() const { return has("quiet") || has("silent"); }
  bool headers() const { return !has("silent") && !has("no-table-headers"); }
  // Validated by parse_command_line().
  std::optional<Formatter> formatter() const;
  // None: no limit was given, and the command has none of its own; 0: none is wanted.
  std::optional<double> timeout_s() const;
};

// kInvalid: an option is not known, lacks its value or has a wrong one.
runtime::Result<CommandLine> parse_command_line(int argc, const char* const* argv);

// For messages: the text with *** in place of what may be the password of a URL, even a malformed
// one.
std::string without_password(std::string text);

// Options that every command takes, by their long names.
bool is_common_option(std::string_view name);

}  // namespace ringtail::ctl
