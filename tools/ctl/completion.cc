#include "tools/ctl/completion.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

constexpr std::string_view kFormatterNames =
    "table json csv pretty_table json_stream erlang string inspect";

std::string programs_like(std::string_view program) {
  return program == kPluginsProgram
             ? std::string(program)
             : "ringtailctl rabbitmqctl rabbitmq-diagnostics rabbitmq-queues rabbitmq-streams "
               "rabbitmq-upgrade";
}

// The name of a function of the shell.
std::string function_of(std::string_view program) {
  return program == kPluginsProgram ? "_rabbitmq_plugins" : "_ringtailctl";
}

// "--vhost --global": those of the command alone.
std::string options_of(const Command& command) {
  std::string text;
  for (std::string_view left = command.options; !left.empty();) {
    const std::size_t space = std::min(left.find(' '), left.size());
    text += fmt::format("{}--{}", text.empty() ? "" : " ", left.substr(0, space));
    left.remove_prefix(std::min(space + 1, left.size()));
  }
  return text;
}

// -t|--timeout|...: behind these stands a value.
std::string with_values(std::string_view between) {
  std::vector<std::string> names;
  for (const Option& option : all_options()) {
    if (!option.has_value) continue;
    if (option.letter != 0 && option.command.empty())
      names.push_back(fmt::format("-{}", option.letter));
    names.push_back(fmt::format("--{}", option.name));
  }
  return fmt::format("{}", fmt::join(names, between));
}

std::string common_options() {
  std::vector<std::string> names;
  for (const Option& option : all_options()) {
    if (!option.help.empty()) names.push_back(fmt::format("--{}", option.name));
  }
  return fmt::format("{}", fmt::join(names, " "));
}

// One line: in quotes of the shell.
std::string in_quotes(std::string_view text) {
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

// The words that may come next, by the command that the line has.
std::string words_of_commands(std::string_view program) {
  std::string text;
  std::string names;
  for (const Command* command : all_commands(program)) {
    names += fmt::format("{}{}", names.empty() ? "" : " ", command->name);
    const std::string options = options_of(*command);
    if (!options.empty()) text += fmt::format("    {}) words='{}' ;;\n", command->name, options);
  }
  return fmt::format("    ''|help) words='{}' ;;\n    completion) words='bash zsh' ;;\n{}", names,
                     text);
}

std::string for_bash(std::string_view program) {
  return fmt::format(R"script(# Completion of {0} for bash, made by `{0} completion bash`.
{1}() {{
  local word=${{COMP_WORDS[COMP_CWORD]}} command='' words='' i
  case "${{COMP_WORDS[COMP_CWORD-1]}}" in
    --formatter) COMPREPLY=($(compgen -W '{2}' -- "$word")); return ;;
    -p|--vhost) COMPREPLY=($(compgen -W "$("$1" -s list_vhosts 2>/dev/null)" -- "$word")); return ;;
    {3}) return ;;
  esac
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "${{COMP_WORDS[i]}}" in
      {3}) i=$((i + 1)) ;;
      -*) ;;
      *) command=${{COMP_WORDS[i]}}; break ;;
    esac
  done
  case "$command" in
{4}  esac
  if [[ $word == -* ]]; then words="$words {5}"; fi
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}}
complete -o default -F {1} {6}
)script",
                     program, function_of(program), kFormatterNames, with_values("|"),
                     words_of_commands(program), common_options(), programs_like(program));
}

std::string for_zsh(std::string_view program) {
  std::string commands;
  std::string options;
  for (const Command* command : all_commands(program)) {
    commands +=
        fmt::format("    {}\n", in_quotes(fmt::format("{}:{}", command->name, command->help)));
    const std::string own = options_of(*command);
    if (!own.empty()) options += fmt::format("    {}) own=({}) ;;\n", command->name, own);
  }
  return fmt::format(R"script(#compdef {0}
# Completion of {1} for zsh, made by `{1} completion zsh`.
{2}() {{
  local -a commands own
  local command='' i
  commands=(
{3}  )
  case "${{words[CURRENT-1]}}" in
    --formatter) compadd {4}; return ;;
    -p|--vhost) compadd -- ${{(f)"$(${{words[1]}} -s list_vhosts 2>/dev/null)"}}; return ;;
    {5}) _default; return ;;
  esac
  for ((i = 2; i < CURRENT; i++)); do
    case "${{words[i]}}" in
      {5}) i=$((i + 1)) ;;
      -*) ;;
      *) command=${{words[i]}}; break ;;
    esac
  done
  case "$command" in
    ''|help) _describe command commands ;;
    completion) compadd bash zsh ;;
{6}  esac
  if [[ "${{words[CURRENT]}}" == -* ]]; then
    compadd -- $own {7}
  elif [[ -n "$command" && "$command" != (help|completion) ]]; then
    _default
  fi
}}
{2} "$@"
)script",
                     programs_like(program), program, function_of(program), commands,
                     kFormatterNames, with_values("|"), options, common_options());
}

}  // namespace

std::string completion_script(std::string_view program, std::string_view shell) {
  return shell == "bash" ? for_bash(program) : for_zsh(program);
}

}  // namespace ringtail::ctl
