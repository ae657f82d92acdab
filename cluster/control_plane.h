// What makes a node a member of a cluster, all of it on the node's control shard: its links to the
// control shards of others, its part in Raft, the metadata that Raft keeps, leases, verdicts on who
// is down, and who has a vote.
//
//   links (link_hub.h)          Raft (raft/raft_node.h)         metadata (metadata/owner.h)
//     carries its messages  <->   agrees on proposals      <->    numbers and applies them
//   liveness (liveness.h)  -> NodeDown                membership (membership.h) -> who votes
//   formation (formation.h) -> the first cluster id
//
// Lifecycle: start(); later leave(), when the node stops in order; close(); destruction.
// This class runs the lifecycle, and passes ticks and events to its parts in cluster/control/.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/shard.h"
#include "cluster/control/graceful_leave.h"
#include "cluster/control/lease_keeper.h"
#include "cluster/control/local_node.h"
#include "cluster/control/member_changes.h"
#include "cluster/control/member_links.h"
#include "cluster/control/metadata_machine.h"
#include "cluster/control/options.h"
#include "cluster/control/retirement.h"
#include "cluster/control/status_exchange.h"
#include "cluster/disk_watchdog.h"
#include "cluster/formation.h"
#include "cluster/identity.h"
#include "cluster/link/link_hub.h"
#include "cluster/membership.h"
#include "cluster/metadata/owner.h"
#include "cluster/raft/raft_node.h"
#include "cluster/raft_transport.h"
#include "cluster/succession.h"

namespace ringtail::cluster {

class ControlPlane final : private ControlReceiver,

                           private metadata::ProposalLog,
                           private metadata::LifeWatcher,
                           private metadata::Observer {
 public:
  struct Started {
    runtime::Status status;
    bool empty = false;  // the cluster knows no user: it has just begun
    bool again = false;  // it has failed in order to be started again (succession.h)
  };
  // `control` has the id options.data_shards.
  ControlPlane(runtime::Shard& control, ControlPlaneOptions options);
  ~ControlPlane() override;

  // Comes to a cluster, or back to it; `done` when this node has a life in it, holds a lease, and
  // all its shards have the metadata. That takes until a majority is there. `lost` once, later: the
  // disk fails, or holds what this version does not understand, or (kInvalid) the cluster has
  // forgotten this node; the node has to end. With kUnavailable it has to start again.
  void start(std::function<void(const Started&)> done,
             std::function<void(const runtime::Status&)> lost);
  // A journal has failed. A node with peers leaves its work to them, and `lost` follows with
  // kUnavailable when the disk works again: the node is to start anew.
  void write_failed(const runtime::Status& why);
  // Has start() fail, which may be yet to come. Nothing happens when its `done` has run.
  void give_up();
  // With options.retires: `done` when the cluster has forgotten this node, or there is none.
  void retire(std::function<void(const runtime::Status&)> done);
  // The node stops in order: others lead, and vote without it. `done` when that is so, or nobody is
  // there to agree (kLeaveTimeoutMs).
  void leave(std::function<void()> done);
  // `done` when the disk lets go.
  void close(std::function<void()> done);

  // Looks whether the certificate files of the links have changed, as it does from time to time.
  void reload_certificate();

  metadata::Owner& metadata() { return owner_; }
  LinkHub& links() { return hub_; }
  const raft::RaftNode& raft() const { return raft_; }
  // For people: what keeps a node that comes to its cluster from serving; empty: nothing does.
  std::string awaited() const;
  // It may act on what it knows. Who has said that it stops may not.
  bool holds_lease() const { return leases_.holds_lease(); }
  const Identity& identity() const { return identity_; }

 private:
  using State = ControlPhase;

  runtime::Status listen();
  void raft_opened(const runtime::Result<bool>& pristine, bool had_files);
  void open_raft();
  void restore_raft(const runtime::Status& why);
  void restore_step();
  void raft_failed(const runtime::Status& why);
  void feature_level_changed(runtime::FeatureLevel level) override;
  void form();
  void formed(const Formation::Outcome& outcome);
  void begin_cluster_again();
  void begin_cluster();
  void begin_alone();
  void begin(const std::vector<MemberAddress>& members);
  void ask_for_life();
  bool announce_zone();
  void serve_if_possible();
  void fail(const runtime::Status& why);
  void save_own();
  void save_own_later(std::function<void()> done = nullptr);
  LinkIdentity link_identity() const;
  Succession::Options succession_options();
  std::uint64_t tick_ms() const;

  // ProposalLog, LifeWatcher
  void submit(std::string proposal, bool transient) override;
  void applied_here(std::uint64_t index) override { leases_.applied_here(index); }
  void life_begun(const metadata::NodeRecord& record) override;
  void life_ended() override;
  void own_node_forgotten() override;

  // Periodic work.
  void tick();
  void lead_tick(std::uint64_t now);
  void tell_what_is_awaited(std::uint64_t now);
  void watch_disk();
  void record_peers(bool clustered, bool shares_vote);
  void guard_elections(std::uint64_t now);

  // Events of Raft, the links and the metadata.
  void leader_changed(runtime::NodeId leader);
  void control_received(runtime::NodeId from, NodeLife life, ControlKind kind,
                        std::string_view header,
                        std::span<const std::uint8_t> body) noexcept override;
  void control_connected(runtime::NodeId node) noexcept override;
  void control_disconnected(runtime::NodeId node, LinkEnd end, std::uint64_t tried_ms,
                            const runtime::Status& status) noexcept override;
  void control_asked(QuestionId id, const LinkIdentity& from,
                     std::string_view question) noexcept override;
  void node_changed(const std::shared_ptr<const metadata::NodeRecord>& record) override;
  void node_removed(const metadata::NodeRecord& record) override;
  void state_restored() override;
  void refused_as_duplicate(const std::string& reason);

  // Sends what Raft has gathered in a turn.
  struct RaftTurn final : runtime::TurnTask {
    explicit RaftTurn(raft::RaftNode& of) : raft(of) {}
    void turn_end() noexcept override { raft.turn_end(); }
    raft::RaftNode& raft;
  };

  runtime::Shard& shard_;
  const ControlPlaneOptions options_;
  Identity identity_;
  State state_ = State::kNew;
  std::function<void(const Started&)> started_;
  std::function<void(const runtime::Status&)> lost_;
  LinkHub hub_;
  metadata::Owner owner_;
  MetadataMachine machine_;
  RaftTransport raft_transport_{hub_.control(), withdrawn_};
  raft::RaftNode raft_;
  RaftTurn raft_turn_{raft_};
  std::unique_ptr<Formation> formation_;
  bool failed_ = false;
  bool given_up_ = false;
  NodeLife life_ = 0;
  std::uint64_t life_began_ms_ = 0;

  std::unique_ptr<runtime::Timer> timer_;
  std::unique_ptr<runtime::Timer> certificate_timer_;  // with TLS between nodes
  std::string certificate_trouble_;                    // the last that was reported
  std::uint64_t process_ = 0;                          // NodeRecord::process; 0: not drawn yet
  std::uint64_t next_awaited_ms_ = 0;                  // when it says again what it waits for

  // Disks.
  DiskWatchdog watchdog_{shard_.env(), options_.data_dir, options_.times.stall_ms};
  runtime::DiskCalls disk_calls_;
  const runtime::Alive alive_;
  bool disk_failed_ = false;
  bool withdrawn_ = false;     // CL19: it takes no part in Raft and asks for no lease
  bool reopens_raft_ = false;  // damaged files were set aside
  std::optional<raft::LogEnd> restoring_up_to_;  // CL20
  std::uint64_t began_ms_ = 0;
  Succession succession_{shard_, hub_.control(), disk_calls_, succession_options()};
  bool starts_again_ = false;

  // Feature levels.
  bool enabling_ = false;
  bool announcing_zone_ = false;
  std::uint64_t next_reminder_ms_ = 0;

  // The parts.
  const LocalNode self_{shard_,    options_, hub_,  owner_,     raft_,
                        identity_, state_,   life_, withdrawn_, failed_};
  MemberLinks members_{self_};
  LeaseKeeper leases_{self_, members_};
  StatusExchange statuses_{self_, members_};
  MemberChanges changes_;
  GracefulLeave leave_{self_, leases_};
  std::optional<Retirement> retirement_;  // from retire() on
};

}  // namespace ringtail::cluster
