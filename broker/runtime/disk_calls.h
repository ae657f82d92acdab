// Requests to the disk that own themselves, with the file and the bytes that they need, until they
// are done: whoever asked may be gone by then.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "broker/runtime/bytes.h"
#include "broker/runtime/disk.h"
#include "broker/runtime/status.h"

namespace ringtail::runtime {

// An open file that stays open as long as somebody, or a request, has it.
using FileRef = std::shared_ptr<File>;

// A member of whoever asks, by which a request knows whether he is still there.
class Alive {
 public:
  Alive() : token_(std::make_shared<bool>(true)) {}
  Alive(const Alive&) = delete;
  Alive& operator=(const Alive&) = delete;

 private:
  friend class DiskCalls;
  const std::shared_ptr<bool> token_;
};

struct DiskCall : boost::intrusive::list_base_hook<> {
  DiskRequest request;
  FileRef file;
  Bytes written;
  std::vector<std::uint8_t> read;
};

// One per shard, on its thread; outlives who asks. A process that ends waits until none() is
// under way; one that is killed (in a simulation) drops them.
class DiskCalls {
 public:
  using Then = std::function<void(const Status&, DiskCall&)>;
  using Work = std::function<Status(Disk&)>;
  using Done = std::function<void(const Status&)>;
  using Opening = std::function<Result<std::unique_ptr<File>>(Disk&)>;
  using Opened = std::function<void(const Status&, const FileRef&)>;

  DiskCalls() = default;
  DiskCalls(const DiskCalls&) = delete;
  DiskCalls& operator=(const DiskCalls&) = delete;
  ~DiskCalls();

  // `then` runs when the request has ended, unless `asker` has ended before.
  DiskCall& make(FileRef file, const Alive& asker, Then then);
  // Runs `work` off the loop (Disk::offload), then `done`, if any, unless `asker` has ended. The
  // work is done even then.
  void run(Disk& disk, DiskLane lane, const Alive& asker, Work work, Done done = nullptr);
  // The same for Disk::offload_directory_syncs().
  void sync_directories(Disk& disk, DiskLane lane, const Alive& asker,
                        std::vector<std::string> paths, Done done);
  // The same for work that ends with an open file; null after a failure.
  void open(Disk& disk, DiskLane lane, const Alive& asker, Opening work, Opened done);
  void open(Disk& disk, DiskLane lane, const Alive& asker, std::string path, OpenMode mode,
            Opened done);
  bool none() const { return under_way_.empty() && jobs_ == 0; }
  // Runs each time when the last one has ended.
  void when_none(std::function<void()> idle) { idle_ = std::move(idle); }

 private:
  Done begin_job(const Alive& asker, Done done);
  void tell_if_idle();

  boost::intrusive::list<DiskCall> under_way_;
  std::size_t jobs_ = 0;
  std::function<void()> idle_;
  const Alive alive_;
};

// A value that is shared with offloaded work, which may outlive whoever asked for it. Only the jobs
// of one lane touch it, or the `done` of the last of them.
template <typename Value>
using LaneState = std::shared_ptr<Value>;
template <typename Value, typename... Arguments>
LaneState<Value> make_lane_state(Arguments&&... arguments) {
  return std::make_shared<Value>(std::forward<Arguments>(arguments)...);
}

}  // namespace ringtail::runtime
