// Continues a cluster whose majority is lost. It asks the other members for their state and then
// takes over from a last voter that has lost its disk (CL22), rejoins a node that was forced
// (CL23), or names the node that an operator should force. Both actions are recorded in the data
// directory and carried out by the next start, because Raft cannot change its history while it
// runs.
//
// Lives on the control shard, as long as the control plane.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/disk_calls.h"
#include "broker/runtime/lifeline.h"
#include "broker/runtime/shard.h"
#include "cluster/identity.h"
#include "cluster/lineage.h"
#include "cluster/link/control_bus.h"
#include "cluster/membership.h"
#include "cluster/quiet_log.h"
#include "cluster/raft/log_loader.h"

namespace ringtail::cluster {

namespace wire {
class Answer;
}

class Succession {
 public:
  struct OwnState {
    Identity identity = {};
    bool starting = false;  // it has not served yet
    bool has_leader = false;
    bool holds_lease = false;
    std::optional<raft::LogEnd> log_end = {};  // none: the log is not open, or is being restored
    std::vector<runtime::NodeId> voters = {};
    std::vector<MemberAddress> others = {};  // all other servers of the log
  };
  struct Options {
    std::string data_dir;
    bool witness = false;
    std::vector<PeerAddress> members_at;  // further addresses to ask
    std::uint64_t lease_ms = 0;
    std::function<OwnState()> own_state;
    // The node has to end. With kUnavailable it has to start again.
    std::function<void(const runtime::Status&)> end;
  };

  Succession(runtime::Shard& shard, ControlBus& bus, runtime::DiskCalls& disk_calls,
             Options options);

  // Before Raft is opened. Moves `identity` to the generation that the node has decided to rejoin,
  // unless the node is `forced`. Blocks.
  runtime::Status open(Identity& identity, bool forced);
  // A member of the generation that the node has rejoined.
  std::optional<MemberAddress> rejoins_through() const;
  // Before a forced node leaves its generation. Blocks.
  runtime::Status record_fork(const Fork& fork);

  // A member's address answered, but refused a link.
  void link_rejected() { rejected_ = true; }
  // `waiting`: the node is starting and knows no leader.
  void tick(std::uint64_t now_ms, bool waiting);
  // Adds this node's state to the answer to another node's survey.
  void describe(wire::Answer& answer) const;
  // What an operator should do if the missing voters never return.
  std::string advice() const;

 private:
  struct Reply {
    LinkIdentity from;
    std::optional<raft::LogEnd> log_end;
    bool has_leader = false;
    bool witness = false;
  };

  void answered(const PeerAddress& where, const ControlAnswer& result);
  void survey_ended();
  bool is_newer(const Reply& reply, const OwnState& own) const;
  const MemberAddress* lost_voter(const OwnState& own) const;
  void successor_found(const MemberAddress& member, std::uint64_t generation,
                       const wire::Answer& answer);
  void rejoin(const Lineage& next, const std::string& name);
  void save_and_restart(std::function<runtime::Status(runtime::Disk&)> save, std::string why);
  void report(const std::string& line);

  runtime::Shard& shard_;
  ControlBus& bus_;
  runtime::DiskCalls& disk_calls_;
  const Options options_;
  Lineage lineage_;
  bool rejected_ = false;
  bool ended_ = false;
  std::uint64_t next_survey_ms_ = 0;
  std::size_t unanswered_ = 0;
  std::vector<Reply> arriving_;
  std::vector<Reply> replies_;  // of the last complete survey
  unsigned surveys_with_lost_voter_ = 0;
  std::optional<std::uint64_t> successor_seen_ms_;  // for the first time
  std::unique_ptr<raft::LogLoader> loader_;
  std::uint64_t refused_generation_ = 0;  // it lacks replicas that this node has
  QuietLog quiet_;
  runtime::Lifeline lifeline_;
  const runtime::Alive alive_;
};

}  // namespace ringtail::cluster
