#include "queue/stream/log/appender.h"

#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/disk_retry.h"

namespace ringtail::queue::stream {

namespace {

using runtime::DiskCall;
using runtime::FileRef;
using runtime::OpenMode;
using runtime::Status;

constexpr std::size_t kWriteBytes = std::size_t{4} * 1024 * 1024;
// How often the mark is written, and how long an unused file stays open.
constexpr std::uint64_t kMarkMs = 500;
// With more writes under way, their syncs are left to the batcher, which serves many with one call.
constexpr std::size_t kOwnSyncsMax = 8;

}  // namespace

Appender::Appender(LogShard& shard, const Directory& directory, std::uint64_t first,
                   const Mark& synced, const Mark& marked, std::function<void()> on_progress)
    : shard_(shard),
      directory_(directory),
      on_progress_(std::move(on_progress)),
      synced_(synced),
      marked_(marked),
      synced_first_(first) {
  if (synced_ != marked_) look_again_in(kMarkMs);
}

Appender::~Appender() {
  if (writing_) --shard_.writes;
}

runtime::Bytes Appender::find(std::uint64_t position) const {
  std::size_t low = 0;
  for (std::size_t high = pending_.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    if (pending_[middle].position <= position) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  if (low == 0) return {};
  const Piece& piece = pending_[low - 1];
  const std::uint64_t skip = position - piece.position;
  if (skip >= piece.records.size()) return {};
  return piece.records.slice(skip, piece.records.size() - skip);
}

void Appender::flush() {
  if (busy_ || waits_ || pending_.empty() || !failure_.ok() || shard_.stores.closing()) return;
  busy_ = true;
  file_ != nullptr&& file_segment_ == pending_.front().segment ? write() : open_segment();
}

void Appender::open_segment() {
  file_.reset();
  file_segment_ = pending_.front().segment;
  auto open = [path = directory_.path_of(file_segment_), parent = directory_.path,
               is_new = pending_.front().position == file_segment_.position](
                  runtime::Disk& disk) -> runtime::Result<std::unique_ptr<runtime::File>> {
    if (!is_new) return disk.open(path, OpenMode::kReadWrite);
    auto file = disk.open(path, OpenMode::kCreateNew);
    // An earlier attempt has made it.
    if (file.status().code() == runtime::Code::kExists)
      file = disk.open(path, OpenMode::kReadWrite);
    if (file.ok()) RT_TRY(disk.sync_directory(parent));
    return file;
  };
  shard_.open(directory_, alive_, std::move(open),
              [this](const Status& status, const FileRef& file) {
                if (!status.ok()) return give_up(status);
                file_ = file;
                write();
              });
}

void Appender::write() {
  std::size_t pieces = 0;
  std::size_t size = 0;
  for (; pieces < pending_.size() && size < kWriteBytes; ++pieces) {
    if (pending_[pieces].segment != file_segment_) break;
    size += pending_[pieces].records.size();
  }
  // A copy, because the pieces are shared and the leads are this replica's own.
  store::ByteBuffer batch;
  std::uint8_t* const begin = batch.reserve(size);
  for (std::size_t each = 0; each < pieces; ++each) batch.append(pending_[each].records.span());
  stamp_leads({begin, size});
  writing_ = true;
  const bool own_sync = ++shard_.writes <= kOwnSyncsMax;
  // What a failed sync has lost is unknown, so it is never retried.
  const auto synced = [this, pieces](const Status& status, DiskCall&) {
    written(status.ok() ? status : Status(runtime::Code::kIo, status.text()), pieces);
  };
  runtime::DiskCalls& calls = shard_.stores.calls();
  DiskCall& call =
      calls.make(file_, alive_, [=, this, &calls](const Status& status, DiskCall& own) {
        if (!status.ok() && own.request.transferred < size) return written(status, pieces);
        if (own_sync || !status.ok()) return synced(status, own);
        file_->sync(calls.make(file_, alive_, synced).request);
      });
  call.written = batch.share();
  call.request.content = call.written.span();
  call.request.offset = pending_.front().position - file_segment_.position;
  own_sync ? file_->write_at_and_sync(call.request) : file_->write_at(call.request);
}

void Appender::written(const Status& status, std::size_t pieces) {
  writing_ = false;
  --shard_.writes;
  if (!status.ok()) return give_up(status);
  const Piece& last = pending_[pieces - 1];
  synced_ = {last.position + last.records.size(), last.checkpoint};
  synced_first_ = last.first;
  for (; pieces > 0; --pieces) pending_.pop_front();
  busy_ = has_warned_ = lacks_room_ = false;
  was_written_ = true;
  if (pending_.empty() && shard_.env().disk().descriptors_are_scarce()) file_.reset();
  if (timer_ == nullptr) look_again_in(kMarkMs);
  if (shard_.stores.closing()) write_mark();
  on_progress_();
}

void Appender::give_up(const Status& status) {
  busy_ = false;
  file_.reset();
  const store::QueueIdentity& stream = directory_.identity;
  if (store::may_pass(status)) {
    if (!std::exchange(has_warned_, true)) {
      runtime::log(runtime::LogLevel::kWarning, "storage",
                   "stream '{}' in vhost '{}' waits until it can write again: {}", stream.name,
                   stream.vhost, status.text());
    }
    waits_ = true;
    lacks_room_ = status.code() == runtime::Code::kNoSpace;
    look_again_in(store::kDiskRetryMs);
    return on_progress_();
  }
  runtime::log(runtime::LogLevel::kError, "storage",
               "this node's replica of stream '{}' in vhost '{}' cannot be written: {}",
               stream.name, stream.vhost, status.text());
  failure_ = status;
  on_progress_();
}

void Appender::look_again_in(std::uint64_t ms) {
  if (timer_ == nullptr) timer_ = shard_.env().timers().make([this] { look_again(); });
  timer_->start(ms);
}

void Appender::look_again() {
  timer_.reset();
  waits_ = false;
  if (!failure_.ok() || shard_.stores.closing()) return;
  const bool was_written = std::exchange(was_written_, false);
  if (!was_written && !busy_) file_.reset();
  write_mark();
  flush();
  if (file_ != nullptr) look_again_in(kMarkMs);
}

// It is not synced, and may fail: a mark that lags only makes a start read more and notice less.
// Cutting the log removes the file first, so a late write does not reach its successor.
void Appender::write_mark() {
  if (std::exchange(marked_, synced_) == synced_) return;
  auto open = [path = directory_.path + "/" + kMarkFile](runtime::Disk& disk) {
    auto file = disk.open(path, OpenMode::kReadWrite);
    return file.ok() ? std::move(file) : disk.open(path, OpenMode::kCreateNew);
  };
  shard_.open(
      directory_, alive_, std::move(open), [this](const Status& status, const FileRef& file) {
        if (!status.ok()) return;
        DiskCall& call = shard_.stores.calls().make(file, alive_, [](const Status&, DiskCall&) {});
        call.written = runtime::Bytes::copy(runtime::as_bytes(encode_mark(marked_)));
        call.request.content = call.written.span();
        file->write_at(call.request);
      });
}

}  // namespace ringtail::queue::stream
