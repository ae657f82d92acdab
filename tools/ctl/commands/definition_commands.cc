// Definitions: all that is declared, as one file.
#include <fmt/format.h>

#include <array>
#include <istream>
#include <iterator>
#include <ostream>

#include "broker/runtime/os/text_file.h"
#include "tools/ctl/command.h"
#include "tools/ctl/files.h"

namespace ringtail::ctl {

namespace {

bool json_wanted(Context& context, int& code) {
  if (context.line.value("format", "json") == "json") return true;
  code = context.fail(kExitUsage, fmt::format("there is no format '{}': json is",
                                              context.line.value("format", "")));
  return false;
}

// Of the vhost that is named, otherwise of all.
std::string path_of_definitions(const CommandLine& line) {
  return line.has("vhost") ? path_of({"definitions", line.vhost()}) : "definitions";
}

int export_definitions(Context& context) {
  const std::string& path = context.argument(0);
  const bool to_output = path == "-";
  int code = kExitOk;
  if (!json_wanted(context, code)) return code;
  if (!to_output) {
    context.banner(fmt::format("Exporting definitions in JSON to a file at \"{}\" ...", path));
  }
  Reply reply;
  if (!context.send({"GET", path_of_definitions(context.line)}, reply, code)) return code;
  if (reply.status == 404) return context.no_vhost(context.line.vhost());
  if (!reply.good()) return context.refused(reply);
  if (to_output) {
    context.out << reply.body << '\n';
    return kExitOk;
  }
  if (const auto status = write_file(path, reply.body); !status.ok()) {
    return context.fail(kExitUnavailable, status.text());
  }
  return context.done();
}

int import_definitions(Context& context) {
  const bool from_input = context.line.arguments.empty() || context.argument(0) == "-";
  const std::string path = from_input ? "" : context.argument(0);
  int code = kExitOk;
  if (!json_wanted(context, code)) return code;
  context.banner(
      from_input ? "Importing definitions in JSON from standard input ..."
                 : fmt::format("Importing definitions in JSON from a file at \"{}\" ...", path));
  std::string text;
  if (from_input) {
    text.assign(std::istreambuf_iterator<char>(context.in), {});
  } else {
    auto read = read_file(path);
    if (!read.ok()) return context.fail(kExitData, read.status().text());
    text = std::move(read).value();
  }
  auto decoded = runtime::decode_text(std::move(text));
  if (!decoded.ok()) return context.fail(kExitData, decoded.status().text());
  text = std::move(decoded).value();
  if (!Json::accept(text)) {
    return context.fail(kExitData, fmt::format("{} is no JSON", from_input ? "the input" : path));
  }
  Reply reply;
  Request request{"POST", path_of_definitions(context.line), std::move(text)};
  if (!context.send(request, reply, code)) return code;
  if (reply.status == 404) return context.no_vhost(context.line.vhost());
  if (!reply.good()) return context.refused(reply);
  if (!reply.warning.empty()) context.err << "Warning: " << reply.warning << '\n';
  return context.done();
}

}  // namespace

std::span<const Command> definition_commands() {
  static constexpr std::string_view kGroup = "Definitions";
  static constexpr std::array kCommands = {
      Command{
          kGroup, "export_definitions", "[--vhost <vhost>] <file_path | \"-\"> [--format json]",
          "Exports definitions to a JSON file", 1, 1, "vhost format", export_definitions,
          "Exports the whole cluster, or one virtual host with --vhost. \"-\" is standard output."},
      Command{kGroup, "import_definitions",
              "[--vhost <vhost>] <file_path | \"-\"> [--format json] [--skip-if-unchanged]",
              "Imports definitions from a JSON file; never deletes anything", 0, 1,
              "vhost format skip-if-unchanged", import_definitions,
              "Imports the valid objects, and fails if any are invalid."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
