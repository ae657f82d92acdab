#include "tools/ctl/command_line.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

namespace ringtail::ctl {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// RabbitMQ's names. What has no meaning here (cookies, long names) is taken and not looked at.
constexpr std::array kOptions = {
    Option{"url",
           'u',
           true,
           true,
           {},
           "url",
           "management API URL (default: http://guest:guest@127.0.0.1:15672)"},
    Option{"data-dir",
           0,
           true,
           true,
           {},
           "directory",
           "connect through the control socket in a local node's data directory"},
    Option{"node",
           'n',
           true,
           true,
           {},
           "name@host",
           "target node; the command fails if a different node responds"},
    Option{"quiet", 'q', false, true, {}, {}, "suppress informational messages"},
    Option{"silent", 's', false, true, {}, {}, "suppress informational messages and table headers"},
    Option{"timeout", 't', true, true, {}, "s", "timeout in seconds; 0 or infinity for no limit"},
    Option{"longnames", 'l', false, true},
    Option{"formatter",
           0,
           true,
           true,
           {},
           "name",
           "table, json, csv, pretty_table, json_stream, erlang, string or inspect"},
    Option{"help", '?', false, true, {}, {}, "display help for the command"},
    Option{"version", 0, false, true},
    Option{"no-table-headers", 0, false, true, {}, {}, "omit table headers"},
    Option{"table-headers", 0, false, true},
    Option{"erlang-cookie", 0, true, true},
    Option{"print-stacktrace", 0, false, true},
    Option{"script-name",
           0,
           true,
           true,
           {},
           "program",
           "act as the named program; rabbitmq-plugins has its own commands"},
    Option{
        "dry-run", 0, false, true, {}, {}, "validate the command line without running the command"},
    Option{"vhost",
           'p',
           true,
           false,
           {},
           "vhost",
           "virtual host, for commands that use one (default: /)"},
    Option{"priority", 0, true, false},
    Option{"apply-to", 0, true, false},
    Option{"description", 0, true, false},
    Option{"tags", 0, true, false},
    Option{"default-queue-type", 0, true, false},
    Option{"protected-from-deletion", 0, true, false},
    Option{"pre-hashed-password", 0, false, false},
    Option{"global", 0, false, false},
    Option{"user", 0, true, false},
    Option{"online", 0, false, false},
    Option{"offline", 0, false, false},
    Option{"local", 0, false, false},
    Option{"disc", 0, false, false},
    Option{"disk", 0, false, false},
    Option{"ram", 0, false, false},
    Option{"find", 0, true, false},
    Option{"directory", 0, true, false},
    Option{"if-empty", 'e', false, false, "delete_queue"},
    Option{"if-unused", 'u', false, false, "delete_queue"},
    Option{"per-connection-delay", 0, true, false},
    Option{"limit", 0, true, false},
    Option{"format", 0, true, false},
    Option{"skip-if-unchanged", 0, false, false},
    Option{"address", 0, true, false},
    Option{"unit", 0, true, false},
    Option{"dedicated", 0, false, false},
    Option{"pid", 'P', true, false},
    Option{"idempotent", 0, false, false},
    Option{"wait", 0, false, false},
    Option{"no-wait", 0, false, false},
    Option{"number", 'N', true, false},
    Option{"duration", 'd', true, false},
    Option{"sample-interval", 'i', true, false},
    Option{"address-family", 0, true, false},
    Option{"only-down", 0, false, false},
    Option{"by-source", 0, false, false},
    Option{"used", 0, false, false},
    Option{"vhost-pattern", 0, true, false},
    Option{"queue-pattern", 0, true, false},
    Option{"skip", 0, true, false},
    Option{"truncate", 0, true, false},
    Option{"within", 0, true, false},
    Option{"permission", 0, true, false},
    Option{"queue", 0, true, false},
    Option{"exchange", 0, true, false},
    Option{"routing-key", 0, true, false},
    Option{"stalled-after", 0, true, false},
    Option{"by", 0, true, false},
    Option{"no-password", 0, false, false},
    Option{"http", 0, false, false},
    Option{"to", 0, true, false},
    Option{"id", 0, true, false},
    Option{"message-id", 0, true, false},
    Option{"unset", 0, true, false},
    Option{"skip-unavailable", 0, false, false},
    Option{"list", 0, false, false},
    Option{"append", 0, false, false},
    Option{"keep-time-left", 0, false, false},
    Option{"repeat", 0, true, false},
    Option{"forget-former", 0, false, false},
    Option{"concurrency", 0, true, false},
    Option{"grace-period", 0, true, false},
    Option{"masters-only", 0, false, false},
    Option{"cancel", 0, false, false},
    Option{"force", 0, false, false},
    Option{"replace", 0, false, false},
    Option{"yes", 0, false, false},
    Option{"from", 0, true, false},
    Option{"from-amqp", 0, true, false},
    Option{"from-stream", 0, true, false},
    Option{"to-amqp", 0, true, false},
    Option{"to-stream", 0, true, false},
    Option{"password-file", 0, true, false},
    Option{"node-map", 0, true, false},
    Option{"window", 0, true, false},
    Option{"patience", 0, true, false},
    Option{"follow", 0, false, false},
    Option{"compete", 0, false, false},
    Option{"definitions-only", 0, false, false},
    Option{"accept-differences", 0, false, false},
    Option{"stream", 0, true, false},
    Option{"reference", 0, true, false},
    Option{"offset", 0, false, false},
    Option{"writer", 0, false, false},
    Option{"forget", 0, false, false},
    Option{"streams", 0, false, false},
    Option{"preferred-leader-node", 0, true, false},
    Option{"partitions", 0, true, false},
    Option{"binding-keys", 0, true, false},
    Option{"routing-keys", 0, true, false},
    Option{"max-age", 0, true, false},
    Option{"max-length-bytes", 0, true, false},
    Option{"stream-max-segment-size-bytes", 0, true, false},
    Option{"leader-locator", 0, true, false},
    Option{"initial-cluster-size", 0, true, false},
    Option{"all", 'a', false, false},
    Option{"enabled", 'E', false, false, "list"},
    Option{"implicitly-enabled", 'e', false, false, "list"},
    Option{"minimal", 'm', false, false, "list"},
    Option{"verbose", 'v', false, false, "list"},
};

constexpr std::array<std::pair<std::string_view, Formatter>, 8> kFormatters = {
    std::pair{std::string_view("table"), Formatter::kTable},
    std::pair{std::string_view("json"), Formatter::kJson},
    std::pair{std::string_view("csv"), Formatter::kCsv},
    std::pair{std::string_view("pretty_table"), Formatter::kPrettyTable},
    std::pair{std::string_view("json_stream"), Formatter::kJsonStream},
    std::pair{std::string_view("erlang"), Formatter::kErlang},
    std::pair{std::string_view("string"), Formatter::kString},
    std::pair{std::string_view("inspect"), Formatter::kInspect}};

// Where RabbitMQ's tools take something else than the usual for an option that is not given.
struct OwnDefault {
  std::string_view command;
  std::string_view option;
  std::string_view value;
};
constexpr std::array kOwnDefaults = {
    OwnDefault{"await_node_may_stop", "timeout", "120"},
    OwnDefault{"await_online_nodes", "timeout", "300"},
    OwnDefault{"await_online_quorum_plus_one", "timeout", "120"},
    OwnDefault{"await_online_synchronized_mirror", "timeout", "120"},
    OwnDefault{"await_startup", "timeout", "300"},
    OwnDefault{"backup", "timeout", "infinity"},
    OwnDefault{"decommission", "timeout", "infinity"},
    OwnDefault{"drain", "timeout", "infinity"},
    OwnDefault{"list_stream_tracking", "formatter", "pretty_table"},
    OwnDefault{"log_tail_stream", "timeout", "infinity"},
    OwnDefault{"migrate", "timeout", "infinity"},
    OwnDefault{"post_upgrade", "timeout", "infinity"},
    OwnDefault{"promote_standby", "timeout", "120"},
    OwnDefault{"quorum_status", "formatter", "pretty_table"},
    OwnDefault{"rebalance", "formatter", "pretty_table"},
    OwnDefault{"rebalance", "timeout", "infinity"},
    OwnDefault{"move_messages", "timeout", "infinity"},
    OwnDefault{"redrive_messages", "timeout", "infinity"},
    OwnDefault{"restore_backup", "timeout", "infinity"},
    OwnDefault{"restore_deleted_queue", "timeout", "infinity"},
    OwnDefault{"stream_status", "formatter", "pretty_table"},
    OwnDefault{"sync_queue", "timeout", "infinity"},
};

Status invalid(std::string text) { return {Code::kInvalid, std::move(text)}; }

const Option* find_option(std::string_view name) {
  const auto found = std::find_if(kOptions.begin(), kOptions.end(),
                                  [&](const Option& option) { return option.name == name; });
  return found == kOptions.end() ? nullptr : &*found;
}

// A command's own letter comes before one that all have.
const Option* find_letter(char letter, std::string_view command) {
  const Option* common = nullptr;
  for (const Option& option : kOptions) {
    if (option.letter != letter) continue;
    if (option.command.empty()) {
      common = &option;
    } else if (option.command == command) {
      return &option;
    }
  }
  return common;
}

std::optional<double> seconds_of(std::string_view text) {
  if (text == "infinity") return 0;
  double seconds = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  return whole && seconds >= 0 && seconds < 1e9 ? std::optional(seconds) : std::nullopt;
}

Status check_values(const CommandLine& line) {
  if (line.has("formatter") && !line.formatter()) {
    return invalid(fmt::format("there is no formatter '{}': it is {}", line.value("formatter", ""),
                               find_option("formatter")->help));
  }
  if (line.has("timeout") && !line.timeout_s()) {
    return invalid(fmt::format("the timeout '{}' is no number of seconds and not infinity",
                               line.value("timeout", "")));
  }
  return {};
}

// The arguments of main(), one after the other.
class Parser {
 public:
  Parser(int argc, const char* const* argv) : words_(argv + 1, argv + argc) {
    line_.program = argc > 0 ? argv[0] : "";
    for (const std::string& word : words_) {
      line_.given += line_.given.empty() ? word : " " + word;
    }
  }

  Result<CommandLine> run() {
    for (next_ = 0; next_ < words_.size();) {
      const std::string& word = words_[next_++];
      if (only_arguments_ || word.size() < 2 || word.front() != '-') {
        add_argument(word);
      } else if (word == "--") {
        only_arguments_ = true;
      } else if (word.starts_with("--")) {
        RT_TRY(long_option(word));
      } else {
        RT_TRY(short_options(word));
      }
    }
    for (const OwnDefault& own : kOwnDefaults) {
      if (own.command == line_.command) line_.options.emplace(own.option, own.value);
    }
    RT_TRY(check_values(line_));
    if (line_.command == "migrate" || line_.has("from") || line_.has("from-amqp") ||
        line_.given.find("://") != std::string::npos) {
      hide_passwords();
    }
    if (line_.command == "explain_access" || line_.command == "start_standby")
      line_.given = line_.command + " (hidden: it may hold a password)";
    if (line_.has("script-name")) line_.program = line_.value("script-name", "");
    line_.program.erase(0, line_.program.rfind('/') + 1);
    return line_;
  }

 private:
  void hide_passwords() {
    line_.given.clear();
    for (const std::string& word : words_) {
      line_.given += (line_.given.empty() ? "" : " ") + without_password(word);
    }
  }

  void add_argument(const std::string& word) {
    if (line_.command.empty()) {
      line_.command = word;
    } else {
      line_.arguments.push_back(word);
    }
  }

  Status long_option(const std::string& word) {
    const std::size_t equals = word.find('=');
    const std::string name = word.substr(2, equals == std::string::npos ? equals : equals - 2);
    const Option* option = find_option(name);
    if (option == nullptr) return invalid(fmt::format("there is no option --{}", name));
    if (equals != std::string::npos) {
      if (!option->has_value) return invalid(fmt::format("option --{} takes no value", name));
      line_.options[name] = word.substr(equals + 1);
      return {};
    }
    return take_value(*option);
  }

  // -q, -qs, -p v, -pv.
  Status short_options(const std::string& word) {
    for (std::size_t i = 1; i < word.size(); ++i) {
      const Option* option = find_letter(word[i], line_.command);
      if (option == nullptr) return invalid(fmt::format("there is no option -{}", word[i]));
      if (option->has_value && i + 1 < word.size()) {
        line_.options[std::string(option->name)] = word.substr(i + 1);
        return {};
      }
      RT_TRY(take_value(*option));
    }
    return {};
  }

  Status take_value(const Option& option) {
    std::string& value = line_.options[std::string(option.name)];
    if (!option.has_value) return {};
    if (next_ == words_.size()) {
      return invalid(fmt::format("option --{} lacks its value", option.name));
    }
    value = words_[next_++];
    return {};
  }

  const std::vector<std::string> words_;
  CommandLine line_;
  std::size_t next_ = 0;
  bool only_arguments_ = false;
};

}  // namespace

std::string CommandLine::value(std::string_view option, std::string_view fallback) const {
  const auto found = options.find(option);
  return found == options.end() ? std::string(fallback) : found->second;
}

std::optional<Formatter> CommandLine::formatter() const {
  const std::string name = value("formatter", "table");
  for (const auto& [known, formatter] : kFormatters) {
    if (known == name) return formatter;
  }
  return std::nullopt;
}

std::optional<double> CommandLine::timeout_s() const {
  const auto found = options.find("timeout");
  return found == options.end() ? std::nullopt : seconds_of(found->second);
}

Result<CommandLine> parse_command_line(int argc, const char* const* argv) {
  return Parser(argc, argv).run();
}

std::string without_password(std::string text) {
  constexpr std::string_view kParameter = "password=";
  if (const std::size_t at = text.find(kParameter); at != std::string::npos) {
    text.replace(at + kParameter.size(), std::string::npos, "***");
  }
  const std::size_t at = text.rfind('@');
  std::size_t colon = text.find(':');
  if (colon != std::string::npos && text.compare(colon, 3, "://") == 0) {
    colon = text.find(':', colon + 1);
  }
  if (at != std::string::npos && colon < at) text.replace(colon + 1, at - colon - 1, "***");
  return text;
}

std::span<const Option> all_options() { return kOptions; }

bool is_common_option(std::string_view name) {
  const Option* option = find_option(name);
  return option != nullptr && option->common;
}

}  // namespace ringtail::ctl
