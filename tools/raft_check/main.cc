// Runs during the build, and fails it unless libraft frees the buffers that RaftLibrary hands over.
// The version number is not enough: later code with other rules still calls itself 0.22.1.
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <vector>

#include "cluster/raft/libraft.h"
#include "cluster/raft/raft_library.h"

namespace ringtail::cluster::raft::ownership_check {

// libraft's allocator while it exists. It frees nothing before its end, so a buffer that is freed
// twice or too early is counted and does no harm.
class CountingHeap {
 public:
  CountingHeap() { raft_heap_set(&heap_); }
  ~CountingHeap() {
    raft_heap_set_default();
    for (void* block : all_) std::free(block);
  }
  CountingHeap(const CountingHeap&) = delete;
  CountingHeap& operator=(const CountingHeap&) = delete;

  std::size_t leaks() const { return live_.size(); }
  std::size_t wrong_frees() const { return wrong_frees_; }

 private:
  // Enough for any buffer of these events, so that none has to grow.
  static constexpr std::size_t kBlockBytes = 16384;

  static void* allocate(void* self, std::size_t size) {
    auto& heap = *static_cast<CountingHeap*>(self);
    void* const block = size > kBlockBytes ? nullptr : std::calloc(1, kBlockBytes);
    heap.all_.push_back(block);
    heap.live_.insert(block);
    return block;
  }
  static void release(void* self, void* block) {
    auto& heap = *static_cast<CountingHeap*>(self);
    if (block != nullptr && heap.live_.erase(block) == 0) ++heap.wrong_frees_;
  }
  static void* allocate_array(void* self, std::size_t count, std::size_t size) {
    return allocate(self, count * size);
  }
  static void* resize(void* self, void* block, std::size_t size) {
    return block == nullptr || size > kBlockBytes ? allocate(self, size) : block;
  }

  // Only libraft's own file I/O uses aligned blocks.
  raft_heap heap_{this, allocate, release, allocate_array, resize, nullptr, nullptr};
  std::vector<void*> all_;
  std::set<void*> live_;
  std::size_t wrong_frees_ = 0;
};

constexpr runtime::NodeId kFollower{1};
constexpr runtime::NodeId kLeader{2};
constexpr Term kTerm = 2;
constexpr Index kLastIndex = 5;

SnapshotMetadata snapshot_at(Index index) {
  return {{kTerm, index}, 1, {{kFollower, "a", Role::kVoter}, {kLeader, "b", Role::kVoter}}};
}

AppendEntries one_entry(Term term) {
  AppendEntries append{.term = term, .previous_index = kLastIndex, .previous_term = kTerm};
  append.entries.emplace_back().term = kTerm;
  return append;
}

// Each begins with a follower that was started from a snapshot. False: libraft acted otherwise.
struct Scenario {
  const char* events;
  bool (*run)(RaftLibrary&);
};

constexpr std::array kScenarios = {
    Scenario{"RAFT_START", [](RaftLibrary&) { return true; }},
    Scenario{"RAFT_RECEIVE of entries",
             [](RaftLibrary& library) {
               return library.receive(kLeader, one_entry(kTerm - 1)).store_from == 0 &&
                      library.receive(kLeader, one_entry(kTerm)).store_from == kLastIndex + 1;
             }},
    Scenario{"RAFT_RECEIVE of an outdated snapshot",
             [](RaftLibrary& library) {
               return library.receive_snapshot(kLeader, kTerm - 1, snapshot_at(9)).status.ok();
             }},
    Scenario{"RAFT_RECEIVE of a snapshot and RAFT_PERSISTED_SNAPSHOT",
             [](RaftLibrary& library) {
               return library.receive_snapshot(kLeader, kTerm, snapshot_at(9)).install_snapshot &&
                      library.snapshot_installed(snapshot_at(9)).status.ok();
             }},
    Scenario{"RAFT_SNAPSHOT",
             [](RaftLibrary& library) {
               AppendEntries append = one_entry(kTerm);
               append.leader_commit = kLastIndex + 1;
               return library.receive(kLeader, append).status.ok() &&
                      library.entries_persisted(kLastIndex + 1).status.ok() &&
                      library.snapshot_taken(snapshot_at(kLastIndex + 1), 1).status.ok();
             }},
    Scenario{"RAFT_CONFIGURATION",
             [](RaftLibrary& library) {
               return library.configuration_committed(1, snapshot_at(1).configuration).status.ok();
             }},
};

bool check(const Scenario& scenario) {
  CountingHeap heap;
  bool as_expected = false;
  {
    MemoryLog log;
    log.reset(snapshot_at(kLastIndex), kLastIndex + 1);
    RaftLibrary library({kFollower, 1000, 1000, 1}, [] { return std::uint64_t{1}; });
    as_expected = library.start({kTerm, {}}, log).status.ok() && scenario.run(library);
  }
  if (as_expected && heap.leaks() == 0 && heap.wrong_frees() == 0) return true;
  std::fprintf(stderr,
               "This libraft differs from release 0.22.1, which Ringtail requires. %s: %s result, "
               "%zu buffers not freed, %zu freed wrongly\n",
               scenario.events, as_expected ? "expected" : "unexpected", heap.leaks(),
               heap.wrong_frees());
  return false;
}

}  // namespace ringtail::cluster::raft::ownership_check

int main() {
  namespace ownership = ringtail::cluster::raft::ownership_check;
  bool passed = true;
  for (const auto& scenario : ownership::kScenarios) passed = ownership::check(scenario) && passed;
  return passed ? 0 : 1;
}
