#include "broker/runtime/uv/sync_batcher.h"

#include <doctest/doctest.h>

#include <cerrno>
#include <condition_variable>
#include <map>
#include <mutex>
#include <set>

namespace ringtail::runtime::sync_batcher_test {

namespace {

constexpr int kFiles = 100;
constexpr int kFirstBlocker = 1000;
constexpr int kLateFile = 500;

// Files 0 to kFiles - 1 are submitted while every worker is busy, so that they wait together.
class FakeSystem {
 public:
  void run() {
    static std::vector<SyncBatcher*>* const kept = new std::vector<SyncBatcher*>;
    batcher_ = kept->emplace_back(new SyncBatcher(calls()));
    std::unique_lock lock(mutex_);
    for (std::size_t each = 0; each < SyncBatcher::kThreads; ++each) {
      submit(kFirstBlocker + static_cast<int>(each));
      changed_.wait(lock, [&] { return blocked_ > each; });
    }
    for (int file = 0; file < kFiles; ++file) submit(file);
    released_ = true;
    changed_.notify_all();
    changed_.wait(lock, [this] { return results.size() == submitted_; });
  }

  int system_error = 0;
  std::map<int, int> file_errors;
  bool submits_during_batch = false;
  std::function<std::optional<std::uint64_t>(int)> file_system_of = [](int) { return 1; };

  int system_syncs = 0;
  std::set<int> synced_singly;
  std::map<int, int> results;

 private:
  // The caller holds the mutex.
  void submit(int file) {
    ++submitted_;
    batcher_->submit({file, false, [this, file](int error) {
                        const std::lock_guard lock(mutex_);
                        results.emplace(file, error);
                        changed_.notify_all();
                      }});
  }
  int sync_file(int file) {
    std::unique_lock lock(mutex_);
    if (file < kFirstBlocker) {
      synced_singly.insert(file);
      return std::exchange(file_errors[file], 0);
    }
    ++blocked_;
    changed_.notify_all();
    changed_.wait(lock, [this] { return released_; });
    return 0;
  }
  SyncCalls calls() {
    SyncCalls fake;
    fake.sync_file = [this](int file, bool) { return sync_file(file); };
    fake.sync_file_system = [this](int) {
      const std::lock_guard lock(mutex_);
      ++system_syncs;
      if (submits_during_batch) submit(kLateFile);
      return system_error;
    };
    fake.take_error = [this](int file) {
      const std::lock_guard lock(mutex_);
      return std::exchange(file_errors[file], 0);
    };
    fake.file_system_of = file_system_of;
    return fake;
  }

  SyncBatcher* batcher_ = nullptr;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t blocked_ = 0;
  std::size_t submitted_ = 0;
  bool released_ = false;
};

}  // namespace

TEST_CASE("sync batcher: many waiting files take one sync, and each learns its own error") {
  FakeSystem system;
  system.file_errors[7] = EIO;
  system.run();
  CHECK(system.system_syncs == 1);
  CHECK(system.synced_singly.size() == 1);  // flushes the device's cache
  for (int file = 0; file < kFiles; ++file) CHECK(system.results.at(file) == (file == 7 ? EIO : 0));
}

TEST_CASE("sync batcher: after a failure of the batch, each file is synced by itself") {
  FakeSystem system;
  int failing = 7;
  SUBCASE("the file system reports it") { system.system_error = EIO; }
  SUBCASE("the final flush reports it") { failing = kFiles - 1; }
  system.file_errors[failing] = ENOSPC;
  system.run();
  CHECK(system.synced_singly.size() == kFiles);
  for (int file = 0; file < kFiles; ++file) {
    CHECK(system.results.at(file) == (file == failing ? ENOSPC : 0));
  }
}

TEST_CASE("sync batcher: a batch covers no file of another file system, or of an untrusted one") {
  FakeSystem system;
  SUBCASE("another") {
    system.file_system_of = [](int file) { return file % 2; };
  }
  SUBCASE("untrusted") {
    system.file_system_of = [](int) { return std::nullopt; };
  }
  system.run();
  for (int file = 1; file < kFiles; file += 2) CHECK(system.synced_singly.contains(file));
}

TEST_CASE("sync batcher: a batch does not cover a request that came after it began") {
  FakeSystem system;
  system.submits_during_batch = true;
  system.run();
  CHECK(system.system_syncs == 1);
  CHECK(system.synced_singly.contains(kLateFile));
}

}  // namespace ringtail::runtime::sync_batcher_test
