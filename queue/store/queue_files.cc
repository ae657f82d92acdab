#include "queue/store/queue_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/text/parse_number.h"
#include "queue/store/bodies/body_extents.h"
#include "queue/store/disk_retry.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::Disk;
using runtime::DiskCall;
using runtime::DiskCalls;
using runtime::FileRef;
using runtime::OpenMode;
using runtime::Status;

namespace {

// Smaller writes are left to the next sync, which writes several of them together.
constexpr std::size_t kWriteBackBytes = 16 * 1024;

// A start keeps such a directory if its queue has no master. An index of the same replica must
// stay: an empty queue gives up its store, and the journal's checkpoint still relies on that index.
bool has_earlier_replica(Disk& disk, const std::string& directory, runtime::Qid stored) {
  const auto other = replica_in(disk, directory);
  return other && (queue_of(*other) != queue_of(stored) || copy_of(*other) < copy_of(stored));
}

}  // namespace

runtime::DiskLane directory_lane(const std::string& directory) {
  const std::string_view name = std::string_view(directory).substr(directory.rfind('/') + 1);
  return {name.substr(0, name.find('.'))};
}

std::string segment_file_name(std::uint64_t number) { return fmt::format("{:010}.seg", number); }

std::string identity_file(const std::string& directory, const std::vector<std::string>& names) {
  return directory + (std::ranges::count(names, "queue") != 0 ? "/queue" : "/queue.new");
}

std::optional<runtime::Qid> replica_in(Disk& disk, const std::string& directory) {
  const auto names = disk.list(directory);
  const auto is_identity = [](const std::string& name) { return name.starts_with("queue"); };
  if (!names.ok() || std::ranges::all_of(names.value(), is_identity)) return std::nullopt;
  const auto content = disk.content(identity_file(directory, names.value()));
  if (!content.ok()) return std::nullopt;
  const auto found = read_identity(runtime::as_bytes(content.value()), directory);
  if (!found.ok()) return std::nullopt;
  return found.value().qid;
}

void set_unknown_directory_aside(Disk& disk, const std::string& directory,
                                 const std::string& set_aside, std::uint64_t suffix,
                                 std::string_view why) {
  const std::string to =
      fmt::format("{}/{}-{}", set_aside, directory.substr(directory.rfind('/') + 1), suffix);
  Status status = disk.make_directory(set_aside);
  if (status.ok()) status = disk.rename(directory, to);
  runtime::log(runtime::LogLevel::kWarning, "storage", "directory {} is set aside as {}: {}{}",
               directory, to, why, status.ok() ? "" : "; that failed: " + status.text());
}

QueueFiles::QueueFiles(runtime::Env& env, DiskCalls& calls, Slots& slots, std::string directory,
                       const std::string& set_aside, QueueIdentity identity, bool durable)
    : env_(env),
      calls_(calls),
      slots_(slots),
      directory_(std::move(directory)),
      set_aside_(set_aside),
      identity_(std::move(identity)),
      durable_(durable) {}

QueueFiles::~QueueFiles() = default;

std::string QueueFiles::segment_path(std::uint64_t number) const {
  const std::string path = directory_ + "/" + segment_file_name(number & ~kBodyFileKey);
  return (number & kBodyFileKey) == 0 ? path : body_file_of(path);
}

void QueueFiles::enqueue(std::function<void()> start) {
  waiting_.push_back(std::move(start));
  if (!running_) run_next();
}

bool QueueFiles::acquire_slot() {
  if (!slot_) slot_.emplace(slots_, [this] { slot_granted(); });
  if (!slot_->acquire()) return false;
  slot_->renew();
  return true;
}

// A read may have asked for the slot while other work, begun under a revoked one, is running.
void QueueFiles::slot_granted() {
  if (!running_) run_next_in(0);
}

void QueueFiles::run_next_in(std::uint64_t delay_ms) {
  if (retry_timer_ == nullptr) retry_timer_ = env_.timers().make([this] { finished(); });
  running_ = true;
  retry_timer_->start(delay_ms);
}

void QueueFiles::run_next() {
  full_ = full_ && !waiting_.empty();
  if (waiting_.empty()) {
    const bool scarce = env_.disk().descriptors_are_scarce();
    // Closing a file before its sync could lose a write error.
    if (scarce && !unsynced_.empty()) return sync([](const Status&) {});
    if ((close_wanted_ || scarce) && reads_ == 0) {
      close_wanted_ = false;
      close_synced();
    }
    if (reads_ == 0) slot_.reset();
    return;
  }
  if (!acquire_slot()) return;
  running_ = true;
  const auto start = std::move(waiting_.front());
  waiting_.pop_front();
  start();
}

void QueueFiles::close_synced() {
  std::erase_if(segments_, [this](const auto& one) { return !unsynced_.contains(one.first); });
  index_.reset();
}

void QueueFiles::finished() {
  running_ = false;
  run_next();
}

void QueueFiles::offload(DiskCalls::Work work, Done done) {
  calls_.run(env_.disk(), directory_lane(directory_), alive_, std::move(work), std::move(done));
}

void QueueFiles::open(const std::string& path, OpenMode mode, const runtime::Alive& asker,
                      DiskCalls::Opened done) {
  calls_.open(env_.disk(), directory_lane(directory_), asker, path, mode, std::move(done));
}

void QueueFiles::create(const std::string& path, DiskCalls::Opened done) {
  calls_.open(
      env_.disk(), directory_lane(directory_), alive_,
      [path](Disk& disk) {
        (void)disk.remove(path);
        return disk.open(path, OpenMode::kCreateNew);
      },
      std::move(done));
}

void QueueFiles::ready_directory(const Done& then) {
  if (!failure_.ok() || directory_made_) return then(failure_);
  const auto make = [directory = directory_, aside = set_aside_, qid = identity_.qid,
                     now = env_.clock().wall_ms()](Disk& disk) -> decltype(disk.open({}, {})) {
    if (has_earlier_replica(disk, directory, qid)) {
      set_unknown_directory_aside(disk, directory, aside, now, "it belongs to an earlier replica");
    }
    RT_TRY(disk.make_directory(directory));
    // Who made the directory wrote no name in it that could be relied on.
    (void)disk.remove(directory + "/queue.new");
    return disk.open(directory + "/queue.new", OpenMode::kCreateNew);
  };
  const auto made = [this, then](const Status& opened, const FileRef& file) {
    if (!opened.ok()) return then(opened);
    ByteBuffer text;
    put_identity(text, identity_);
    write_synced(file, text.share(), 0, [this, then](const Status& status) {
      if (status.ok()) directory_made_ = names_changed_ = identity_written_ = true;
      then(status);
    });
  };
  calls_.open(env_.disk(), directory_lane(directory_), alive_, make, made);
}

void QueueFiles::write_synced(const FileRef& file, const runtime::Bytes& bytes,
                              std::uint64_t offset, const Done& then) {
  DiskCall& call = calls_.make(file, alive_, [this, then](const Status& status, DiskCall& write) {
    if (!status.ok() || !durable_) return then(status);
    DiskCall& sync =
        calls_.make(write.file, alive_, [then](const Status& synced, DiskCall&) { then(synced); });
    write.file->sync(sync.request);
  });
  call.written = bytes;
  call.request.content = bytes.span();
  call.request.offset = offset;
  file->write_at(call.request);
}

void QueueFiles::segment_file(std::uint64_t number, bool make, const DiskCalls::Opened& then) {
  if (const auto at = segments_.find(number); at != segments_.end()) {
    return then({}, FileRef(at->second));
  }
  const auto opened = [this, number, then, removed = segments_removed_](const Status& status,
                                                                        const FileRef& file) {
    // One that was removed while a read opened it is closed after that read.
    if (!status.ok() || removed != segments_removed_) return then(status, file);
    then({}, FileRef(segments_.emplace(number, file).first->second));
  };
  const OpenMode mode = (number & kBodyFileKey) == 0 ? OpenMode::kReadWrite : OpenMode::kRead;
  if (!make) return open(segment_path(number), mode, alive_, opened);
  // One of that number that is there was begun before a restart, and never finished.
  names_changed_ = true;
  create(segment_path(number), opened);
}

void QueueFiles::write_segment(std::uint64_t number, std::uint64_t offset, ByteBuffer bytes,
                               Done done) {
  const runtime::Bytes shared = bytes.share();
  enqueue([this, number, offset, shared, done = std::move(done)] {
    start_write(number, offset, shared, true, done);
  });
}

void QueueFiles::try_segment(std::uint64_t number, ByteBuffer bytes, Done done) {
  enqueue([this, number, shared = bytes.share(), done = std::move(done)] {
    start_write(number, 0, shared, false, done);
  });
}

void QueueFiles::start_write(std::uint64_t number, std::uint64_t offset,
                             const runtime::Bytes& bytes, bool waits, const Done& done) {
  const auto ended = [=, this](const Status& status) {
    if (may_pass(status)) {
      if (waits)
        return retry([=, this] { start_write(number, offset, bytes, true, done); }, status);
      remove_segment(number);
    } else if (!status.ok()) {
      failure_ = status;
    }
    done(status);
    finished();
  };
  const auto write = [this, number, offset, bytes, ended](const Status& opened,
                                                          const FileRef& file) {
    if (!opened.ok()) return ended(opened);
    unsynced_[number] = true;
    DiskCall& call =
        calls_.make(file, alive_, [ended](const Status& result, DiskCall&) { ended(result); });
    call.written = bytes;
    call.request.content = bytes.span();
    call.request.offset = offset;
    call.request.write_back = durable_ && bytes.size() >= kWriteBackBytes;
    file->write_at(call.request);
  };
  ready_directory([this, number, offset, write](const Status& ready) {
    ready.ok() ? segment_file(number, offset == 0, write) : write(ready, nullptr);
  });
}

// Nothing is lost by waiting.
void QueueFiles::retry(std::function<void()> start, const Status& why) {
  if (!std::exchange(full_, true)) {
    runtime::log(runtime::LogLevel::kError, "storage", "trying again until there is disk space: {}",
                 why.text());
  }
  if (why.code() == Code::kUnavailable) close_synced();  // others may wait for these descriptors
  slot_.reset();  // consumers of other queues must be able to make room
  waiting_.push_front(std::move(start));
  run_next_in(kDiskRetryMs);
}

void QueueFiles::sync(Done done) {
  enqueue([this, done = std::move(done)] { start_sync(done); });
}

void QueueFiles::start_sync(const Done& done) {
  if (!durable_ || !failure_.ok()) {
    unsynced_.clear();
    done(failure_);
    finished();
    return;
  }
  ready_directory([this, done](const Status& ready) {
    ready.ok() ? sync_files(done) : sync_failed(ready, done);
  });
}

void QueueFiles::sync_files(const Done& done) {
  std::vector<FileRef> files;
  for (const auto& [number, yes] : unsynced_) {
    const auto at = segments_.find(number);
    if (at != segments_.end()) files.push_back(at->second);
  }
  unsynced_.clear();
  sync_next(std::move(files), done);
}

void QueueFiles::sync_failed(const Status& status, const Done& done) {
  if (may_pass(status)) return retry([this, done] { start_sync(done); }, status);
  failure_ = status;
  done(failure_);
  finished();
}

void QueueFiles::sync_next(std::vector<FileRef> files, const Done& done) {
  if (files.empty() && failure_.ok() && names_changed_) {
    return sync_names([this, done](const Status& named) {
      named.ok() ? sync_next({}, done) : sync_failed(named, done);
    });
  }
  if (files.empty() || !failure_.ok()) {
    done(failure_);
    finished();
    return;
  }
  const FileRef file = std::move(files.back());
  files.pop_back();
  DiskCall& call = calls_.make(file, alive_, [this, files, done](const Status& status, DiskCall&) {
    if (!status.ok()) failure_ = status;
    sync_next(files, done);
  });
  file->sync(call.request);
}

void QueueFiles::sync_names(const Done& then) {
  if (identity_written_) {
    return offload(
        [path = identity_path()](Disk& disk) { return disk.rename(path + ".new", path); },
        [this, then](const Status& renamed) {
          identity_written_ = !renamed.ok();
          renamed.ok() ? sync_names(then) : then(renamed);
        });
  }
  std::vector<std::string> paths{directory_};
  if (!parent_synced_) paths.push_back(directory_.substr(0, directory_.rfind('/')));
  calls_.sync_directories(env_.disk(), directory_lane(directory_), alive_, std::move(paths),
                          [this, then](const Status& synced) {
                            parent_synced_ = parent_synced_ || synced.ok();
                            names_changed_ = !synced.ok();
                            then(synced);
                          });
}

void QueueFiles::write_index(ByteBuffer bytes, bool whole, Done done) {
  const runtime::Bytes shared = bytes.share();
  enqueue([this, shared, whole, done = std::move(done)] { start_index(shared, whole, done); });
}

void QueueFiles::start_index(const runtime::Bytes& bytes, bool whole, const Done& done) {
  const auto write = [this, bytes, whole, done](const Status& opened, const FileRef& file) {
    if (!opened.ok()) return end_index(bytes, whole, opened, done);
    index_ = file;
    write_synced(file, bytes, whole ? 0 : index_size_,
                 [this, bytes, whole, done](const Status& result) {
                   index_written(bytes, whole, result, done);
                 });
  };
  ready_directory([this, whole, write](const Status& ready) {
    if (!ready.ok() || (!whole && index_ != nullptr)) return write(ready, FileRef(index_));
    whole ? create(index_path() + ".new", write)
          : open(index_path(), OpenMode::kReadWrite, alive_, write);
  });
}

void QueueFiles::index_written(const runtime::Bytes& bytes, bool whole, const Status& status,
                               const Done& done) {
  const auto end = [this, bytes, whole, done](const Status& result) {
    end_index(bytes, whole, result, done);
  };
  if (!status.ok() || !whole) return end(status);
  offload([path = index_path()](Disk& disk) { return disk.rename(path + ".new", path); },
          [this, end](const Status& renamed) { renamed.ok() ? sync_names(end) : end(renamed); });
}

void QueueFiles::end_index(const runtime::Bytes& bytes, bool whole, const Status& result,
                           const Done& done) {
  if (may_pass(result)) {
    if (whole) index_.reset();
    retry([this, bytes, whole, done] { start_index(bytes, whole, done); }, result);
    return;
  }
  if (result.ok()) {
    index_size_ = (whole ? 0 : index_size_) + bytes.size();
  } else {
    failure_ = result;
  }
  done(result);
  finished();
}

void QueueFiles::read_segment(std::uint64_t number, std::uint64_t offset, std::size_t size,
                              ReadDone done) {
  ++reads_;
  if (patient_ && !segments_.contains(number) && !acquire_slot()) {
    return enqueue([=, this] { read_again(number, offset, size, done); });
  }
  segment_file(number, false,
               [=, this, done = std::move(done)](const Status& opened, const FileRef& file) {
                 if (opened.ok()) return read_from(file, offset, size, done);
                 enqueue([=, this] { read_again(number, offset, size, done); });
               });
}

void QueueFiles::read_again(std::uint64_t number, std::uint64_t offset, std::size_t size,
                            const ReadDone& done) {
  segment_file(number, false, [=, this](const Status& opened, const FileRef& file) {
    if (may_pass(opened) && patient_) {
      return retry([=, this] { read_again(number, offset, size, done); }, opened);
    }
    opened.ok() ? read_from(file, offset, size, done) : end_read(opened, {}, done);
    finished();
  });
}

void QueueFiles::read_from(const FileRef& file, std::uint64_t offset, std::size_t size,
                           const ReadDone& done) {
  DiskCall& call = calls_.make(file, alive_, [this, done](const Status& status, DiskCall& read) {
    read.read.resize(static_cast<std::size_t>(read.request.transferred));
    end_read(status, std::move(read.read), done);
  });
  call.read.resize(size);
  call.request.buffer = call.read;
  call.request.offset = offset;
  file->read_at(call.request);
}

void QueueFiles::end_read(const Status& status, std::vector<std::uint8_t> bytes,
                          const ReadDone& done) {
  --reads_;
  done(status, bytes);
  if (!running_) run_next();
}

void QueueFiles::link_bodies(std::uint64_t number, std::string from, Done done) {
  enqueue([this, number, from = std::move(from), done = std::move(done)] {
    start_link(number, from, done);
  });
}

void QueueFiles::start_link(std::uint64_t number, const std::string& from, const Done& done) {
  const auto ended = [=, this](const Status& status) {
    if (may_pass(status)) return retry([=, this] { start_link(number, from, done); }, status);
    names_changed_ = names_changed_ || status.ok();
    done(status);
    finished();
  };
  ready_directory([=, this](const Status& ready) {
    offload(
        [ready, from, to = segment_path(number | kBodyFileKey)](Disk& disk) {
          RT_TRY(ready);
          (void)disk.remove(to);  // an earlier run may have left one of that number
          return disk.link(from, to);
        },
        ended);
  });
}

QueueFiles::Listing QueueFiles::list() const {
  const auto names = env_.disk().list(directory_);
  if (!names.ok()) return {names.status().code() == Code::kNotFound, {}};
  Listing listing{true, {}};
  for (const std::string& name : names.value()) {
    listing.holds_nothing = listing.holds_nothing && (name == "queue" || name == "queue.new");
    std::uint64_t number = 0;
    if (runtime::parse_number(name.substr(0, name.find('.')), number) &&
        name == body_file_of(segment_file_name(number))) {
      listing.body_files.push_back(number);
    }
  }
  return listing;
}

void QueueFiles::read_small(const std::string& name, bool relied_on, ReadDone done) {
  ++reads_;
  const auto read = [this, relied_on, done = std::move(done)](const Status& opened,
                                                              const FileRef& file) {
    if (!opened.ok()) return end_read(opened, {}, done);
    const auto size = static_cast<std::size_t>(file->size());
    if (!relied_on) return read_from(file, 0, size, done);
    // What is relied on from here on may only have been written.
    DiskCall& sync = calls_.make(file, alive_, [=, this](const Status& synced, DiskCall& call) {
      synced.ok() ? read_from(call.file, 0, size, done) : end_read(synced, {}, done);
    });
    file->sync(sync.request);
  };
  open(directory_ + "/" + name, OpenMode::kRead, alive_, read);
}

void QueueFiles::write_small(const std::string& name, ByteBuffer bytes, Done done) {
  offload(
      [directory = directory_, name, content = bytes.share()](Disk& disk) {
        (void)disk.make_directory(directory);
        return disk.replace(directory + "/" + name, runtime::as_text(content.span()));
      },
      std::move(done));
}

void QueueFiles::remove_small(const std::string& name) {
  offload([path = directory_ + "/" + name](Disk& disk) { return disk.remove(path); });
}

// The body file goes last, because a start looks for those to find what a crash has left.
void QueueFiles::remove_segment(std::uint64_t number) {
  enqueue([this, number] {
    segments_.erase(number);
    close_bodies(number);
    unsynced_.erase(number);
    ++segments_removed_;
    offload(
        [path = segment_path(number)](Disk& disk) {
          (void)disk.remove(path);
          return disk.remove(body_file_of(path));
        },
        [this](const Status&) { finished(); });
  });
}

}  // namespace ringtail::queue::store
