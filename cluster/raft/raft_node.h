// This node's part in Raft: its files, its proposals and the state machine, around a RaftEngine.
//
// Lifecycle: open(), then on a new cluster's first node bootstrap(), start(), ... close(), and when
// that is done, destruction in a later turn. Destroyed without close() it frees its memory and
// tells nobody, as the end of a process would. On the control shard; nothing of it blocks but the
// write of a term or a vote.
//
// The winner of an election counts as the leader only once its barrier entry has committed. A
// leader that is seen dead, or is silent for half the election timeout, is replaced without waiting
// for the rest of it.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/env.h"
#include "cluster/raft/hurried_election.h"
#include "cluster/raft/membership_changer.h"
#include "cluster/raft/raft_engine.h"
#include "cluster/raft/raft_machine.h"

namespace ringtail::cluster::raft {

struct RaftNodeOptions {
  runtime::NodeId id;
  std::string address;                  // as the others reach it
  std::string directory;                // <data directory>/raft
  unsigned election_timeout_ms = 1000;  // elections begin after one to two of these
  unsigned heartbeat_ms = 90;           // at the next tick: every second one
  unsigned tick_ms = 50;
  // After a leader was seen dead, the survivors move so far apart, by rank. More than a message and
  // its answer take.
  unsigned stagger_ms = 5;
  // A snapshot that was sent and is not answered for is sent again.
  unsigned install_timeout_ms = 5000;
  // A snapshot is due after so many entries; or after so many bytes of them, and as many as the
  // last one had.
  Index snapshot_entries = 32768;
  std::uint64_t snapshot_bytes = 2 * 1024 * 1024;
  std::size_t snapshot_log_files = 64;  // or when the log has so many (each start begins one)
  // Proposals under way and waiting; more are refused.
  std::size_t most_proposed_bytes = 64 * 1024 * 1024;
  LogStoreOptions log;
  RaftIoOptions io;
};

enum class Proposed : std::uint8_t {
  kApplied,    // on this node; it is committed
  kNotLeader,  // not proposed
  kBusy,       // not proposed: too much is under way
  kLost,       // leadership ended before it was applied: nobody knows what becomes of it
};

// The last configuration; empty if there is none.
runtime::Result<Configuration> servers_in(const LoadedLog& loaded);

class RaftNode {
 public:
  struct Callbacks {
    // The disk or libraft has failed; once. The node has to end. Nothing more leaves it.
    std::function<void(const runtime::Status& why)> lost;
    // Who leads in this term; 0: nobody is known. This node only when its barrier has committed,
    // that is, when it has applied all that was committed before.
    std::function<void(runtime::NodeId leader, Term term)> leader;
    std::function<void(Index index)> applied;  // up to here; after the machine has seen it
    // turn_end() is wanted before this turn of the loop is over.
    std::function<void()> turn_end_wanted;
  };
  using Done = std::function<void(const runtime::Status&)>;
  using ProposedDone = std::function<void(Proposed outcome, Index last)>;

  // All four outlive it.
  RaftNode(runtime::Env& env, RaftMachine& machine, Transport& transport, RaftNodeOptions options,
           Callbacks callbacks);
  RaftNode(const RaftNode&) = delete;
  RaftNode& operator=(const RaftNode&) = delete;

  // Reads what the disk has. true: nothing; a node that was never part of a cluster.
  void open(std::function<void(runtime::Result<bool> pristine)> done);
  // Once opened, until it is started: anything but a term and a vote. A log begins with who the
  // servers are.
  bool has_log() const { return loaded_.snapshot || !loaded_.entries.empty(); }
  // The same: who they are, as the end of the log has it.
  runtime::Result<Configuration> servers_in_log() const { return servers_in(loaded_); }
  // The same: where the log ends.
  LogEnd loaded_end() const;
  // A pristine node, or one that died in the middle of this, becomes a cluster of one. `done` when
  // that is on stable storage.
  void bootstrap(Done done);
  // Of a node that was opened and is to go on without a majority of the others, who may not come
  // back after that: a configuration in which it alone votes stands behind all that its log has,
  // agreed on or not. The others become standbys. `done` when that is on stable storage.
  void force_alone(Done done);
  // Before start(), of a node that has lost its files: it counts as having voted in this term, and
  // so takes part in no earlier one.
  runtime::Status skip_to_term(Term term);
  // It votes for no log that ends before `floor`, its own included.
  void set_election_floor(LogEnd floor) { engine_.set_election_floor(floor); }
  // Once started.
  LogEnd log_end() const { return engine_.log().end(); }
  // Restores the machine from the last snapshot. A node that is the only voter leads soon after;
  // one without configuration waits to be added by a leader.
  runtime::Status start();
  // `done` perhaps at once. Proposals under way are kLost.
  void close(std::function<void()> done);

  void received(runtime::NodeId from, std::string_view header, std::string_view body);
  // Sends what was gathered in this turn.
  void turn_end();

  // Payloads that follow each other in the log; `done` runs in this call or later, once, when the
  // last is applied here. At least one payload.
  // `transient`: they say nothing that outlives this life of the node. One that has the log alone
  // does not wait for its disk then, and may have lost them after its next start, with all
  // transient ones behind them and nothing else.
  void propose(std::vector<std::string> payloads, ProposedDone done, bool transient = false);

  // Brings a server to a role: adds it, lets it catch up, promotes it; or demotes it. kUnavailable:
  // this node does not lead, or lost it on the way; kBusy: another change is under way; kTimeout:
  // the server does not catch up (it stays a standby); kInvalid: it is the last voter, or the
  // leader that demotes itself (transfer_leadership() first).
  void set_server(Server server, Done done);
  // As above. A leader does not remove itself: kInvalid, transfer_leadership() first.
  void remove_server(runtime::NodeId id, Done done);
  // To a voter, or to the one that is furthest ahead (0). ok: it leads. No proposals are taken
  // meanwhile.
  void transfer_leadership(runtime::NodeId to, Done done);

  // The node that leads is seen dead by this one.
  void leader_seen_dead(runtime::NodeId leader);

  runtime::NodeId leader() const { return leader_; }
  bool leads() const { return leader_ == options_.id; }
  Term term() const { return engine_.term(); }
  Index commit_index() const { return engine_.commit_index(); }
  Index last_applied() const { return applied_; }
  // As of the last entry in the log, committed or not; none when it is closed.
  Configuration members() const { return ended_ ? Configuration{} : engine_.log().configuration(); }
  // Of the log in memory and on the disk, for checks and statistics.
  std::size_t log_files() const { return store_.log_files(); }
  std::uint64_t log_bytes() const { return store_.log_bytes(); }
  std::uint64_t dropped_messages() const { return engine_.dropped(); }
  const RaftEngine& engine() const { return engine_; }

 private:
  struct Batch {
    std::vector<std::string> payloads;
    std::size_t bytes = 0;
    ProposedDone done;
    Index last = 0;
    bool transient = false;
  };

  runtime::Status begin_own_term();
  void store_closed(const std::function<void()>& done);
  void opened(runtime::Result<LoadedLog> loaded, std::function<void(runtime::Result<bool>)> done);
  void apply_committed();
  void installed(Index index, std::string_view payload);
  bool snapshot_due() const;

  void engine_changed();
  void fail(const runtime::Status& why);
  void stop();
  void notice_end_of_leadership();
  void notice_leader();
  void settle(Index index);
  void finish(Batch batch, Proposed outcome);
  void abort_proposals();
  void run_finished();
  void submit_proposals();
  void submit(std::size_t batches);
  void change_membership(const std::function<runtime::Status(const Done&)>& begin,
                         const Done& done);
  void want_turn_end();
  void tick();
  void replace_leader(int despite_messages);
  void hurry_election();
  bool running() const { return started_ && !failed_ && !closing_; }

  runtime::Clock& clock_;
  RaftMachine& machine_;
  const RaftNodeOptions options_;
  Callbacks callbacks_;
  RaftLogStore store_;
  RaftEngine engine_;
  MembershipChanger changer_;
  LoadedLog loaded_;
  std::unique_ptr<runtime::Timer> timer_;
  std::unique_ptr<runtime::Timer> hurry_timer_;
  bool bootstrapped_ = false;  // in this life
  bool started_ = false;
  bool failed_ = false;
  bool closing_ = false;
  bool ended_ = false;  // its files are closed

  runtime::NodeId leader_;
  Term leader_term_ = 0;
  Term leading_ = 0;  // the term in which this node won; 0: it does not lead
  Index applied_ = 0;
  Index applied_told_ = 0;
  runtime::NodeId dead_leader_;
  Term dead_leader_term_ = 0;
  int despite_messages_ = 0;
  std::optional<HurriedElection> hurry_;
  std::uint64_t silent_ms_ = 0;  // of the leader

  std::deque<Batch> waiting_;   // proposed, not yet given to libraft
  std::deque<Batch> proposed_;  // in its log
  std::size_t proposed_bytes_ = 0;
  std::vector<std::function<void()>> finished_;  // callbacks that run at the end of the turn

  std::uint64_t snapshot_size_ = 0;
  std::uint64_t bytes_since_snapshot_ = 0;
};

}  // namespace ringtail::cluster::raft
