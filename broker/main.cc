// The node program: reads the configuration, then is an App until SIGTERM or SIGINT; SIGHUP makes
// it look at its certificate files and open its log file anew.
#include <cstdio>

#include "broker/app.h"
#include "broker/runtime/allocator.h"
#include "broker/runtime/config.h"
#include "broker/runtime/log_output.h"
#include "broker/runtime/process.h"

namespace {

using ringtail::broker::kExitConfig;
using ringtail::runtime::CommandLine;
using ringtail::runtime::Status;

int refuse_start(const Status& status) {
  std::fprintf(stderr, "ringtail: %s\n", status.text().c_str());
  return kExitConfig;
}

}  // namespace

int main(int argc, char** argv) {
  ringtail::runtime::set_up_allocator();
  const auto parsed = ringtail::runtime::parse_command_line(argc, argv);
  if (!parsed.ok()) return refuse_start(parsed.status());
  const CommandLine& command_line = parsed.value();
  if (command_line.action != CommandLine::Action::kRun) {
    std::fputs(command_line.text.c_str(), stdout);
    return 0;
  }
  ringtail::runtime::PidFile pid_file;
  Status opened = pid_file.write();
  if (opened.ok()) opened = open_log(command_line.config.log, command_line.config.log_level);
  if (!opened.ok()) return refuse_start(opened);
  return ringtail::broker::App(command_line.config).run();
}
