#include "broker/runtime/disk_calls.h"

#include <utility>

namespace ringtail::runtime {

DiskCalls::~DiskCalls() {
  under_way_.clear_and_dispose([](DiskCall* call) { delete call; });  // NOLINT: owned by the list
}

DiskCall& DiskCalls::make(FileRef file, const Alive& asker, Then then) {
  auto* call = new DiskCall;  // NOLINT: owned by the list
  under_way_.push_back(*call);
  call->file = std::move(file);
  call->request.done = [this, call, alive = std::weak_ptr<bool>(asker.token_),
                        after = std::move(then)](const Status& status) {
    under_way_.erase(under_way_.iterator_to(*call));
    // This function lives in what is deleted at its end.
    const std::unique_ptr<DiskCall> own(call);
    const Then run = after;
    if (!alive.expired()) run(status, *own);
    // What ran may have asked for more.
    tell_if_idle();
  };
  return *call;
}

DiskCalls::Done DiskCalls::begin_job(const Alive& asker, Done done) {
  ++jobs_;
  return [this, self = std::weak_ptr<bool>(alive_.token_),
          alive = std::weak_ptr<bool>(asker.token_), done = std::move(done)](const Status& status) {
    if (self.expired()) return;
    --jobs_;
    if (done && !alive.expired()) done(status);
    if (!self.expired()) tell_if_idle();
  };
}

void DiskCalls::run(Disk& disk, DiskLane lane, const Alive& asker, Work work, Done done) {
  disk.offload(
      lane, [&disk, work = std::move(work)] { return work(disk); },
      begin_job(asker, std::move(done)));
}

void DiskCalls::sync_directories(Disk& disk, DiskLane lane, const Alive& asker,
                                 std::vector<std::string> paths, Done done) {
  disk.offload_directory_syncs(lane, std::move(paths), begin_job(asker, std::move(done)));
}

void DiskCalls::open(Disk& disk, DiskLane lane, const Alive& asker, Opening work, Opened done) {
  const auto file = make_lane_state<FileRef>();
  run(
      disk, lane, asker,
      [file, work = std::move(work)](Disk& on) {
        auto opened = work(on);
        if (!opened.ok()) return opened.status();
        *file = std::move(opened).value();
        return Status();
      },
      [file, done = std::move(done)](const Status& status) {
        done(status, std::exchange(*file, nullptr));
      });
}

void DiskCalls::open(Disk& disk, DiskLane lane, const Alive& asker, std::string path, OpenMode mode,
                     Opened done) {
  open(
      disk, lane, asker, [path = std::move(path), mode](Disk& on) { return on.open(path, mode); },
      std::move(done));
}

void DiskCalls::tell_if_idle() {
  if (!none() || !idle_) return;
  const std::function<void()> idle = idle_;
  idle();
}

}  // namespace ringtail::runtime
