// ringtailctl: the operator's tool. It answers to the names of RabbitMQ's tools too.
#include <fmt/format.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "broker/runtime/os/machine.h"
#include "tools/ctl/command.h"
#include "tools/ctl/http_api.h"
#include "tools/ctl/named_node.h"

namespace {

using ringtail::ctl::CommandLine;
using ringtail::ctl::Context;
using ringtail::ctl::kExitSoftware;
using ringtail::ctl::kExitUsage;
using ringtail::ctl::kTimeoutS;

// Empty where there is none.
std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace

int main(int argc, char** argv) {
  auto line = ringtail::ctl::parse_command_line(argc, argv);
  if (!line.ok()) {
    fmt::print(stderr, "Error (argument validation): {}\n", line.status().text());
    return kExitUsage;
  }
  if (!line.value().has("node")) {
    // An empty one names none.
    if (std::string node = environment("RABBITMQ_NODENAME"); !node.empty()) {
      line.value().options["node"] = std::move(node);
    }
  }
  const auto ways = ringtail::ctl::ways_of(
      line.value(), {environment("RINGTAILCTL_URL"), environment("RINGTAILCTL_DATA_DIR"),
                     ringtail::runtime::read_machine().short_host});
  if (!ways.ok()) {
    fmt::print(stderr, "Error (argument validation): {}\n", ways.status().text());
    return kExitUsage;
  }
  const auto api =
      ringtail::ctl::make_http_api(ways.value(), line.value().timeout_s().value_or(kTimeoutS));
  ringtail::ctl::NamedNode named(*api, line.value().value("node", ""),
                                 line.value().program.starts_with("rabbitmq"));
  const bool any = !line.value().has("node");
  Context context(line.value(), any ? *api : named, std::cin, std::cout, std::cerr);
  if (std::string file = environment("RABBITMQ_ENABLED_PLUGINS_FILE"); !file.empty()) {
    context.plugins_file = std::move(file);
  }
  context.source_password = environment("RINGTAILCTL_FROM_PASSWORD");
  context.destination_password = environment("RINGTAILCTL_TO_PASSWORD");
  const int code = ringtail::ctl::run_command(context);
  std::cout.flush();
  if (code == 0 && !std::cout) {
    fmt::print(stderr, "Error:\nthe output could not be written\n");
    return kExitSoftware;
  }
  return code;
}
