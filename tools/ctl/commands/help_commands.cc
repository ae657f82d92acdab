// What the tool says of itself.
#include <fmt/format.h>

#include <array>
#include <ostream>

#include "broker/runtime/version.h"
#include "tools/ctl/command.h"
#include "tools/ctl/completion.h"

namespace ringtail::ctl {

namespace {

int help(Context& context) {
  const CommandLine& line = context.line;
  if (line.arguments.empty()) {
    context.out << usage_text(line.program);
    return kExitOk;
  }
  const Command* command = find_command(context.argument(0), line.program);
  return command == nullptr ? unknown_command(context, context.argument(0))
                            : help_of(context, *command);
}

int version(Context& context) { return context.done(runtime::kVersion); }

int completion(Context& context) {
  const std::string& shell = context.argument(0);
  if (shell != "bash" && shell != "zsh") {
    return context.misused(fmt::format("shell '{}' is neither bash nor zsh", shell));
  }
  context.out << completion_script(context.line.program, shell);
  return kExitOk;
}

}  // namespace

int help_of(Context& context, const Command& command) {
  const std::string& program = context.line.program;
  context.out << usage_of(program, command) << '\n' << command.help << ".\n";
  if (!command.details.empty()) context.out << '\n' << command.details << '\n';
  if (!command.example.empty()) {
    context.out << fmt::format("\nExample\n\n{} {} {}\n", program, command.name, command.example);
  }
  return kExitOk;
}

std::string usage_of(std::string_view program, const Command& command) {
  return fmt::format("Usage\n\n{} [--url <url>] [--quiet] {}{}{}\n", program, command.name,
                     command.synopsis.empty() ? "" : " ", command.synopsis);
}

std::string usage_text(std::string_view program) {
  std::string text = fmt::format(R"(
Usage

{} [--url http://user:password@host:port] [--quiet] <command> [<command options>]

Available commands:
)",
                                 program);
  std::string_view group;
  for (const Command* command : all_commands(program)) {
    if (command->group != group) {
      group = command->group;
      text += fmt::format("\n{}:\n\n", group);
    }
    text += fmt::format("   {:<28}  {}\n", command->name, command->help);
  }
  text +=
      "\n"
      "General options:\n"
      "\n";
  for (const Option& option : all_options()) {
    if (option.help.empty()) continue;
    const std::string name = fmt::format(
        "{}--{}{}", option.letter == 0 ? "    " : fmt::format("-{}, ", option.letter), option.name,
        option.argument.empty() ? "" : fmt::format(" <{}>", option.argument));
    text += fmt::format("   {:<24}  {}\n", name, option.help);
  }
  return text +
         fmt::format(
             "\n"
             "Without --url or --data-dir, the tool tries the control socket in /var/lib/ringtail "
             "and\n"
             "./ringtail-data, then the default URL. The socket needs no login for root or the "
             "node's user.\n"
             "--url also accepts <host> or <host>:<port>; omitted parts keep their defaults.\n"
             "--node connects to the host in the node's name unless --url is given.\n"
             "\n"
             "Use '{} help <command>' to learn more about a specific command\n",
             program);
}

std::span<const Command> help_commands() {
  static constexpr std::string_view kGroup = "Help";
  static constexpr std::array kCommands = {
      Command{kGroup, "completion", "<bash | zsh>", "Prints a shell completion script", 1, 1, "",
              completion,
              "For bash, source the script in ~/.bashrc. For zsh, save it as _ringtailctl in a\n"
              "directory on $fpath.",
              "bash > ~/.local/share/bash-completion/completions/ringtailctl"},
      Command{kGroup, "help", "[<command>]",
              "Displays the list of commands, or help for one command", 0, 1, "", help},
      Command{kGroup, "version", "", "Displays the version of this tool", 0, 0, "", version},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
