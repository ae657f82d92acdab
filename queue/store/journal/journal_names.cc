#include "queue/store/journal/journal_names.h"

#include <utility>

#include "queue/store/journal/journal_reader.h"

namespace ringtail::queue::store {

using runtime::OpenMode;
using runtime::Status;

std::string JournalNames::path(Number number) const {
  return journal_path(directory_, shard_, number);
}

Status JournalNames::remove(Number spare, const Marks& marks) {
  wanted_ = marks;
  unneeded_.push_back(spare);
  return remove_unneeded();
}

Status JournalNames::recycle(Number spare, Number as, const Marks& marks) {
  wanted_ = marks;
  Status status = remove_unneeded();
  if (status.ok()) status = disk_.rename(path(spare), path(as));
  if (!status.ok()) unneeded_.push_back(spare);
  return status;
}

Status JournalNames::remove_unneeded() {
  RT_TRY(name_end(wanted_.end));  // what they held may have been written again before it
  RT_TRY(name_oldest(wanted_.oldest));
  for (; !unneeded_.empty(); unneeded_.pop_front()) {
    Status removed = disk_.remove(path(unneeded_.front()));
    if (!removed.ok() && removed.code() != runtime::Code::kNotFound) return removed;
  }
  return {};
}

runtime::Result<std::unique_ptr<runtime::File>> JournalNames::open(Number number, bool recycled) {
  // On a full disk they hold the room that the new file needs.
  if (!recycled && !unneeded_.empty()) (void)remove_unneeded();
  return disk_.open(path(number), recycled ? OpenMode::kReadWrite : OpenMode::kCreateNew);
}

// One that stays is found without a header, or with no batches, by the next start.
void JournalNames::remove_unfinished(Number number) {
  if (number != oldest_ || name_oldest(0).ok()) (void)disk_.remove(path(number));
}

Status JournalNames::mark_first(Number number) {
  wanted_.oldest = wanted_.oldest == 0 ? number : wanted_.oldest;
  return name_oldest(oldest_ == 0 ? number : oldest_);
}

Status JournalNames::mark_end(const End& end) {
  wanted_.end = end;
  RT_TRY(name_end(end));
  return name_oldest(oldest_);
}

// 0: none. Syncs both marks.
Status JournalNames::name_oldest(Number number) {
  const std::string directory = oldest_directory(directory_);
  if (number != oldest_) {
    const std::string from = oldest_path(directory_, shard_, oldest_);
    const std::string to = oldest_path(directory_, shard_, number);
    if (oldest_ == 0) {
      RT_TRY(disk_.make_directory(directory));
      RT_TRY(disk_.open(to, OpenMode::kCreateNew).status());
    } else {
      RT_TRY(number == 0 ? disk_.remove(from) : disk_.rename(from, to));
    }
    oldest_ = number;
    marks_synced_ = false;
  }
  if (!marks_synced_) RT_TRY(disk_.sync_directory(directory));
  marks_synced_ = true;
  return {};
}

Status JournalNames::name_end(const End& end) {
  if (end.file == 0) return {};
  std::string to = end_path(directory_, shard_, end.file, end.offset);
  if (to == end_mark_) return {};
  RT_TRY(end_mark_.empty() ? disk_.open(to, OpenMode::kCreateNew).status()
                           : disk_.rename(end_mark_, to));
  end_mark_ = std::move(to);
  marks_synced_ = false;
  return {};
}

}  // namespace ringtail::queue::store
