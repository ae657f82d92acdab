// What makes a node a member of a cluster, all of it on the node's control shard: its links to the
// control shards of others, its part in Raft, the metadata that Raft keeps, leases, verdicts on who
// is down, and who has a vote.
//
//   links (link_hub.h)          Raft (raft/raft_node.h)         metadata (metadata/owner.h)
//     carries its messages  <->   agrees on proposals      <->    numbers and applies them
//   liveness (liveness.h)  -> NodeDown                membership (membership.h) -> who votes
//   formation (formation.h) -> the first cluster id
//
// Lifecycle: start(); later leave(), when the node stops in order; close(); destruction. Sources:
// control_plane.cc (beginning and ending), control_leases.cc, control_members.cc,
// control_awaited.cc.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/shard.h"
#include "cluster/clock_skew.h"
#include "cluster/disk_watchdog.h"
#include "cluster/formation.h"
#include "cluster/identity.h"
#include "cluster/link/link_hub.h"
#include "cluster/liveness.h"
#include "cluster/membership.h"
#include "cluster/metadata/owner.h"
#include "cluster/peer_statuses.h"
#include "cluster/raft/raft_node.h"
#include "cluster/raft_transport.h"
#include "cluster/succession.h"

namespace ringtail::cluster {

namespace wire {
class Answer;
}

// A node without a lease for so long is cut off. Not at once: a machine that was busy, or stood
// still, gets it back, and where the leader is silent another one has to be elected.
inline constexpr std::uint64_t kCutOffMs = 2000;

struct ControlPlaneOptions {
  Identity identity;
  std::string name;  // "rabbit@host"
  std::string host;  // where peers reach this node
  std::string zone;  // empty: none
  std::string data_dir;
  std::string cookie;
  LinkTls* tls = nullptr;  // loaded; outlives the control plane. Null: links are not encrypted
  std::vector<std::string> bind;  // numeric addresses to listen on
  std::uint16_t port = 25672;     // 0: any free one
  std::uint16_t data_shards = 1;
  LivenessTimes times;
  // The node's, for its shards to read; outlives the control plane. Null: nobody reads it.
  Lease* lease = nullptr;
  // On the control shard: the node serves and is cut off, or has one again.
  std::function<void(bool cut_off)> cut_off;
  // On the control shard: the disk hangs or fails, or works again.
  std::function<void(bool failed)> disk_changed;
  // On the control shard, regularly: the largest difference to another node's clock.
  std::function<void(std::uint64_t skew_ms)> clock_skew_measured;
  FormationOptions formation;
  // Where members of its cluster may be that are not where they were when this node last ran.
  std::vector<PeerAddress> members_at;
  // The node goes on without a majority of the others (wants_force_boot()).
  bool force_boot = false;
  // The node has stopped for good: it comes to its cluster only to be forgotten by it.
  bool retires = false;
};

class ControlPlane final : private ControlReceiver,
                           private raft::RaftMachine,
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
  bool holds_lease() const { return lease_->valid(now_ms()) && !said_down_; }
  const Identity& identity() const { return identity_; }

 private:
  enum class State : std::uint8_t {
    kNew,
    kForming,
    kRestoring,
    kComing,
    kServing,
    kLeaving,
    kClosed
  };

  // --- control_plane.cc ---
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
  MemberAddress own_member() const;
  void leave_step();
  void retire_step();
  std::uint64_t now_ms() const { return shard_.env().clock().boot_ms(); }

  // ProposalLog, LifeWatcher
  void submit(std::string proposal, bool transient) override;
  void applied_here(std::uint64_t index) override;
  void life_begun(const metadata::NodeRecord& record) override;
  void life_ended() override;
  void own_node_forgotten() override;
  // RaftMachine
  void apply(raft::Index index, raft::Term term, std::string_view payload) override;
  void snapshot(std::function<void(runtime::BytesChain)> done) override;
  runtime::Status restore(std::string_view bytes) override;

  // --- control_leases.cc ---
  void tick();
  void leader_changed(runtime::NodeId leader);
  void lead_tick(std::uint64_t now);
  void ask_for_lease(std::uint64_t now);
  void look_whether_cut_off(std::uint64_t now);
  void declare_down(std::uint64_t now);
  void tell_applied_everywhere();
  void heartbeat_came(runtime::NodeId from, std::string_view header);
  void lease_answered(runtime::NodeId from, std::string_view header);
  std::uint64_t led_before_ms();
  void round_came(runtime::NodeId from, std::string_view header);
  void round_acknowledged(runtime::NodeId from, std::string_view header);
  void applied_came(runtime::NodeId from, std::string_view header);
  void applied_everywhere_came(std::string_view header);
  void watch_nodes();
  void watch_voters();
  std::vector<runtime::NodeId> voters() const;
  void watch_disk();
  void record_peers(bool clustered, bool shares_vote);
  void tell_status(std::uint64_t now);
  void status_came(runtime::NodeId from, std::string_view header);
  void guard_elections(std::uint64_t now);

  // --- control_members.cc ---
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
  Refusal admit_control(const LinkHello& hello, std::string& reason) const;
  void tell_of_change(const metadata::NodeRecord& record);
  void look_for(QuestionId id, const MemberAddress& who);
  void join_asked(QuestionId id, const MemberAddress& who);
  std::string why_not(const MemberAddress& who, bool witness) const;
  wire::Answer objection(const MemberAddress& who, bool witness) const;
  void answer_joined(QuestionId id);
  void change_members();
  void member_changed(const MemberChange& change, const runtime::Status& status);
  void tell_what_is_awaited(std::uint64_t now);
  void look_for_members(std::uint64_t now);
  void found_at(const PeerAddress& where, const LinkIdentity& who);
  void keep_links(const std::vector<MemberAddress>& members);
  void keep_links_to_servers();
  void tell_own_address();
  void address_came(runtime::NodeId from, std::string_view header);
  std::optional<MemberAddress> server_address(runtime::NodeId node) const;
  std::string name_of(runtime::NodeId node) const;
  void look_who_is_reached(std::uint64_t now);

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
  RaftTransport raft_transport_{hub_.control(), withdrawn_};
  raft::RaftNode raft_;
  RaftTurn raft_turn_{raft_};
  std::unique_ptr<Formation> formation_;
  bool failed_ = false;
  bool given_up_ = false;
  NodeLife life_ = 0;
  std::uint64_t life_began_ms_ = 0;

  // Leases.
  std::unique_ptr<runtime::Timer> timer_;
  std::unique_ptr<runtime::Timer> certificate_timer_;  // with TLS between nodes
  std::string certificate_trouble_;                    // the last that was reported
  Lease own_lease_;
  Lease* const lease_;
  std::uint64_t leaseless_since_ms_ = 0;  // 0: it holds one
  bool cut_off_ = false;
  std::uint64_t process_ = 0;  // NodeRecord::process; 0: not drawn yet
  LeaderWatch watch_;
  NodeId former_leader_;  // the last one that was another, or this node
  // When this node has last heard of a leader, or led; and when that was in a term before this one.
  std::uint64_t led_ms_;
  raft::Term led_term_ = 0;
  std::uint64_t led_before_ms_;
  std::uint64_t next_heartbeat_ms_ = 0;
  std::uint64_t next_awaited_ms_ = 0;  // when it says again what it waits for
  std::uint64_t next_look_ms_ = 0;     // when it looks at options.members_at again
  raft::Index loaded_index_ = 0;       // where the log ended at the start
  std::uint64_t next_retire_ms_ = 0;
  std::uint64_t retire_deadline_ms_ = 0;
  std::uint64_t applied_here_ = 0;
  std::uint64_t told_everywhere_ = 0;
  std::map<runtime::NodeId, metadata::Life> declaring_;  // NodeDown is proposed for these

  // Disks.
  DiskWatchdog watchdog_{shard_.env(), options_.data_dir, options_.times.stall_ms};
  runtime::DiskCalls disk_calls_;
  const runtime::Alive alive_;
  PeerStatuses statuses_;
  ClockSkew clock_skew_;
  std::uint64_t next_status_ms_ = 0;
  bool told_responds_ = true;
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

  // Members.
  std::map<runtime::NodeId, std::string> joining_;  // addresses; no life yet
  std::map<runtime::NodeId, std::uint64_t> joining_until_;
  std::multimap<runtime::NodeId, QuestionId> join_questions_;
  std::map<runtime::NodeId, std::uint64_t> told_until_;  // servers that are forgotten
  std::set<runtime::NodeId> linked_;                     // those that a control link is kept to
  std::map<runtime::NodeId, MemberAddress> moved_;       // since their last life, as they say
  struct Reach {
    std::uint64_t last_ms = 0;  // when its link was last seen to stand
    bool told = false;          // that it is not reached
  };
  std::map<runtime::NodeId, Reach> reach_;                           // of other nodes that are up
  std::map<runtime::NodeId, std::pair<metadata::Life, bool>> seen_;  // lives, and whether up
  bool changing_members_ = false;
  std::uint64_t next_change_ms_ = 0;

  // Leaving.
  std::function<void()> left_;
  std::uint64_t leave_deadline_ms_ = 0;
  bool transferring_ = false;
  bool said_down_ = false;
};

}  // namespace ringtail::cluster
