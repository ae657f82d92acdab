#include "cluster/control_plane.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/log/log.h"
#include "cluster/control_kinds.h"
#include "cluster/data_directory.h"
#include "cluster/link/link_limits.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/raft_files.h"

namespace ringtail::cluster {

using metadata::NodeRecord;
using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;
using runtime::Result;
using runtime::Status;

namespace {

// A node that has begun its life is given its vote in so long.
constexpr std::uint64_t kVoteMs = 1000;
// So long after its start a node suspects that its log may be stale.
constexpr std::uint64_t kSuspectOwnLogMs = 5000;
constexpr std::uint64_t kUpgradeReminderMs = 3'600'000;

raft::RaftNodeOptions raft_options(const ControlPlaneOptions& options) {
  raft::RaftNodeOptions raft;
  raft.id = options.identity.node;
  raft.address = to_text(MemberAddress{raft.id, options.name, {options.host, options.port}});
  raft.directory = raft_directory(options.data_dir);
  if (!options.identity.shares_vote || options.force_boot) return raft;
  raft.log.check = [self = raft.id](const raft::LoadedLog& loaded) -> Status {  // CL20
    const Result<raft::Configuration> servers = servers_in(loaded);
    RT_TRY(servers.status());
    const bool shared = std::any_of(
        servers.value().begin(), servers.value().end(),
        [self](const auto& one) { return one.role == raft::Role::kVoter && one.id != self; });
    if (shared || servers.value().empty()) return {};
    return {Code::kCorrupt, "it ends at a time when this node was the only voter"};
  };
  return raft;
}

ControlOptions control_options(const LivenessTimes& times) {
  ControlOptions options;
  options.ping_ms = times.heartbeat_ms;
  options.silence_ms = times.down_ms;
  options.connect_timeout_ms = times.down_ms;
  return options;
}

}  // namespace

ControlPlane::ControlPlane(runtime::Shard& control, ControlPlaneOptions options)
    : shard_(control),
      options_(std::move(options)),
      identity_(options_.identity),
      hub_(control, options_.data_shards, options_.cookie, control_options(options_.times), *this,
           options_.tls),
      owner_(control, options_.data_shards, *this, *this),
      machine_(owner_, [this](const Status& why) { fail(why); }),
      raft_(control.env(), machine_, raft_transport_, raft_options(options_),
            {[this](const Status& why) { raft_failed(why); },
             [this](NodeId leader, raft::Term) { leader_changed(leader); }, [](raft::Index) {},
             [this] { shard_.flush_batches_at_turn_end(raft_turn_); }}),
      changes_(self_, members_, succession_, [this](std::function<void()> saved) {
        identity_.shares_vote = false;
        save_own_later(std::move(saved));
      }) {
  RT_CHECK(control.id().value == options_.data_shards, "the control shard comes behind the others");
  owner_.store().add_observer(*this);
  hub_.set_control_admission([this](const LinkHello& hello, std::string& reason) {
    return members_.admit_control(hello, reason);
  });
  timer_ = control.env().timers().make([this] { tick(); });
  if (options_.tls == nullptr) return;
  certificate_timer_ = control.env().timers().make([this] { reload_certificate(); });
  certificate_timer_->start(runtime::kTlsFilesCheckMs, runtime::kTlsFilesCheckMs);
}

ControlPlane::~ControlPlane() = default;

// --- beginning -----------------------------------------------------------------------------------

void ControlPlane::start(std::function<void(const Started&)> done,
                         std::function<void(const Status&)> lost) {
  RT_CHECK(state_ == State::kNew, "a control plane is started once");
  started_ = std::move(done);
  lost_ = std::move(lost);
  if (given_up_) return give_up();
  state_ = State::kForming;
  runtime::Disk& disk = shard_.env().disk();
  Status opened = check_not_duplicate(disk, options_.data_dir);
  if (opened.ok()) opened = succession_.open(identity_, options_.force_boot);
  if (!opened.ok()) return fail(opened);
  hub_.set_own(link_identity());
  if (const Status status = listen(); !status.ok()) return fail(status);
  Status repaired = repair_raft_from_backup(disk, options_.data_dir);
  // A partly restored log may end in an old configuration, with this node as the only voter.
  if (repaired.ok() && is_restoring_raft(disk, options_.data_dir) &&
      disk.list(raft_directory(options_.data_dir)).ok()) {
    repaired = set_raft_aside(disk, options_.data_dir, shard_.env().clock().wall_ms());
  }
  if (!repaired.ok()) return fail(repaired);
  open_raft();
}

void ControlPlane::open_raft() {
  // Raft makes its files when it is opened: a member without them has lost them, and must not come
  // back as if it had promised nothing.
  const bool had_files = shard_.env().disk().list(raft_directory(options_.data_dir)).ok();
  raft_.open([this, had_files](Result<bool> pristine) { raft_opened(pristine, had_files); });
}

void ControlPlane::give_up() {
  given_up_ = true;
  if (started_ == nullptr) return;
  const std::string others = awaited();
  formation_.reset();
  fail({Code::kClosed, "given up" + (others.empty() ? "" : " while it waited for " + others)});
}

void ControlPlane::reload_certificate() {
  if (options_.tls == nullptr) return;
  const Status status = options_.tls->load();
  if (!status.ok() && status.text() != certificate_trouble_) {
    log(LogLevel::kError, "link",
        "the new certificate between nodes is not used, the old one stays: {}", status.text());
  }
  certificate_trouble_ = status.text();
}

Status ControlPlane::listen() {
  const Status status = hub_.listener().listen(options_.bind, options_.port);
  return status.ok() ? status : status.within("cluster listener");
}

void ControlPlane::raft_opened(const Result<bool>& pristine, bool had_files) {
  if (failed_) return;
  const bool restoring = is_restoring_raft(shard_.env().disk(), options_.data_dir);
  if (identity_.clustered && !options_.force_boot && !options_.retires) {
    if (pristine.status().code() == Code::kCorrupt) return restore_raft(pristine.status());
    if (pristine.ok() && !raft_.has_log()) return restore_raft({});
  }
  if (!pristine.ok()) return fail(pristine.status());
  if (restoring) {
    return fail(
        {Code::kCorrupt, options_.data_dir +
                             ": its Raft log is being restored from other "
                             "nodes; use force_boot or forget_cluster_node on one of those"});
  }
  if (identity_.has_cluster()) {
    if (!had_files) {
      return fail({Code::kCorrupt,
                   options_.data_dir + ": belongs to cluster " + to_text(identity_.cluster) +
                       ", but has lost its log (" + raft_directory(options_.data_dir) +
                       "): restore it from a backup, or remove " +
                       identity_path(options_.data_dir) +
                       "*, too, and the node joins as a new one, with what its queues have"});
    }
    if (options_.force_boot) return begin_alone();
    if (raft_.has_log() && !options_.formation.join.empty()) {
      log(LogLevel::kInfo, "cluster",
          "{} is a member of cluster {} already: it does not ask to join {} (--join)",
          options_.name, to_text(identity_.cluster), to_text(options_.formation.join.front()));
    }
    return raft_.has_log() ? begin({}) : form();
  }
  // It died while it began its cluster: nobody has heard of it. One that has only a term had yet to
  // say in its log who the servers are.
  if (!pristine.value() && raft_.has_log()) return begin_cluster_again();
  form();
}

// A log of others, or with others, is that of a node whose identity is lost: with another number it
// would never be heard, and what it has to say would be nobody's.
void ControlPlane::begin_cluster_again() {
  const Result<raft::Configuration> servers = raft_.servers_in_log();
  if (!servers.ok()) return fail(servers.status());
  if (servers.value().size() != 1 || servers.value().front().id != identity_.node) {
    return fail({Code::kCorrupt,
                 options_.data_dir + ": has the log of a node of a cluster (" +
                     raft_directory(options_.data_dir) + "), but has lost its identity (" +
                     identity_path(options_.data_dir) +
                     "): put that file back, or remove that directory, and the node joins as a "
                     "new one, with what its queues have"});
  }
  begin_cluster();
}

// CL20. `why` ok: the files are readable, but hold less than the node may have promised.
void ControlPlane::restore_raft(const Status& why) {
  log(LogLevel::kError, "cluster", "the Raft log is restored from the other nodes: {}",
      why.ok() ? "it is incomplete" : why.text());
  runtime::Disk& disk = shard_.env().disk();
  Status status = begin_raft_restore(disk, options_.data_dir);
  if (status.ok() && !why.ok()) {
    status = set_raft_aside(disk, options_.data_dir, shard_.env().clock().wall_ms());
  }
  if (!status.ok()) return fail(status);
  state_ = State::kRestoring;
  if (const auto member = succession_.rejoins_through()) members_.keep_links({*member});
  reopens_raft_ = !why.ok();
  next_awaited_ms_ = self_.now_ms() + kAwaitedMs;
  timer_->start(1, tick_ms());
}

void ControlPlane::restore_step() {
  if (std::exchange(reopens_raft_, false)) {
    timer_->stop();
    return open_raft();
  }
  members_.announce_address();
  const std::optional<RecoveryPoint> point = statuses_.peers().recovery_point(identity_.node);
  if (!point) {
    if (self_.now_ms() < next_awaited_ms_) return;
    next_awaited_ms_ = self_.now_ms() + 5 * kAwaitedMs;
    if (const std::string mismatch = members_.cookie_mismatch(); !mismatch.empty()) {
      return log(LogLevel::kWarning, "cluster", "waiting for {}", mismatch);
    }
    return log(LogLevel::kWarning, "cluster",
               "waiting for the other voters, to restore the Raft log; if this node was the only "
               "voter, run force_boot on the node that stopped last before it");
  }
  if (const Status kept = raft_.skip_to_term(point->term + 1); !kept.ok()) return fail(kept);
  restoring_up_to_ = point->log_end;
  raft_.set_election_floor(point->log_end);
  begin({});
}

void ControlPlane::write_failed(const Status& why) {
  if (identity_.clustered) watchdog_.write_failed(why);
}

void ControlPlane::raft_failed(const Status& why) {
  const bool of_disk = why.code() == Code::kIo || why.code() == Code::kNotFound;
  if (!of_disk || !identity_.clustered || state_ != State::kServing || started_) return fail(why);
  withdrawn_ = true;
  watchdog_.write_failed(why);
}

// Before the shards hear of it, and so before anything of that level is written.
void ControlPlane::feature_level_changed(runtime::FeatureLevel level) {
  if (level <= identity_.level) return;
  identity_.level = level;
  owner_.hold_changes(true);
  save_own_later([this, level] {
    log(LogLevel::kInfo, "cluster", "feature level {} is enabled", level);
    owner_.hold_changes(false);
  });
}

void ControlPlane::form() {
  FormationOptions options = options_.formation;
  options.again = identity_.has_cluster();
  formation_ =
      std::make_unique<Formation>(shard_, hub_.control(), self_.own_member(), std::move(options),
                                  [this](const Formation::Outcome& outcome) { formed(outcome); });
  hub_.listener().set_member_called([this](const std::string& name) {
    if (formation_ != nullptr) formation_->member_called(name);
  });
  formation_->start();
}

void ControlPlane::formed(const Formation::Outcome& outcome) {
  const Formation::Outcome result = outcome;
  if (!result.status.ok()) return fail(result.status);
  if (result.begins) {
    raft_.bootstrap([this](const Status& status) {
      if (!status.ok()) return fail(status);
      begin_cluster();
    });
    return;
  }
  if (identity_.has_cluster() && identity_.cluster != result.cluster) {
    return fail({Code::kInvalid, options_.data_dir + ": belongs to cluster " +
                                     to_text(identity_.cluster) + ", those to join to cluster " +
                                     to_text(result.cluster) + ": remove the data directory"});
  }
  identity_.cluster = result.cluster;
  identity_.force_generation = result.force_generation;
  log(LogLevel::kInfo, "cluster", "joining cluster {}", to_text(identity_.cluster));
  save_own();
  begin(result.members);
}

void ControlPlane::begin_cluster() {
  shard_.env().rng().fill_secure(identity_.cluster);
  identity_.level = runtime::kSupportedLevel;
  log(LogLevel::kInfo, "cluster", "creating cluster {}", to_text(identity_.cluster));
  save_own();
  begin({});
}

// The others are of the generation before, and may not come near this one: what they have agreed on
// meanwhile, if they have, is another history. The generation comes first: should this node die
// here, it waits for nobody at its next start either, since the mark is still there.
void ControlPlane::begin_alone() {
  const Status recorded = succession_.record_fork({identity_.force_generation, raft_.loaded_end()});
  if (!recorded.ok()) return fail(recorded);
  identity_.force_generation = shard_.env().rng().next();
  identity_.shares_vote = false;
  log(LogLevel::kWarning, "cluster", "forced boot: this node continues alone in generation {}; {}",
      identity_.force_generation,
      identity_.level < runtime::kDiskFaultLevel ? "the other nodes must be reset to join again"
                                                 : "the other nodes rejoin it when they reach it");
  save_own();
  if (failed_) return;
  raft_.force_alone([this](const Status& status) {
    if (!status.ok()) return fail(status);
    if (const Status done = forget_force_boot(shard_.env().disk(), options_.data_dir); !done.ok()) {
      return fail(done);
    }
    begin({});
  });
}

// Of a node that has begun. `done` runs only if it is saved.
void ControlPlane::save_own_later(std::function<void()> done) {
  ++identity_.revision;
  disk_calls_.run(
      shard_.env().disk(), raft::kRaftLane, alive_,
      [data_dir = options_.data_dir, identity = identity_](runtime::Disk& disk) {
        return save_identity(disk, data_dir, identity);
      },
      [this, done = std::move(done)](const Status& saved) {
        if (state_ == State::kClosed) return;
        if (!saved.ok()) return raft_failed(saved);
        if (done) done();
      });
}

void ControlPlane::save_own() {
  ++identity_.revision;
  if (const Status status = save_identity(shard_.env().disk(), options_.data_dir, identity_);
      !status.ok()) {
    return fail(status);
  }
  hub_.set_own(link_identity());
}

void ControlPlane::begin(const std::vector<MemberAddress>& members) {
  if (failed_) return;
  state_ = State::kComing;
  began_ms_ = self_.now_ms();
  if (retirement_) retirement_->log_loaded(raft_.loaded_end().index);
  if (const Status status = raft_.start(); !status.ok()) return fail(status);
  if (failed_) return;  // its own snapshot says that it is forgotten
  members_.start(members);
  next_awaited_ms_ = self_.now_ms() + kAwaitedMs;
  timer_->start(1, tick_ms());
  ask_for_life();
}

void ControlPlane::ask_for_life() {
  if (options_.retires) return;
  NodeRecord record;
  record.id = identity_.node;
  record.name = options_.name;
  record.host = options_.host;
  record.port = hub_.listener().port();
  record.shards = options_.data_shards;
  while (record.boot == 0) record.boot = shard_.env().rng().next();
  // Short, for it is part of what each publish to a mirrored queue says.
  while (process_ == 0) process_ = shard_.env().rng().next() >> 29;
  record.process = process_;
  record.supported_level = runtime::kSupportedLevel;
  record.witness = options_.formation.witness;
  const bool forced =
      options_.force_boot && life_began_ms_ == 0 && identity_.level >= runtime::kDiskFaultLevel;
  owner_.begin_life(std::move(record), forced);
}

// Not a part of NodeUp, which a joining node sends before it knows the cluster's level. True while
// the metadata has another zone for this node.
bool ControlPlane::announce_zone() {
  const metadata::Store& store = owner_.store();
  if (life_ == 0 || store.feature_level() < runtime::kRelocationLevel) return false;
  if (store.node(identity_.node)->zone == options_.zone) return false;
  if (!std::exchange(announcing_zone_, true)) {
    owner_.propose(metadata::SetNodeZone{identity_.node, options_.zone},
                   [this](const auto&) { announcing_zone_ = false; });
  }
  return true;
}

void ControlPlane::life_begun(const NodeRecord& record) {
  log(LogLevel::kInfo, "cluster", "node {} has started: it is up (incarnation {})", record.name,
      record.life);
  life_ = record.life;
  life_began_ms_ = self_.now_ms();
  hub_.set_own(link_identity());
  leases_.renew_soon();
  timer_->start(1, tick_ms());  // its lease, at once
}

void ControlPlane::life_ended() {
  life_ = 0;
  leases_.revoke();
  members_.life_ended();
  hub_.set_own(link_identity());
  if (state_ == State::kLeaving) timer_->start(1, tick_ms());  // it may have left with that
  if (state_ == State::kLeaving || state_ == State::kClosed) return;
  log(LogLevel::kWarning, "cluster", "the cluster has declared this node down; it will rejoin");
  ask_for_life();
}

// All shards get the metadata when this node may act on it.
// Others may be lost from then on: this node counts for a majority. Its vote takes a moment after
// its life has begun, and is not waited for longer than that should take.
void ControlPlane::serve_if_possible() {
  if (state_ != State::kComing || life_ == 0 || !holds_lease()) return;
  const raft::Configuration servers = raft_.members();
  const bool votes = std::any_of(servers.begin(), servers.end(), [this](const raft::Server& one) {
    return one.id == identity_.node && one.role == raft::Role::kVoter;
  });
  // The identity that it replaces loses its vote one step later, and raises the majority until
  // then.
  const bool dead_vote =
      std::any_of(servers.begin(), servers.end(), [this](const raft::Server& one) {
        return one.role == raft::Role::kVoter && owner_.store().is_forgotten(one.id);
      });
  if ((!votes || dead_vote) && self_.now_ms() < life_began_ms_ + kVoteMs) return;
  if (owner_.store().feature_level() < identity_.level) {  // it has founded the cluster
    if (std::exchange(enabling_, true)) return;
    return owner_.propose(
        metadata::EnableFeatureLevel{identity_.level},
        [this](const auto&) { timer_->start(1, tick_ms()); }, true);
  }
  if (announce_zone()) return;
  if (!options_.zone.empty() && identity_.level < runtime::kRelocationLevel) {
    log(LogLevel::kWarning, "cluster",
        "node_tags.zone has no effect until the feature flag relocation is enabled");
  }
  state_ = State::kServing;
  owner_.publish([this] {
    bool empty = true;
    owner_.store().for_each_user([&empty](const auto&) { empty = false; });
    if (started_) std::exchange(started_, nullptr)({{}, empty});
  });
}

void ControlPlane::fail(const Status& why) {
  if (failed_) return;
  failed_ = true;
  timer_->stop();
  if (started_) return std::exchange(started_, nullptr)({why, false, starts_again_});
  if (lost_) std::exchange(lost_, nullptr)(why);
}

Succession::Options ControlPlane::succession_options() {
  const auto own_state = [this] {
    Succession::OwnState own{identity_};
    const bool runs = state_ == State::kComing || state_ == State::kServing;
    if (!runs || failed_ || options_.retires) return own;
    own.starting = state_ == State::kComing;
    own.has_leader = raft_.leader().value != 0;
    own.holds_lease = holds_lease();
    if (!restoring_up_to_) own.log_end = raft_.log_end();
    own.voters = self_.voters();
    for (const raft::Server& server : raft_.members()) {
      const auto address = members_.server_address(server.id);
      if (address && server.id != identity_.node) own.others.push_back(*address);
    }
    return own;
  };
  const auto end = [this](const Status& why) {
    if (state_ >= State::kLeaving) return;
    starts_again_ = why.code() == Code::kUnavailable;
    fail(why);
  };
  return {options_.data_dir,   options_.formation.witness,
          options_.members_at, options_.times.lease_ms,
          own_state,           end};
}

std::uint64_t ControlPlane::tick_ms() const {
  return std::max<std::uint64_t>(1, options_.times.heartbeat_ms / 5);
}

LinkIdentity ControlPlane::link_identity() const {
  return {identity_.cluster,    identity_.force_generation, identity_.node, options_.name, life_,
          options_.data_shards, options_.tls != nullptr};
}

// --- periodic work -------------------------------------------------------------------------------

void ControlPlane::tick() {
  if (failed_) return;
  const std::uint64_t now = self_.now_ms();
  statuses_.expire(now);
  if (state_ == State::kRestoring) return restore_step();
  watch_disk();
  if (failed_) return;
  statuses_.send_if_due(now, watchdog_.responds(), restoring_up_to_.has_value());
  if (withdrawn_ && state_ != State::kLeaving) return leases_.check_cut_off(now);
  guard_elections(now);
  if (state_ == State::kServing && identity_.level < runtime::kSupportedLevel &&
      now >= next_reminder_ms_) {
    next_reminder_ms_ = now + kUpgradeReminderMs;
    log(LogLevel::kWarning, "cluster",
        "{}: when all nodes are upgraded, run 'ringtailctl enable_feature_flag all'",
        identity_.level < runtime::kDiskFaultLevel ? "recovery from disk faults is off"
                                                   : "some feature flags are disabled");
  }
  members_.keep_links_to_servers();
  members_.check_reachability(now);
  owner_.prepare_snapshot();
  if (state_ == State::kComing || state_ == State::kServing) members_.announce_address();
  if (raft_.leads()) {
    lead_tick(now);
  } else {
    leases_.follow_tick(now);
  }
  leases_.check_cut_off(now);
  serve_if_possible();
  if (state_ == State::kServing) announce_zone();
  tell_what_is_awaited(now);
  members_.look_for_members(now);
  succession_.tick(now, state_ == State::kComing && raft_.leader().value == 0);
  leave_.tick();
  if (!retirement_ || started_ == nullptr) return;
  if (const Status status = retirement_->tick(); !status.ok()) fail(status);
}

void ControlPlane::lead_tick(std::uint64_t now) {
  leases_.lead_tick(now);
  changes_.change_members();
}

void ControlPlane::tell_what_is_awaited(std::uint64_t now) {
  if (state_ != State::kComing || options_.retires || now < next_awaited_ms_) return;
  next_awaited_ms_ = now + kAwaitedAgainMs;
  log(LogLevel::kWarning, "cluster", "waiting for {}", awaited());
}

std::string ControlPlane::awaited() const {
  if (state_ == State::kForming && formation_ != nullptr) return formation_->awaited();
  if (state_ == State::kRestoring) return members_.cookie_mismatch();
  if (state_ != State::kComing) return {};
  return members_.awaited(succession_.advice());
}

// CL19. The others see a silent node, and do what they do for any other.
void ControlPlane::watch_disk() {
  const bool has_peers = !members_.linked().empty();
  const bool settled =
      life_ != 0 && !changes_.in_progress() && raft_.commit_index() == raft_.log_end().index;
  if (settled && !disk_failed_)
    record_peers(has_peers, self_.voters() != std::vector{identity_.node});
  if (!has_peers && !disk_failed_) return;
  watchdog_.tick();
  if (watchdog_.wants_restart()) {
    return fail({runtime::Code::kUnavailable, "the disk works again after a failed write"});
  }
  const bool failed = !watchdog_.fault().ok();
  if (std::exchange(disk_failed_, failed) != failed && options_.disk_changed) {
    options_.disk_changed(failed);
  }
  const bool withdraws =
      failed &&
      (withdrawn_ || (!watchdog_.recovers() && statuses_.peers().healthy_majority(self_.voters())));
  if (std::exchange(withdrawn_, withdraws) == withdraws) return;
  log(LogLevel::kWarning, "cluster", "{}",
      withdraws ? "this node gives up its masters and its part in Raft until its disk works"
                : "this node rejoins the cluster");
}

void ControlPlane::record_peers(bool clustered, bool shares_vote) {
  if (identity_.level == runtime::kBaseLevel) return;
  if (identity_.clustered == clustered && identity_.shares_vote == shares_vote) return;
  identity_.clustered = clustered;
  identity_.shares_vote = shares_vote;
  save_own_later();
}

// CL20. The node's incarnation begins with an entry that follows all earlier commits.
void ControlPlane::guard_elections(std::uint64_t now) {
  if (restoring_up_to_ && life_ != 0) {
    restoring_up_to_.reset();
    disk_calls_.run(
        shard_.env().disk(), raft::kRaftLane, alive_,
        [data_dir = options_.data_dir](auto& disk) { return end_raft_restore(disk, data_dir); },
        [this](const runtime::Status& ended) {
          if (!ended.ok()) return fail(ended);
          log(LogLevel::kInfo, "cluster", "the Raft log is restored");
        });
  }
  const bool suspect = life_began_ms_ == 0 && now < began_ms_ + kSuspectOwnLogMs;
  raft_.set_election_floor(
      restoring_up_to_.value_or(suspect ? statuses_.peers().longest_log() : raft::LogEnd()));
}

// --- events --------------------------------------------------------------------------------------

void ControlPlane::leader_changed(NodeId leader) {
  const std::uint64_t now = self_.now_ms();
  leases_.leader_changed(leader, now);
  changes_.leader_changed();
  if (raft_.leads()) lead_tick(now);
  log(LogLevel::kInfo, "cluster", "{} in term {}",
      leader.value == 0 ? "no cluster leader is known"
                        : "node " + members_.name_of(leader) + " leads",
      raft_.term());
  owner_.leader_changed();
  if (leader.value != 0 && !raft_.leads()) leases_.ask_for_lease(now);
}

void ControlPlane::control_received(NodeId from, NodeLife, ControlKind kind,
                                    std::string_view header,
                                    std::span<const std::uint8_t> body) noexcept {
  if (failed_ || state_ == State::kForming || state_ == State::kClosed) return;
  if (kind == kPeerStatus) return statuses_.received(from, header);
  if (withdrawn_ || state_ == State::kRestoring) return;
  switch (kind) {
    case kRaftMessage:
      if (from == raft_.leader()) leases_.leader_heard();
      return raft_.received(from, header, runtime::as_text(body));
    case kProposal: {
      // If this node is not the leader, the sender submits it again to the next one.
      const auto read = metadata::decode_proposal(header);
      if (!read.ok()) {
        return log(LogLevel::kError, "cluster", "a proposal of {} is refused: it {}",
                   members_.name_of(from), read.status().text());
      }
      // A node that still receives the log would be declared down before it learns that it is up.
      if (read.value().life == 0 && hub_.control().is_transferring(from)) return;
      raft_.propose({std::string(header)}, [](raft::Proposed, raft::Index) {});
      return;
    }
    case kLeaseAnswer:
      if (leases_.lease_answered(from, header)) serve_if_possible();
      return;
    case kOwnAddress:
      return members_.address_received(from, header);
    default:
      return leases_.received(from, kind, header);
  }
}

void ControlPlane::control_connected(NodeId node) noexcept {
  leases_.connected(node);
  statuses_.send_soon();
}

void ControlPlane::control_disconnected(NodeId node, LinkEnd end, std::uint64_t tried_ms,
                                        const Status& why) noexcept {
  if (end == LinkEnd::kForgotten) return own_node_forgotten();
  if (end == LinkEnd::kRejected) succession_.link_rejected();
  if (end == LinkEnd::kDuplicate) return refused_as_duplicate(why.text());
  if (end != LinkEnd::kRefused) return;
  log(LogLevel::kDebug, "cluster", "node {} does not run: {}", members_.name_of(node), why.text());
  leases_.connection_refused(node, tried_ms);
}

// CL24. A process that a majority accepts is the member, whatever a single peer says. The mark
// keeps a service manager from restarting the copy until it finds the member down.
void ControlPlane::refused_as_duplicate(const std::string& reason) {
  if (failed_ || state_ >= State::kLeaving || (holds_lease() && self_.voters().size() > 1)) return;
  disk_calls_.run(
      shard_.env().disk(), raft::kRaftLane, alive_,
      [data_dir = options_.data_dir, reason](runtime::Disk& disk) -> Status {
        RT_TRY(mark_duplicate(disk, data_dir, reason));
        return check_not_duplicate(disk, data_dir);
      },
      [this](const Status& refusal) {
        if (state_ < State::kLeaving) fail({runtime::Code::kInvalid, refusal.text()});
      });
}

void ControlPlane::control_asked(QuestionId id, const LinkIdentity& from,
                                 std::string_view question) noexcept {
  changes_.question_received(id, from, question);
}

void ControlPlane::node_changed(const std::shared_ptr<const NodeRecord>& record) {
  leases_.nodes_changed();
  changes_.node_changed(record->id);
  members_.node_changed(*record);
}

void ControlPlane::node_removed(const NodeRecord& record) {
  leases_.nodes_changed();
  changes_.node_removed(record.id);
  members_.node_removed(record);
}

void ControlPlane::state_restored() {
  const metadata::SavedState saved = owner_.store().save_without_resources();
  for (const NodeId id : saved.forgotten) hub_.control().end_inbound(id);
}

// --- being forgotten -----------------------------------------------------------------------------

void ControlPlane::retire(std::function<void(const Status&)> done) {
  RT_CHECK(options_.retires, "a node that retires begins no life");
  retirement_.emplace(self_);
  // Whoever knows nothing is known by nobody.
  if (!identity_.has_cluster()) return done({});
  start([done = std::move(done)](const Started& started) { done(started.status); },
        [](const Status&) {});
}

// From the log, or from another member. Whoever wished it is content; whoever stops has stopped.
// Another must not go on: nobody counts with it, and its queues are no queues any more.
void ControlPlane::own_node_forgotten() {
  if (state_ == State::kClosed || failed_) return;
  life_ = 0;
  leases_.revoke();
  if (options_.retires) {
    if (started_) std::exchange(started_, nullptr)({{}, false});
    return;
  }
  if (state_ == State::kLeaving) return leave_.finish();
  fail({Code::kInvalid,
        options_.name + " was forgotten by its cluster (forget_cluster_node), or another node " +
            "has taken its place: empty the data directory " + options_.data_dir +
            " but for the file cookie, and start it with --join and a member: it joins as a new "
            "one. Until then, export_messages can read its queues"});
}

// --- between Raft, the links and the metadata ----------------------------------------------------

void ControlPlane::submit(std::string proposal, bool transient) {
  if (failed_ || withdrawn_ || state_ < State::kComing) return;
  if (raft_.leads()) {
    raft_.propose(
        {std::move(proposal)}, [](raft::Proposed, raft::Index) {}, transient);
  } else if (raft_.leader().value != 0) {
    hub_.control().send(raft_.leader(), kProposal, proposal);
  }
}

// --- ending --------------------------------------------------------------------------------------

void ControlPlane::leave(std::function<void()> done) {
  if (failed_ || withdrawn_ || state_ != State::kServing) return done();
  state_ = State::kLeaving;
  leave_.start(std::move(done));
}

void ControlPlane::close(std::function<void()> done) {
  const bool last = state_ == State::kLeaving && identity_.clustered && !failed_ &&
                    self_.voters() == std::vector{identity_.node};
  state_ = State::kClosed;
  timer_->stop();
  formation_.reset();
  raft_.close([this, last, done = std::move(done)] {
    disk_calls_.when_none([this, done] { watchdog_.close(done); });
    disk_calls_.run(
        shard_.env().disk(), raft::kRaftLane, alive_,
        [last, data_dir = options_.data_dir](runtime::Disk& disk) {
          return last ? back_up_raft(disk, data_dir) : Status();
        },
        [](const Status& copied) {
          if (copied.ok()) return;
          log(LogLevel::kWarning, "cluster", "the Raft log has no backup file: {}", copied.text());
        });
  });
}

}  // namespace ringtail::cluster
