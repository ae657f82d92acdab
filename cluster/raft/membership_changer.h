// Changes the servers of a Raft cluster, or its leader: one operation at a time, each in as many
// steps as it takes. On the control shard.
#pragma once

#include <functional>
#include <optional>

#include "cluster/raft/raft_engine.h"

namespace ringtail::cluster::raft {

class MembershipChanger {
 public:
  using Done = std::function<void(const runtime::Status&)>;

  // `clock` and `engine` outlive it.
  MembershipChanger(runtime::Clock& clock, RaftEngine& engine, runtime::NodeId self,
                    unsigned transfer_timeout_ms)
      : clock_(clock), engine_(engine), self_(self), transfer_timeout_ms_(transfer_timeout_ms) {}

  // For an established leader; see RaftNode's functions of the same names. On an error `done` is
  // not called. Otherwise it is called by step() or cancel().
  runtime::Status set_server(const Server& server, const Done& done);
  runtime::Status remove_server(runtime::NodeId id, const Done& done);
  runtime::Status transfer_leadership(runtime::NodeId to, const Done& done);

  // Takes the next step, if it is due. Call it after every change of the engine while busy().
  void step();
  void cancel(const runtime::Status& why) { finish(why); }
  bool busy() const { return done_ != nullptr; }
  bool transferring() const { return transfer_.has_value(); }

 private:
  struct Change {
    Server server;
    bool remove = false;
    Term term = 0;
    bool catching_up = false;
  };
  struct Transfer {
    runtime::NodeId to;
    std::uint64_t deadline_ms = 0;
    bool requested = false;
  };

  runtime::Status begin(Change change, const Done& done);
  void step_change(Change& change);
  bool caught_up(Change& change);
  void step_transfer(Transfer& transfer);
  runtime::NodeId best_successor() const;
  bool has_whole_log(runtime::NodeId id) const;
  void finish(const runtime::Status& status);

  runtime::Clock& clock_;
  RaftEngine& engine_;
  const runtime::NodeId self_;
  const unsigned transfer_timeout_ms_;
  std::optional<Change> change_;
  std::optional<Transfer> transfer_;
  Done done_;
};

}  // namespace ringtail::cluster::raft
