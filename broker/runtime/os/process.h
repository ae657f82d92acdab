// Processes of this machine, for scripts that start and stop a node and for ringtailctl. The calls
// block for a moment: not on a shard.
#pragma once

#include <string>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

int own_process();
// What this process was started with, the program first.
std::vector<std::string> own_arguments();

// False too for one that has ended and that its parent has not asked about yet. `pid` is over 0.
bool process_runs(int pid);
// Tells a process from those with the same number on other machines, in containers and at other
// times. Empty: there is none, or it is hidden from this user.
std::string process_mark(int pid);

// A file with the number of this process, from write() until the object goes. Owned by main().
class PidFile {
 public:
  PidFile() = default;
  ~PidFile();
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

  // Once, to the file that RABBITMQ_PID_FILE names, if any. An error names the file and the reason;
  // the file of a node that runs is left alone.
  Status write();

 private:
  int descriptor_ = -1;
  std::string path_;  // empty: the file is not ours
};

// Runs the same program again with the same arguments and pid. Returns only if that fails.
void restart_process();

}  // namespace ringtail::runtime
