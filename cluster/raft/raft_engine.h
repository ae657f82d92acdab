// Connects libraft to the disk and the network, and filters the events that would reach one of its
// faults (docs/decisions/0025-libraft-step.md; comments name the faults by their numbers there).
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/runtime/env.h"
#include "cluster/raft/ballot_gate.h"
#include "cluster/raft/entry_sender.h"
#include "cluster/raft/raft_library.h"
#include "cluster/raft/raft_log_store.h"
#include "cluster/raft/snapshot_transfer.h"

namespace ringtail::cluster::raft {

struct RaftIoOptions {
  // An AppendEntries message holds about this many bytes of entries, or one entry.
  std::size_t append_bytes = 1024 * 1024;
  TransferOptions transfer;
};

// On the control shard. After stop() or a failure it sends nothing and reports nothing.
class RaftEngine {
 public:
  struct Options {
    runtime::NodeId id;
    unsigned election_timeout_ms = 0;
    unsigned heartbeat_ms = 0;
    unsigned install_timeout_ms = 0;
    Index trailing = 0;
    RaftIoOptions io;
  };
  struct Owner {
    // The state may have changed. The owner must apply all entries up to commit_index().
    std::function<void()> changed;
    // The leader's snapshot is on disk and replaces the state machine.
    std::function<void(Index index, std::string_view payload)> installed;
    std::function<void(const runtime::Status&)> failed;
  };

  // All three references outlive it.
  RaftEngine(runtime::Env& env, RaftLogStore& store, Transport& transport, const Options& options,
             Owner owner);

  // Does not call the owner's changed().
  runtime::Status start(LoadedLog loaded);
  void stop();

  // An unvalidated message from another node.
  void received(runtime::NodeId from, std::string_view header, std::string_view body);
  void tick();
  void expire_election_timer();
  // It votes as if its election timer had expired, without standing itself.
  void forget_leader();
  // While set, a candidate ignores the pre-votes of candidates that are worse than itself: those
  // with a shorter log, or with the same and a higher id. Two can then not both pass their
  // pre-votes.
  void set_prefers_self(bool prefers) { prefers_self_ = prefers; }
  // This server votes for no log that ends before `floor`, its own included (CL20).
  void set_election_floor(LogEnd floor) { floor_ = floor; }

  // For a leader that is not transferring leadership. A server with no other member treats
  // `transient` entries as stored at once (CL18).
  void submit(std::vector<StoredEntry> entries, bool transient = false);
  void begin_catch_up(runtime::NodeId id);
  void transfer(runtime::NodeId to);
  void announce_commit();
  bool commit_unannounced() const { return sender_.commit_unannounced(); }

  // A snapshot at the commit index: begin_snapshot(), later finish_snapshot() with its payload.
  bool can_snapshot() const;
  void begin_snapshot() { taking_ = log_.metadata_at(progress_.commit); }
  void finish_snapshot(runtime::BytesChain payload);

  const RaftLibrary& library() const { return library_; }
  const MemoryLog& log() const { return log_; }
  RaftState state() const { return library_.state(); }
  Term term() const { return progress_.term; }
  Index stored_index() const { return progress_.stored; }
  Index commit_index() const { return progress_.commit; }
  // The leader of this term that a follower has heard from within the election timeout, or 0.
  runtime::NodeId followed_leader() const { return followed_; }
  // This server leads, and an entry of its term is committed.
  bool established() const { return barrier_ != 0 && progress_.commit >= barrier_; }
  bool configuration_committed() const { return log_.configuration_index() <= progress_.commit; }
  std::uint64_t dropped() const { return dropped_; }

 private:
  struct Offer {
    runtime::NodeId from;
    Term term = 0;
    StoredSnapshot snapshot;
  };

  // Incoming messages.
  void handle(runtime::NodeId from, AppendEntries append);
  void handle(runtime::NodeId from, const AppendResult& result);
  void handle(runtime::NodeId from, VoteRequest request);
  void handle(runtime::NodeId from, const VoteResult& result);
  void handle(runtime::NodeId from, const TimeoutNow& request);
  void handle(runtime::NodeId from, const SnapshotPart& part, std::string_view body);
  bool deliver(runtime::NodeId from, AppendEntries append);
  bool is_outdated_leader(Term term) const;
  bool contradicts_commit(const AppendEntries& append) const;
  bool votes_as_non_voter(const VoteRequest& request) const;
  void drop(runtime::NodeId from, const char* why);
  void diverged(runtime::NodeId from, const char* why);

  void submit_entries(std::vector<StoredEntry> entries, bool stored_at_once);

  // The results of events.
  void carry_out(Step step, std::vector<StoredEntry> entries = {});
  void keep_ballot(runtime::NodeId own_vote = {});
  void store(Index first, std::vector<StoredEntry> entries);
  void send(std::vector<Step::Outgoing> outgoing);
  void advance_commit();
  void confirm_configuration(Index at);
  void append_done();
  void mark_stored(Index last);
  void notify();
  void fail(const runtime::Status& why);

  // Snapshots.
  void snapshot_written(const runtime::Status& status);
  void install_offered_snapshot();
  void snapshot_installed(const runtime::Status& status);

  // Time and elections.
  void tick_leader();
  void tick_election();
  void campaign();
  bool log_is_stored() const { return progress_.stored == log_.last_index(); }
  std::uint64_t now_ms() const { return env_.clock().boot_ms() + jumped_ms_; }

  runtime::Env& env_;
  RaftLogStore& store_;
  BallotGate transport_;
  const Options options_;
  Owner owner_;
  MemoryLog log_;
  LogProgress progress_;
  RaftLibrary library_;
  EntrySender sender_;
  SnapshotSenders snapshot_senders_;
  SnapshotGatherer gatherer_;

  bool stopped_ = false;
  std::uint64_t dropped_ = 0;
  Term diverged_term_ = 0;       // the last one in which diverged() has logged
  std::uint64_t jumped_ms_ = 0;  // how far libraft's clock is ahead
  LogEnd floor_;
  runtime::NodeId followed_;
  bool prefers_self_ = false;
  bool election_waits_ = false;  // for the disk

  // The last index of each write in progress, oldest first, lowered when the log is truncated.
  std::deque<Index> appends_;
  bool transient_ = false;             // the entries being submitted count as stored at once
  Index confirmed_configuration_ = 0;  // the last one that libraft was told is committed

  // Of a leader.
  Index barrier_ = 0;  // its first entry of this term; 0: this server does not lead
  std::uint64_t next_heartbeat_ms_ = 0;
  bool heartbeat_ = false;  // the event being handled is the heartbeat timeout
  // Since when a follower has denied having entries that it acknowledged.
  std::map<runtime::NodeId, std::uint64_t> regressed_since_ms_;
  bool reelection_wanted_ = false;

  std::optional<SnapshotMetadata> taking_;
  runtime::BytesChain taken_payload_;
  std::optional<Offer> offered_;  // complete, and waiting for the disk to be idle
  std::optional<StoredSnapshot> installing_;
};

}  // namespace ringtail::cluster::raft
