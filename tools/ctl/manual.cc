#include "tools/ctl/manual.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/runtime/config/config_settings.h"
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
  std::string text =
      head("ringtailctl", 1, "manage a Ringtail message broker", "[options] <command> [arguments]");
  text +=
      ".SH DESCRIPTION\n" +
      roff(
          "Manages a node through its control socket or management API. Commands, output and exit "
          "codes follow RabbitMQ's CLI tools. Invoked as rabbitmq-plugins, it provides that tool's "
          "commands; under the other RabbitMQ tool names it provides the commands of ringtailctl.\n"
          "\n"
          "Without --url or --data-dir, the tool tries the control socket in /var/lib/ringtail "
          "and\n"
          "./ringtail-data, then the default URL. The socket needs no login for root or the node's "
          "user.\n"
          "--url also accepts <host> or <host>:<port>; omitted parts keep their defaults.\n"
          "--node connects to the host in the node's name unless --url is given.\n");
  text += ".SH OPTIONS\n";
  for (const Option& option : all_options()) {
    if (!option.help.empty()) text += item(term_of(option), fmt::format("{}.", option.help));
  }
  text += ".SH COMMANDS\n" + items_of("ringtailctl");
  text += ".SH RABBITMQ\\-PLUGINS COMMANDS\n" + items_of(kPluginsProgram);
  text += ".SH ENVIRONMENT\n";
  text += item("RINGTAILCTL_URL", "management API URL, used if --url is not given.");
  text += item("RINGTAILCTL_DATA_DIR",
               "data directory, used if neither --data-dir nor a URL is given.");
  text += item("RABBITMQ_NODENAME", "target node, used if --node is not given.");
  text += item("RABBITMQ_ENABLED_PLUGINS_FILE", "path of the enabled plugins file.");
  text += ".SH EXIT STATUS\n";
  text +=
      item("0", "success.") +
      item("64", "invalid command line, or the responding node is not the one given by --node.");
  text += item("65", "invalid data, wrong password or no such virtual host.");
  text += item("67", "no such user.") +
          item("69", "the node is unreachable, it refused the request, or a health check failed.");
  text += item("70",
               "the command cannot be carried out in the node's current state, or the response was "
               "unexpected.") +
          item("75", "the command timed out.");
  return text + ".SH SEE ALSO\n.BR ringtail (8)\n";
}

std::string node_manual() {
  std::string text = head("ringtail", 8, "AMQP 0\\-9\\-1 message broker", "[flags]");
  text +=
      ".SH DESCRIPTION\n" +
      roff(
          "Runs a broker node. Each setting is also a key of the --config file, with underscores: "
          "amqp_port = 5672. Flags override the file. Sizes accept units: 64KiB, 128MiB, 2GB.\n");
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
  text += item("--config FILE", "read a rabbitmq.conf-style file, then conf.d/*.conf beside it.");
  text +=
      item("--version", "print the version and exit.") + item("--help", "list the flags and exit.");
  text +=
      ".SH FILES\n" + item("/var/lib/ringtail", "default data directory for root, if it exists.");
  text += item("/etc/ringtail/ringtail.conf", "configuration file of the systemd service.");
  return text + ".SH SEE ALSO\n.BR ringtailctl (1)\n";
}

}  // namespace ringtail::ctl
