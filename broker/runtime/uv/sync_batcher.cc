#include "broker/runtime/uv/sync_batcher.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

namespace ringtail::runtime {

namespace {

template <typename Call>
int errno_of(Call call) {
  while (call() != 0) {
    if (errno != EINTR) return errno;
  }
  return 0;
}

// On other file systems (FUSE, NFS, overlays) syncfs(2) may promise less than fsync(2).
std::optional<std::uint64_t> local_file_system_of(int descriptor) {
  struct statfs system {};
  struct stat file {};
  if (::fstatfs(descriptor, &system) != 0 || ::fstat(descriptor, &file) != 0) return std::nullopt;
  const auto type = static_cast<std::uint32_t>(system.f_type);
  if (type != EXT4_SUPER_MAGIC && type != XFS_SUPER_MAGIC && type != BTRFS_SUPER_MAGIC) {
    return std::nullopt;
  }
  return file.st_dev;
}

}  // namespace

SyncCalls SyncCalls::of_system() {
  SyncCalls calls;
  calls.sync_file = [](int descriptor, bool directory) {
    return errno_of([=] { return directory ? ::fsync(descriptor) : ::fdatasync(descriptor); });
  };
  calls.sync_file_system = [](int descriptor) {
    return errno_of([=] { return ::syncfs(descriptor); });
  };
  calls.take_error = [](int descriptor) {
    return errno_of(
        [=] { return ::sync_file_range(descriptor, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE); });
  };
  calls.file_system_of = local_file_system_of;
  return calls;
}

void SyncBatcher::submit(Request request) {
  const std::lock_guard lock(mutex_);
  waiting_.push_back(std::move(request));
  add_workers();
}

// The caller holds the mutex. While a batch runs, requests gather for the next one.
void SyncBatcher::add_workers() {
  if (batch_running_) return;
  for (std::size_t left = waiting_.size() + singly_.size(); left > 0 && workers_ < kThreads;
       --left) {
    ++workers_;
    threads_->submit([this] { work(); });
  }
}

void SyncBatcher::work() {
  std::unique_lock lock(mutex_);
  while (!batch_running_ && !(waiting_.empty() && singly_.empty())) {
    if (singly_.empty() && waiting_.size() >= kBatchMin) {
      std::deque<Request> batch = std::exchange(waiting_, {});
      batch_running_ = true;
      lock.unlock();
      std::vector<Request> rest = sync_together(std::move(batch));
      lock.lock();
      batch_running_ = false;
      for (Request& request : rest) singly_.push_back(std::move(request));
      add_workers();
      continue;
    }
    std::deque<Request>& from = singly_.empty() ? waiting_ : singly_;
    const Request request = std::move(from.front());
    from.pop_front();
    lock.unlock();
    request.done(calls_.sync_file(request.descriptor, request.directory));
    lock.lock();
  }
  --workers_;
}

std::vector<SyncBatcher::Request> SyncBatcher::sync_together(std::deque<Request> requests) const {
  std::vector<Request> together;
  std::vector<Request> rest;
  const auto system = calls_.file_system_of(requests.front().descriptor);
  for (Request& request : requests) {
    const bool joins = system && calls_.file_system_of(request.descriptor) == system;
    (joins ? together : rest).push_back(std::move(request));
  }
  // A failure may be that of any file, also of another program: each file's own sync tells.
  bool synced = !together.empty() && calls_.sync_file_system(together.front().descriptor) == 0;
  if (synced) {
    // syncfs(2) can write blocks after it has flushed the device's cache; this flushes it again.
    const Request last = std::move(together.back());
    together.pop_back();
    const int error = calls_.sync_file(last.descriptor, last.directory);
    last.done(error);
    synced = error == 0;
  }
  for (Request& request : together) {
    if (synced) {
      request.done(calls_.take_error(request.descriptor));
    } else {
      rest.push_back(std::move(request));
    }
  }
  return rest;
}

}  // namespace ringtail::runtime
