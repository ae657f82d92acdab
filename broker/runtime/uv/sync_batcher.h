// Syncs files and directories in the background. When many are waiting, one syncfs(2) serves all of
// them, so the cost follows the bytes and not the number of files (decision 0029).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "broker/runtime/os/worker_threads.h"

namespace ringtail::runtime {

// The system calls, which tests replace. Each returns an errno, or 0.
struct SyncCalls {
  static SyncCalls of_system();

  std::function<int(int descriptor, bool directory)> sync_file;
  std::function<int(int descriptor)> sync_file_system;
  // The write-back error of this file that its descriptor has not reported yet.
  std::function<int(int descriptor)> take_error;
  // Identifies the file system; nothing if its files must be synced one by one.
  std::function<std::optional<std::uint64_t>(int descriptor)> file_system_of;
};

// Thread-safe. Like its threads, it is never destroyed.
class SyncBatcher {
 public:
  // With fewer files, syncing them one by one is cheap and does not flush other programs' data.
  static constexpr std::size_t kBatchMin = 16;
  static constexpr std::size_t kThreads = 4;

  struct Request {
    int descriptor = -1;  // stays open until `done`
    bool directory = false;
    std::function<void(int error)> done;  // runs on a worker thread
  };

  explicit SyncBatcher(SyncCalls calls) : calls_(std::move(calls)) {}
  ~SyncBatcher() = delete;

  // Covers what was written before this call.
  void submit(Request request);

 private:
  void work();
  // Returns the requests that are left to be synced one by one.
  std::vector<Request> sync_together(std::deque<Request> requests) const;
  void add_workers();

  const SyncCalls calls_;
  WorkerThreads* const threads_ = new WorkerThreads(kThreads);
  std::mutex mutex_;
  std::deque<Request> waiting_;
  std::deque<Request> singly_;  // a batch has passed these over
  std::size_t workers_ = 0;
  bool batch_running_ = false;
};

}  // namespace ringtail::runtime
