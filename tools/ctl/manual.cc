#include "tools/ctl/manual.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/runtime/config_settings.h"
#include "broker/runtime/version.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

// Text that roff takes as it is: backslashes and dashes mean something to it, and so does a point
// or an apostrophe at the beginning of a line.
std::string roff(std::string_view text) {
  std::string out;
  bool begins = true;
  for (const char c : text) {
    if (begins && (c == '.' || c == '\'')) out += "\\&";
    begins = c == '\n';
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
  }
  return out;
}

std::string head(std::string_view name, int section, std::string_view purpose,
                 std::string_view synopsis) {
  return fmt::format(".TH {} {} \"\" \"{}\"\n.SH NAME\n{} \\- {}\n.SH SYNOPSIS\n.B {}\n{}\n", name,
                     section, runtime::kVersionLine, name, purpose, name, roff(synopsis));
}

std::string item(std::string_view term, std::string_view text) {
  return fmt::format(".TP\n.B {}\n{}\n", roff(term), roff(text));
}

std::string items_of(std::string_view program) {
  std::string text;
  std::string_view group;
  for (const Command* command : all_commands(program)) {
    if (command->group != group) {
      group = command->group;
      text += fmt::format(".SS {}\n", roff(group));
    }
    text += item(fmt::format("{} {}", command->name, command->synopsis),
                 fmt::format("{}.", command->help));
    if (!command->details.empty()) text += fmt::format(".nf\n{}\n.fi\n", roff(command->details));
  }
  return text;
}

std::string term_of(const Option& option) {
  return fmt::format("{}--{}{}{}", option.letter == 0 ? "" : fmt::format("-{}, ", option.letter),
                     option.name, option.argument.empty() ? "" : " ", option.argument);
}

}  // namespace

std::string tool_manual() {
  std::string text = head("ringtailctl", 1, "operate the message broker Ringtail",
                          "[options] <command> [arguments]");
  text += ".SH DESCRIPTION\n" +
          roff(
              "It asks a node over its management port, and answers as the tools of RabbitMQ do. "
              "Linked to the name rabbitmq-plugins it has the commands of that program, linked to "
              "the names of the others its own.\n");
  text += ".SH OPTIONS\n";
  for (const Option& option : all_options()) {
    if (!option.help.empty()) text += item(term_of(option), fmt::format("{}.", option.help));
  }
  text += ".SH COMMANDS\n" + items_of("ringtailctl");
  text += ".SH COMMANDS OF RABBITMQ\\-PLUGINS\n" + items_of(kPluginsProgram);
  text += ".SH ENVIRONMENT\n";
  text += item("RINGTAILCTL_URL", "the management port where there is no --url.");
  text +=
      item("RINGTAILCTL_DATA_DIR", "the data directory where there is no --data-dir and no URL.");
  text += item("RABBITMQ_NODENAME", "the node that is meant where there is no --node.");
  text += item("RABBITMQ_ENABLED_PLUGINS_FILE", "where rabbitmq-plugins keeps what is enabled.");
  text += ".SH EXIT STATUS\n";
  text +=
      item("0", "done.") + item("64", "a wrong command line, or another node than the one named.");
  text += item("65", "bad data, a wrong password, no such virtual host.");
  text += item("67", "no such user.") + item("69", "nobody answers, a refusal, a failed check.");
  text += item("70", "a state in which it cannot be done.") + item("75", "no answer in time.");
  return text + ".SH SEE ALSO\n.BR ringtail (8)\n";
}

std::string node_manual() {
  std::string text = head("ringtail", 8, "message broker that speaks AMQP 0\\-9\\-1", "[flags]");
  text += ".SH DESCRIPTION\n" +
          roff(
              "Runs a node. Every flag can stand in the file of --config too, with underscores: "
              "amqp_port = 5672. A flag beats the file. Sizes take units: 64KiB, 128MiB, 2GB.\n");
  text += ".SH FLAGS\n";
  std::string_view group;
  for (const runtime::Setting& setting : runtime::settings()) {
    if (setting.group != group) {
      group = setting.group;
      text += fmt::format(".SS {}\n", roff(group));
    }
    text += item(fmt::format("--{} {}", setting.flag, setting.argument),
                 fmt::format("{} (default: {}).", setting.help, setting.fallback));
  }
  text += ".SS Other\n";
  text += item("--config FILE", "settings in the style of rabbitmq.conf; with conf.d/.");
  text +=
      item("--version", "print the version and end.") + item("--help", "list the flags and end.");
  text += ".SH FILES\n" + item("/var/lib/ringtail", "the data directory of root, where it exists.");
  text += item("/etc/ringtail/ringtail.conf", "what the service is given as --config.");
  return text + ".SH SEE ALSO\n.BR ringtailctl (1)\n";
}

}  // namespace ringtail::ctl
