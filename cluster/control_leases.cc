// Leases, rounds, verdicts, and how far everybody is (liveness.h), as messages between control
// shards.
#include <algorithm>
#include <cmath>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/control_kinds.h"
#include "cluster/control_plane.h"
#include "cluster/raft_files.h"

namespace ringtail::cluster {

using metadata::CommandResult;
using metadata::NodeDown;
using metadata::NodeRecord;
using metadata::Outcome;
using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;

namespace {

// So long after its start a node suspects that its log may be stale.
constexpr std::uint64_t kSuspectOwnLogMs = 5000;
constexpr std::uint64_t kUpgradeReminderMs = 3'600'000;

template <typename Message>
bool parse(std::string_view bytes, Message& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

void log_clock_offset(const std::string& peer, std::int64_t offset_ms) {
  const double seconds = std::abs(static_cast<double>(offset_ms)) / 1000;
  if (seconds * 1000 < ClockSkew::kWarningMs) {
    return log(LogLevel::kInfo, "cluster", "the clock of {} agrees with this node's again", peer);
  }
  log(LogLevel::kWarning, "cluster",
      "clock skew: the clock of {} is {:.1f} s {} this node's; synchronise the clocks", peer,
      seconds, offset_ms > 0 ? "ahead of" : "behind");
}

}  // namespace

void ControlPlane::tick() {
  if (failed_) return;
  const std::uint64_t now = now_ms();
  statuses_.expire(now);
  clock_skew_.expire(now);
  if (state_ == State::kRestoring) return restore_step();
  watch_disk();
  if (failed_) return;
  tell_status(now);
  if (withdrawn_ && state_ != State::kLeaving) return look_whether_cut_off(now);
  guard_elections(now);
  if (state_ == State::kServing && identity_.level < runtime::kSupportedLevel &&
      now >= next_reminder_ms_) {
    next_reminder_ms_ = now + kUpgradeReminderMs;
    log(LogLevel::kWarning, "cluster",
        "{}: when all nodes are upgraded, run 'ringtailctl enable_feature_flag all'",
        identity_.level < runtime::kDiskFaultLevel ? "recovery from disk faults is off"
                                                   : "some feature flags are disabled");
  }
  keep_links_to_servers();
  look_who_is_reached(now);
  owner_.prepare_snapshot();
  if (state_ == State::kComing || state_ == State::kServing) tell_own_address();
  if (raft_.leads()) {
    lead_tick(now);
  } else if (now >= next_heartbeat_ms_) {
    ask_for_lease(now);
  }
  look_whether_cut_off(now);
  serve_if_possible();
  if (state_ == State::kServing) announce_zone();
  tell_what_is_awaited(now);
  look_for_members(now);
  succession_.tick(now, state_ == State::kComing && raft_.leader().value == 0);
  leave_step();
  retire_step();
}

void ControlPlane::leader_changed(NodeId leader) {
  const std::uint64_t now = now_ms();
  (void)led_before_ms();  // as it is now, before anything of this leader is heard
  if (raft_.leads()) {
    watch_.begin(identity_.node, std::exchange(former_leader_, identity_.node), owner_.index(),
                 now);
    told_everywhere_ = 0;
    declaring_.clear();
    // Servers without a node may be joining: the leader before knew.
    joining_.clear();
    joining_until_.clear();
    watch_voters();
    watch_.applied(identity_.node, life_, applied_here_);
    lead_tick(now);
  } else {
    if (leader.value != 0) former_leader_ = leader;
    watch_.end();
    for (const auto& [node, question] : join_questions_) {
      hub_.control().answer(question, {});
    }
    join_questions_.clear();
  }
  log(LogLevel::kInfo, "cluster", "{} in term {}",
      leader.value == 0 ? "no cluster leader is known" : "node " + name_of(leader) + " leads",
      raft_.term());
  owner_.leader_changed();
  if (leader.value != 0 && !raft_.leads()) ask_for_lease(now);
}

void ControlPlane::watch_voters() { watch_.set_voters(voters()); }

std::vector<NodeId> ControlPlane::voters() const {
  std::vector<NodeId> ids;
  for (const raft::Server& server : raft_.members()) {
    if (server.role == raft::Role::kVoter) ids.push_back(server.id);
  }
  return ids;
}

// --- disks ---------------------------------------------------------------------------------------

// CL19. The others see a silent node, and do what they do for any other.
void ControlPlane::watch_disk() {
  const bool has_peers = !linked_.empty();
  const bool settled =
      life_ != 0 && !changing_members_ && raft_.commit_index() == raft_.log_end().index;
  if (settled && !disk_failed_) record_peers(has_peers, voters() != std::vector{identity_.node});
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
      failed && (withdrawn_ || (!watchdog_.recovers() && statuses_.healthy_majority(voters())));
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

void ControlPlane::tell_status(std::uint64_t now) {
  const bool responds = watchdog_.responds();
  if (std::exchange(told_responds_, responds) == responds && now < next_status_ms_) return;
  next_status_ms_ = now + PeerStatuses::kIntervalMs;
  wire::PeerStatus status;
  status.set_address(to_text(own_member()));
  status.set_disk_responds(responds);
  status.set_wall_ms(shard_.env().clock().wall_ms());
  if (options_.clock_skew_measured) options_.clock_skew_measured(clock_skew_.largest_ms());
  if (!restoring_up_to_) {
    status.set_term(raft_.term());
    status.set_last_term(raft_.log_end().term);
    status.set_last_index(raft_.log_end().index);
    status.set_leads(raft_.leads());
    for (const NodeId voter : voters()) status.add_voters(voter.value);
  }
  const std::string text = status.SerializeAsString();
  for (const NodeId node : linked_) hub_.control().send(node, kPeerStatus, text);
}

void ControlPlane::status_came(NodeId from, std::string_view header) {
  wire::PeerStatus said;
  if (!parse(header, said)) return;
  PeerStatus status{
      said.disk_responds(), said.term(), {said.last_term(), said.last_index()}, said.leads()};
  for (const std::uint32_t voter : said.voters()) status.voters.push_back(NodeId{voter});
  statuses_.heard(from, std::move(status), now_ms());
  if (said.wall_ms() != 0) {
    const auto offset =
        clock_skew_.heard(from, said.wall_ms(), shard_.env().clock().wall_ms(), now_ms());
    if (offset) log_clock_offset(name_of(from), *offset);
  }
  // A log that is lost or stale does not say where the others are.
  if (state_ > State::kComing || linked_.contains(from)) return;
  const auto member = parse_member(said.address());
  if (member && member->node == from) keep_links({*member});
}

// CL20. Its life begins by an entry behind all that was committed before.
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
      restoring_up_to_.value_or(suspect ? statuses_.longest_log() : raft::LogEnd()));
}

// --- the leader ----------------------------------------------------------------------------------

void ControlPlane::lead_tick(std::uint64_t now) {
  watch_voters();
  if (now >= next_heartbeat_ms_) {
    next_heartbeat_ms_ = now + options_.times.heartbeat_ms;
    wire::Round round;
    round.set_term(raft_.term());
    round.set_round(watch_.begin_round(now));
    const std::string text = round.SerializeAsString();
    watch_.round_acknowledged(identity_.node, round.round(), led_before_ms());
    led_ms_ = now;
    for (const raft::Server& server : raft_.members()) {
      if (server.role != raft::Role::kVoter || server.id == identity_.node) continue;
      hub_.control().send(server.id, kRound, text);
    }
  }
  if (life_ != 0) {
    const LeaderWatch::Grant own = watch_.heard(identity_.node, life_, applied_here_, now);
    if (own.granted) lease_->granted(now, own.round_age_ms, options_.times);
  }
  declare_down(now);
  tell_applied_everywhere();
  change_members();
}

void ControlPlane::declare_down(std::uint64_t now) {
  for (const LeaderWatch::Verdict& verdict : watch_.dead(now)) {
    auto& declared = declaring_[verdict.node];
    if (declared == verdict.life) continue;
    declared = verdict.life;
    log(LogLevel::kWarning, "cluster", "declaring node {} down (incarnation {}): {}",
        name_of(verdict.node), verdict.life,
        verdict.gone ? "its process has ended" : "it has missed its heartbeats");
    owner_.propose(NodeDown{verdict.node, verdict.life, false, raft_.term()},
                   [this, node = verdict.node](const CommandResult& result) {
                     if (result.outcome == Outcome::kUnavailable) declaring_.erase(node);
                   });
  }
}

void ControlPlane::tell_applied_everywhere() {
  const std::uint64_t index = watch_.applied_everywhere(now_ms());
  if (index <= told_everywhere_) return;
  told_everywhere_ = index;
  wire::AppliedEverywhere message;
  message.set_index(index);
  const std::string text = message.SerializeAsString();
  owner_.store().for_each_node([&](const std::shared_ptr<const NodeRecord>& node) {
    if (!node->up || node->id == identity_.node) return;
    hub_.control().send(node->id, kAppliedEverywhere, text);
  });
  owner_.applied_everywhere(index);
}

void ControlPlane::heartbeat_came(NodeId from, std::string_view header) {
  wire::Heartbeat heartbeat;
  if (!parse(header, heartbeat) || !raft_.leads()) return;
  const LeaderWatch::Grant grant =
      watch_.heard(from, heartbeat.life(), heartbeat.applied(), now_ms());
  wire::LeaseAnswer answer;
  answer.set_life(heartbeat.life());
  answer.set_asked_ms(heartbeat.asked_ms());
  answer.set_granted(grant.granted);
  answer.set_round_age_ms(grant.round_age_ms);
  answer.set_applied_everywhere(told_everywhere_);
  hub_.control().send(from, kLeaseAnswer, answer.SerializeAsString());
  tell_applied_everywhere();
}

void ControlPlane::round_acknowledged(NodeId from, std::string_view header) {
  wire::Round round;
  if (!parse(header, round) || !raft_.leads() || round.term() != raft_.term()) return;
  const std::uint64_t now = now_ms();
  watch_.round_acknowledged(from, round.round(), now - std::min(now, round.former_age_ms()));
}

void ControlPlane::applied_came(NodeId from, std::string_view header) {
  wire::Applied applied;
  if (!parse(header, applied) || !raft_.leads()) return;
  watch_.applied(from, applied.life(), applied.index());
  tell_applied_everywhere();
}

// --- everybody -----------------------------------------------------------------------------------

void ControlPlane::ask_for_lease(std::uint64_t now) {
  next_heartbeat_ms_ = now + options_.times.heartbeat_ms;
  if (life_ == 0 || raft_.leader().value == 0 || withdrawn_) return;
  wire::Heartbeat heartbeat;
  heartbeat.set_life(life_);
  heartbeat.set_asked_ms(now);
  heartbeat.set_applied(applied_here_);
  hub_.control().send(raft_.leader(), kHeartbeat, heartbeat.SerializeAsString());
}

// What only a majority can settle waits; whoever depends on it is to hear that it does.
void ControlPlane::look_whether_cut_off(std::uint64_t now) {
  if (state_ != State::kServing) return;
  const bool holds = holds_lease();
  if (holds || leaseless_since_ms_ == 0) leaseless_since_ms_ = holds ? 0 : now;
  const bool for_long = !holds && now >= leaseless_since_ms_ + kCutOffMs;
  const bool cut_off = cut_off_ ? !holds : for_long;
  if (cut_off == cut_off_) return;
  cut_off_ = cut_off;
  log(LogLevel::kWarning, "cluster", "{}",
      cut_off ? "the lease of this node has ended: no majority of the cluster is reached"
              : "this node holds a lease again");
  if (options_.cut_off) options_.cut_off(cut_off);
}

void ControlPlane::lease_answered(NodeId from, std::string_view header) {
  wire::LeaseAnswer answer;
  if (!parse(header, answer) || from != raft_.leader() || answer.life() != life_) return;
  if (answer.granted() && life_ != 0) {
    lease_->granted(answer.asked_ms(), answer.round_age_ms(), options_.times);
  } else {
    next_heartbeat_ms_ = 0;  // a new leader grants none before a majority has answered it
  }
  owner_.applied_everywhere(answer.applied_everywhere());
  serve_if_possible();
}

void ControlPlane::round_came(NodeId from, std::string_view header) {
  wire::Round round;
  if (!parse(header, round) || round.term() != raft_.term()) return;
  const std::uint64_t now = now_ms();
  round.set_former_age_ms(now - led_before_ms());
  led_ms_ = now;
  hub_.control().send(from, kRoundAcknowledged, round.SerializeAsString());
}

// When this node has last heard of a leader of another term. A process knows nothing of the one
// before it, which ended before it began.
std::uint64_t ControlPlane::led_before_ms() {
  if (raft_.term() != led_term_) {
    led_term_ = raft_.term();
    led_before_ms_ = led_ms_;
  }
  return led_before_ms_;
}

void ControlPlane::applied_everywhere_came(std::string_view header) {
  wire::AppliedEverywhere message;
  if (parse(header, message)) owner_.applied_everywhere(message.index());
}

void ControlPlane::applied_here(std::uint64_t index) {
  applied_here_ = index;
  if (raft_.leads()) {
    watch_.applied(identity_.node, life_, index);
    return tell_applied_everywhere();
  }
  if (life_ == 0 || raft_.leader().value == 0) return;
  wire::Applied applied;
  applied.set_life(life_);
  applied.set_index(index);
  hub_.control().send(raft_.leader(), kAppliedHere, applied.SerializeAsString());
}

}  // namespace ringtail::cluster
