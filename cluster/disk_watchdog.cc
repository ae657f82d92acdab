#include "cluster/disk_watchdog.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/raft_files.h"

namespace ringtail::cluster {

namespace {

constexpr std::uint64_t kProbeIntervalMs = 1000;
// A longer gap between two ticks is a pause of the process, not of the disk.
constexpr std::uint64_t kLongestTickMs = 500;
constexpr std::array<std::uint8_t, 512> kProbeContent = {};

}  // namespace

DiskWatchdog::DiskWatchdog(runtime::Env& env, const std::string& data_dir, std::uint64_t timeout_ms)
    : env_(env), data_dir_(data_dir), timeout_ms_(timeout_ms) {}

void DiskWatchdog::tick() {
  const std::uint64_t now = env_.clock().monotonic_ms();
  const std::uint64_t passed = std::min(now - std::exchange(ticked_ms_, now), kLongestTickMs);
  const std::uint64_t syncs = env_.disk().completed_syncs();
  const bool progress = std::exchange(syncs_, syncs) != syncs;
  stalled_ms_ = calls_.none() || progress ? 0 : stalled_ms_ + passed;
  if (stalled_ms_ >= timeout_ms_) {
    set_fault({runtime::Code::kTimeout, "no write has completed for " +
                                            std::to_string(timeout_ms_) + " ms (disk_timeout_ms)"});
  }
  if (!calls_.none() || now < next_probe_ms_) return;
  next_probe_ms_ = now + kProbeIntervalMs;
  probe();
}

void DiskWatchdog::probe() {
  if (file_ == nullptr) {
    const std::string path = data_dir_ + "/disk_probe";
    const auto open = [path, raft = raft_directory(data_dir_), known = has_probed_](
                          runtime::Disk& disk) -> runtime::Result<std::unique_ptr<runtime::File>> {
      auto opened = disk.open(path, runtime::OpenMode::kReadWrite);
      if (opened.status().code() != runtime::Code::kNotFound) return opened;
      if (known && disk.list(raft).status().code() == runtime::Code::kNotFound) {
        return runtime::Status(runtime::Code::kIo, "the data directory was emptied or unmounted");
      }
      return disk.open(path, runtime::OpenMode::kCreateNew);
    };
    return calls_.open(env_.disk(), {path, true}, alive_, open,
                       [this](const runtime::Status& status, const runtime::FileRef& file) {
                         file_ = file;
                         status.ok() ? probe() : probed(status);
                       });
  }
  runtime::DiskCall& call = calls_.make(
      file_, alive_, [this](const runtime::Status& status, runtime::DiskCall&) { probed(status); });
  call.request.content = kProbeContent;
  call.file->write_at_and_sync(call.request);
}

// A full disk has its own alarm, and a lack of descriptors says nothing about the disk.
void DiskWatchdog::probed(const runtime::Status& status) {
  // Each probe opens the file again: writes to a deleted file succeed.
  file_.reset();
  has_probed_ = has_probed_ || status.ok();
  if (status.code() == runtime::Code::kIo) return set_fault(status);
  good_probes_ = std::min(good_probes_ + 1, kGoodProbes);
  if (good_probes_ < kGoodProbes || fault_.ok() || write_failed_) return;
  fault_ = {};
  runtime::log(runtime::LogLevel::kWarning, "disk", "the disk works again");
}

void DiskWatchdog::write_failed(const runtime::Status& why) {
  write_failed_ = true;
  set_fault(why);
}

void DiskWatchdog::set_fault(const runtime::Status& why) {
  good_probes_ = 0;
  if (!fault_.ok()) return;
  fault_ = why;
  runtime::log(runtime::LogLevel::kError, "disk", "the disk has failed: {}", why.text());
}

void DiskWatchdog::close(std::function<void()> done) {
  if (calls_.none()) return done();
  calls_.when_none(std::move(done));
}

}  // namespace ringtail::cluster
