// The names of a shard's journal files, and the marks beside them that tell a start which files
// must exist (oldest_path()) and how far they reach (end_path()).
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "broker/runtime/disk.h"

namespace ringtail::queue::store {

// Every call blocks: JournalFiles makes them in the jobs of one lane.
class JournalNames {
 public:
  using Number = std::uint64_t;
  // How far the journal is on stable storage. File 0: that is not recorded.
  struct End {
    Number file = 0;
    std::uint64_t offset = 0;
  };
  // What has to be marked before a file goes.
  struct Marks {
    Number oldest = 0;  // 0: no file is ready
    End end;
  };

  JournalNames(runtime::Disk& disk, std::string directory, std::uint16_t shard)
      : disk_(disk), directory_(std::move(directory)), shard_(shard) {}

  // Files go strictly oldest first. One that cannot be removed or renamed now is removed before any
  // later one goes.
  runtime::Status remove(Number spare, const Marks& marks);
  runtime::Status recycle(Number spare, Number as, const Marks& marks);
  runtime::Result<std::unique_ptr<runtime::File>> open(Number number, bool recycled);
  // A file that never got its header.
  void remove_unfinished(Number number);

  // Marks this file as the oldest, unless another one is.
  runtime::Status mark_first(Number number);
  runtime::Status mark_end(const End& end);

 private:
  std::string path(Number number) const;
  runtime::Status name_oldest(Number number);
  runtime::Status name_end(const End& end);
  runtime::Status remove_unneeded();

  runtime::Disk& disk_;
  const std::string directory_;
  const std::uint16_t shard_;
  Number oldest_ = 0;     // as its mark says; 0: there is no mark
  std::string end_mark_;  // its path; empty: there is none
  bool marks_synced_ = true;
  std::deque<Number> unneeded_;  // oldest first
  Marks wanted_;                 // before those go
};

}  // namespace ringtail::queue::store
