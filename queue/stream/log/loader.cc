#include "queue/stream/log/loader.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/disk_retry.h"
#include "queue/store/format_parts.h"
#include "queue/store/queue_files.h"

namespace ringtail::queue::stream {

using runtime::Status;

Loader::Loader(LogShard& shard, const Directory& directory, const LoadPlan& plan,
               std::function<void(Loaded)> done)
    : shard_(shard), directory_(directory), plan_(plan), done_(std::move(done)) {
  const auto found = runtime::make_lane_state<Directory::Found>();
  const std::string trash = shard_.trash_for(directory_);
  auto claim = [directory, plan, found, trash,
                aside = shard_.aside_for(directory_)](runtime::Disk& disk) -> Status {
    auto claimed = directory.claim(disk, plan.create, trash, aside);
    if (claimed.ok() && plan.cut_at) {
      RT_TRY(directory.cut(disk, *plan.cut_at, plan.aside));
      claimed = directory.claim(disk, plan.create, trash, aside);
    }
    RT_TRY(claimed.status());
    *found = std::move(claimed).value();
    return {};
  };
  auto claimed = [this, found, trash](const Status& status) {
    if (!status.ok()) return finish(status);
    if (found->segments.empty()) shard_.stores.remove_directory(trash);
    if (!found->exists) {
      loaded_.damage = store::corrupt(directory_.path + " is missing");
      return finish({});
    }
    loaded_.segments = std::move(found->segments);
    loaded_.mark = found->mark;
    synced_ = found->mark.synced;
    read_last(true);
  };
  shard_.stores.calls().run(shard_.env().disk(), store::directory_lane(directory_.path), alive_,
                            std::move(claim), std::move(claimed));
}

void Loader::read_last(bool from_mark) {
  if (loaded_.segments.empty()) {
    if (loaded_.mark.synced > 0 && loaded_.damage.ok()) {
      loaded_.damage = store::corrupt(directory_.path + " has no readable segment");
    }
    return cut_tail();
  }
  const Landmark& last = loaded_.segments.back();
  const std::uint64_t position = std::max(last.position, from_mark ? loaded_.mark.checkpoint : 0);
  shard_.read(directory_, last, position, std::numeric_limits<std::uint64_t>::max(), alive_,
              [this, position](const Status& status, const runtime::Bytes& bytes) {
                scan(position, status, bytes.span());
              });
}

void Loader::scan(std::uint64_t position, const Status& status, Octets bytes) {
  if (store::may_pass(status)) return finish(status);
  if (!status.ok() && loaded_.damage.ok()) loaded_.damage = status;
  const Landmark segment = loaded_.segments.back();
  const CheckedRecords checked = check_records(bytes, position);
  const char* fault = checked.fault != nullptr ? checked.fault : "the file ends too early";
  std::size_t size = 0;
  while (size < checked.size) {
    const Record record = record_at(bytes.subspan(size));
    if (size == 0 && !record.is_checkpoint()) break;
    if (!loaded_.state.apply(record)) {
      return finish(store::damaged(directory_.path_of(segment), record.position - segment.position,
                                   "a record's changes are invalid"));
    }
    if (record.is_checkpoint()) loaded_.checkpoints.push_back(landmark_of(record));
    size += record.size();
  }
  if (size == 0 && position != segment.position) return read_last(false);
  has_excess_ = has_excess_ || size == 0 || size < bytes.size();
  const std::uint64_t end = position + size;
  if (end < synced_ || has_later_write(bytes.subspan(size), end)) note_damage(segment, end, fault);
  if (size < bytes.size() && loaded_.damage.ok() && !plan_.repair) {
    runtime::log(runtime::LogLevel::kWarning, "storage",
                 "{} ends with an unfinished write of {} bytes, which is removed",
                 directory_.path_of(segment), bytes.size() - size);
  }
  if (size > 0) return cut_tail();
  // A file is made only after the one before it has been synced.
  synced_ = segment.position;
  loaded_.segments.pop_back();
  read_last(true);
}

void Loader::note_damage(const Landmark& segment, std::uint64_t position, std::string_view rule) {
  if (!loaded_.damage.ok()) return;
  loaded_.damage = store::damaged(directory_.path_of(segment), position - segment.position, rule);
}

// Cutting also syncs what a killed process has left in the page cache.
void Loader::cut_tail() {
  const bool damaged = !loaded_.damage.ok();
  const std::uint64_t end = loaded_.state.end;
  if (damaged ? !plan_.repair : !has_excess_ && end == loaded_.mark.synced) return finish({});
  loaded_.damage = {};
  loaded_.mark = {};
  shard_.run(
      directory_, alive_,
      [directory = directory_, end, aside = plan_.aside](runtime::Disk& disk) {
        return directory.cut(disk, end, aside);
      },
      [this](const Status& status) { finish(status); });
}

void Loader::finish(const Status& failure) {
  loaded_.failure = failure;
  const std::function<void(Loaded)> done = std::move(done_);
  done(std::move(loaded_));
}

}  // namespace ringtail::queue::stream
