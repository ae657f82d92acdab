// The data directory of a node that does not run: its lock, which queues there are, and what the
// journals say of them. Read by the broker's own readers, so that both see the same.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/ids.h"
#include "queue/store/journal/journal_reader.h"
#include "tools/ctl/offline/data_disk.h"

namespace ringtail::ctl {

struct DurableQueue {
  runtime::Qid qid;  // after find_copies() the number of its files (queue/store/index_format.h)
  std::string vhost;
  std::string name;
  bool has_copy = false;  // here, as the metadata says
  // A salvaged replica has gaps, so it must not pass for complete beside others.
  bool salvageable = false;
  bool is_stream = false;
  bool must_have_files = false;  // of a stream: a start would miss its directory
};

// Holds the directory's lock while it lives.
class DataDirectory {
 public:
  explicit DataDirectory(std::string path) : path_(std::move(path)) {}

  // kBusy: a node runs on it. kNotFound: it is no data directory.
  runtime::Status lock();
  // The durable queues, by directory name; kCorrupt: the metadata is damaged, the text says where.
  // Queues whose names make no directory name are left out: they have no messages.
  runtime::Status read_queues();
  runtime::Status read_journals();
  // After both: which files of each queue a restart would take. Queues that have nothing here and
  // should not are left out from then on; one whose copy no longer counts has its files still.
  void find_copies();
  // Whose files a directory has, as it says itself; Qid{}: it does not.
  runtime::Qid identify(const std::string& directory);

  const std::string& path() const { return path_; }
  std::string queue_path(const std::string& directory) const {
    return path_ + "/queues/" + directory;
  }
  DataDisk& disk() { return disk_; }
  const std::map<std::string, DurableQueue>& queues() const { return queues_; }
  queue::store::JournalsRead& journals() { return journals_; }
  // What the journals say of a queue; nothing, if they do not know it.
  const queue::store::JournaledQueue& journaled(runtime::Qid qid) const;

 private:
  const std::string path_;
  DataDisk disk_;
  DataEnv env_{disk_};
  std::unique_ptr<runtime::FileLock> lock_;
  std::map<std::string, DurableQueue> queues_;
  queue::store::JournalsRead journals_;
};

}  // namespace ringtail::ctl
