// Brings a verified backup into a running cluster (docs/decisions/0058-online-backup.md).
#pragma once

#include <cstdint>
#include <iosfwd>
#include <map>
#include <string>
#include <vector>

#include "tools/ctl/backup/cluster.h"
#include "tools/ctl/backup/contents.h"
#include "tools/ctl/backup/selection.h"

namespace ringtail::ctl::backup {

struct RestoreOptions {
  Selection selection;
  std::map<std::string, std::string> node_map;
  bool append = false;          // queues may have messages already
  bool keep_time_left = false;  // the time since the backup does not count for TTLs and delays
  std::uint32_t repeat = 0;     // runs with different values know nothing of each other
};

struct RestoreReport {
  std::uint64_t queues = 0;
  std::uint64_t definitions = 0;  // objects that were created
  std::uint64_t restored = 0;     // messages, by this run
  std::uint64_t earlier = 0;      // by earlier runs
  std::uint64_t expired = 0;      // of those restored: their TTL had run out
  std::uint64_t left = 0;         // not restored
  std::vector<std::string> notes;
  std::vector<std::string> problems;
};

// A queue remembers the highest number that it has taken from a backup, together with the message,
// so requests and whole runs can be repeated without duplicates.
class Restore {
 public:
  Restore(Cluster& cluster, const Contents& contents, const RestoreOptions& options);

  // Changes nothing. Fails if the restore should not begin.
  runtime::Status prepare();
  // What run() would create.
  std::vector<std::string> missing_definition_names() const;
  // `file` is at the start of what `contents` was read from. A queue that cannot take all of its
  // messages is a problem in the report, and does not stop the others.
  runtime::Status run(std::istream& file);
  const RestoreReport& report() const { return report_; }

 private:
  struct Target {
    bool selected = false;
    bool stopped = false;
    std::uint64_t restored = 0;  // the highest number that the queue has taken
  };

  runtime::Status inspect_queues(const Json& listing);
  runtime::Status plan_definitions(const Json& listing);
  runtime::Status create_definitions();
  runtime::Status import(const Json& definitions);
  runtime::Status prepare_streams();
  runtime::Status send_page(const SavedPage& page);
  void count_restored(const SavedPage& page, std::uint64_t up_to, std::uint64_t elapsed_ms);

  Cluster& cluster_;
  const Contents& contents_;
  const RestoreOptions& options_;
  const std::uint64_t source_;
  std::vector<Target> targets_;  // parallel to `contents_.queues`
  Json missing_;
  RestoreReport report_;
};

}  // namespace ringtail::ctl::backup
