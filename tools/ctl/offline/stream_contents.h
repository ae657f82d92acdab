// The messages of one replica of a stream, read as a start would find them (docs/FORMATS.md,
// "Streams"), and further: every record is checked, and those behind damage are read too.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "queue/stream/log/directory.h"
#include "tools/ctl/api.h"
#include "tools/ctl/offline/data_disk.h"
#include "tools/ctl/offline/queue_contents.h"

namespace ringtail::ctl {

// Whether the directory has any file that only streams have.
bool is_stream_directory(DataDisk& disk, const std::string& directory);

class StreamContents {
 public:
  // `directory` is a path. `disk` and `findings` outlive this.
  StreamContents(DataDisk& disk, std::string directory, Findings& findings);

  // Which stream it belongs to, by either of its small files; Qid{}: both are unreadable.
  runtime::Qid qid() const { return qid_; }
  // Checks every record. A directory in set_aside/ may have only the end of a log (`is_partial`).
  void read(bool is_partial);
  // False: its format is that of a later release.
  bool is_supported() const;
  std::uint64_t count() const { return count_; }
  std::size_t segments() const { return segments_.size(); }
  // After read(): the readable records that retention has not removed.
  void for_each_record(const std::function<void(const queue::stream::Record&)>& visit);
  using Visit = std::function<void(const Json& message)>;
  // The messages of these records, as export_messages prints them.
  void for_each(const Visit& visit);

 private:
  void read_mark();
  void find_first();
  void read_segment(std::size_t index);
  bool is_trimmed(std::size_t index) const;
  void visit_messages(const queue::stream::Record& chunk, const Visit& visit);
  void visit_entries(const queue::stream::Record& chunk, const Visit& visit);
  std::uint64_t synced_in(std::size_t index) const;
  std::string path_of(std::size_t index) const;

  DataDisk& disk_;
  const std::string directory_;
  Findings& findings_;
  runtime::Qid qid_;
  std::string name_;
  std::vector<runtime::Status> faults_;  // of the two files that identify it
  std::vector<queue::stream::Landmark> segments_;
  queue::stream::Mark mark_;
  std::optional<std::uint64_t> first_;  // where the log begins; none: no checkpoint is readable
  std::uint64_t count_ = 0;
};

}  // namespace ringtail::ctl
