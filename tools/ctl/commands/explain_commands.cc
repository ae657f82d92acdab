// Why a login or a permission is allowed or refused.
#include <fmt/format.h>

#include <array>
#include <ostream>
#include <string>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

int explain_access(Context& context) {
  const CommandLine& line = context.line;
  Json body = {{"username", context.argument(0)}, {"http", line.has("http")}};
  int code = kExitOk;
  if (!line.has("no-password")) {
    std::string password;
    if (!context.password(password, code)) return code;
    body["password"] = password;
  } else if (line.arguments.size() > 1) {
    return context.misused("--no-password excludes a password");
  }
  for (const char* option : {"permission", "queue", "exchange"}) {
    if (line.has(option)) body[option] = line.value(option, "");
  }
  if (line.has("routing-key")) body["routing_key"] = line.value("routing-key", "");
  if (line.has("vhost") || line.has("permission")) body["vhost"] = line.vhost();
  Json answer;
  if (!context.ask({"POST", "auth/explain", json_line(body)}, answer, code)) return code;
  code = field(answer, "allowed") == true ? kExitOk : kExitData;
  if (context.json()) {
    context.out << json_line(answer) << '\n';
    return code;
  }
  Table table{{"backend", "check", "verdict", "reason"}, {}};
  for (const Json& row : field(answer, "checks")) {
    table.add(
        {field(row, "backend"), field(row, "check"), field(row, "verdict"), field(row, "reason")});
  }
  context.print(table);
  if (answer.contains("user")) {
    context.banner(fmt::format("The user is \"{}\", with tags {}", cell_text(field(answer, "user")),
                               json_line(field(answer, "tags"))));
  }
  return code;
}

}  // namespace

std::span<const Command> explain_commands() {
  static constexpr std::array kCommands = {Command{
      "Access Control", "explain_access",
      "<username> [<password> | --no-password] [--http] [--vhost <vhost>] [--permission "
      "<permission> --queue <queue> | --exchange <exchange> [--routing-key <key>]]",
      "Shows which back end allows or refuses a login and a permission, and why", 1, 2,
      "no-password http vhost permission queue exchange routing-key", explain_access,
      "The permission is configure, write or read. A token goes in place of the password.\n"
      "--no-password logs in as a client certificate does, and --http as the HTTP API does.\n"
      "Exits with 65 if anything is refused.",
      "alice --permission write --exchange orders"}};
  return kCommands;
}

}  // namespace ringtail::ctl
