// libraft's raft_step() interface in our types. It does no I/O and makes no decisions: each call
// is one event, and returns what the caller must store and send. raft_library.cc is the only file
// that calls libraft, and it uses `struct raft` only through the library's functions.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/raft/log_format.h"
#include "cluster/raft/memory_log.h"
#include "cluster/raft/messages.h"

struct raft;
struct raft_event;
struct raft_message;

namespace ringtail::cluster::raft {

enum class RaftState : std::uint8_t { kFollower, kCandidate, kLeader };
enum class CatchUp : std::uint8_t { kRunning, kAborted, kFinished };

// A request to send the entries after `previous_index` up to `last_index`; none is a heartbeat.
struct SendEntries {
  Index previous_index = 0;
  Index last_index = 0;
};
struct SendSnapshot {};

// The result of one event.
struct Step {
  struct Outgoing {
    runtime::NodeId to;
    std::variant<Message, SendEntries, SendSnapshot> what;
  };

  runtime::Status status;
  // The index of the first entry to store, which replaces any entry from there on; 0: none.
  Index store_from = 0;
  bool install_snapshot = false;
  std::vector<Outgoing> outgoing;
};

class RaftLibrary {
 public:
  struct Options {
    runtime::NodeId id;
    unsigned election_timeout_ms = 0;
    unsigned install_timeout_ms = 0;
    unsigned seed = 0;
  };

  RaftLibrary(const Options& options, std::function<std::uint64_t()> now_ms);
  ~RaftLibrary();
  RaftLibrary(const RaftLibrary&) = delete;
  RaftLibrary& operator=(const RaftLibrary&) = delete;

  // Events. One that wins an election may ask to store a barrier entry.
  Step start(const Ballot& ballot, const MemoryLog& log);
  Step receive(runtime::NodeId from, const AppendEntries& append);
  Step receive(runtime::NodeId from, const AppendResult& result);
  Step receive(runtime::NodeId from, const VoteRequest& request);
  Step receive(runtime::NodeId from, const VoteResult& result);
  Step receive(runtime::NodeId from, const TimeoutNow& request);
  Step receive_snapshot(runtime::NodeId from, Term term, const SnapshotMetadata& snapshot);
  Step entries_persisted(Index last);
  Step snapshot_installed(const SnapshotMetadata& snapshot);
  Step snapshot_taken(const SnapshotMetadata& snapshot, Index trailing);
  Step configuration_committed(Index index, const Configuration& configuration);
  // A leader checks its quorum and asks for a heartbeat to every follower.
  Step timeout();
  Step submit(std::span<const StoredEntry> entries);
  Step begin_catch_up(runtime::NodeId id);
  Step transfer(runtime::NodeId to);

  RaftState state() const;
  Ballot ballot() const;
  Index commit_index() const;
  // When the election timer of a follower or candidate expires.
  std::uint64_t election_deadline_ms() const;
  // These three are for a leader. 0 for a server that is not a member.
  Index match_index(runtime::NodeId id) const;
  CatchUp catch_up(runtime::NodeId id) const;
  bool transferring() const;

 private:
  Step step(::raft_event& event);
  Step deliver(runtime::NodeId from, ::raft_message& message);

  std::unique_ptr<struct ::raft> raft_;
  std::function<std::uint64_t()> now_ms_;
};

}  // namespace ringtail::cluster::raft
