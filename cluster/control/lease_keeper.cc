#include "cluster/control/lease_keeper.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/control_kinds.h"

namespace ringtail::cluster {

using metadata::CommandResult;
using metadata::NodeDown;
using metadata::NodeRecord;
using metadata::Outcome;
using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;

namespace {

// A node without a lease for this long is cut off. The delay covers a short stall of the machine,
// and the election that replaces a silent leader.
constexpr std::uint64_t kCutOffMs = 2000;

template <typename Message>
bool parse_header(std::string_view bytes, Message& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace

LeaseKeeper::LeaseKeeper(const LocalNode& self, const MemberLinks& links)
    : self_(self),
      links_(links),
      lease_(self.options.lease != nullptr ? self.options.lease : &own_lease_),
      led_ms_(self.now_ms()),
      led_before_ms_(led_ms_),
      watch_(self.options.times) {}

void LeaseKeeper::received(NodeId from, ControlKind kind, std::string_view header) {
  switch (kind) {
    case kHeartbeat:
      return heartbeat_received(from, header);
    case kRound:
      return round_received(from, header);
    case kRoundAcknowledged:
      return round_acknowledged(from, header);
    case kAppliedHere:
      return applied_received(from, header);
    case kAppliedEverywhere:
      return applied_everywhere_received(header);
    default:
      return;  // a message of a later version
  }
}

void LeaseKeeper::leader_changed(NodeId leader, std::uint64_t now) {
  (void)led_before_ms();  // records the time before the new leader is heard
  if (self_.raft.leads()) {
    watch_.begin(self_.id(), std::exchange(former_leader_, self_.id()), self_.owner.index(), now);
    announced_index_ = 0;
    declaring_.clear();
    watch_.set_voters(self_.voters());
    watch_.applied(self_.id(), self_.life, applied_here_);
  } else {
    if (leader.value != 0) former_leader_ = leader;
    watch_.end();
  }
}

void LeaseKeeper::nodes_changed() {
  std::map<NodeId, metadata::Life> up;
  self_.store().for_each_node([&up](const auto& node) {
    if (node->up) up.emplace(node->id, node->life);
  });
  watch_.set_nodes(up, self_.now_ms());
}

void LeaseKeeper::connection_refused(NodeId node, std::uint64_t tried_ms) {
  watch_.set_refused(node, tried_ms);
  if (self_.phase < ControlPhase::kComing || self_.phase == ControlPhase::kClosed || self_.failed ||
      self_.withdrawn) {
    return;
  }
  if (self_.raft.leads()) {
    declare_down(self_.now_ms());
    announce_applied();
  } else if (node == self_.raft.leader()) {
    self_.raft.leader_seen_dead(node);
  }
}

// --- the leader ----------------------------------------------------------------------------------

void LeaseKeeper::lead_tick(std::uint64_t now) {
  watch_.set_voters(self_.voters());
  if (now >= next_heartbeat_ms_) {
    next_heartbeat_ms_ = now + self_.options.times.heartbeat_ms;
    wire::Round round;
    round.set_term(self_.raft.term());
    round.set_round(watch_.begin_round(now));
    const std::string text = round.SerializeAsString();
    watch_.round_acknowledged(self_.id(), round.round(), led_before_ms());
    led_ms_ = now;
    for (const raft::Server& server : self_.raft.members()) {
      if (server.role != raft::Role::kVoter || server.id == self_.id()) continue;
      self_.bus().send(server.id, kRound, text);
    }
  }
  if (self_.life != 0) {
    const LeaderWatch::Grant own = watch_.heard(self_.id(), self_.life, applied_here_, now);
    if (own.granted) lease_->granted(now, own.round_age_ms, self_.options.times);
  }
  declare_down(now);
  announce_applied();
}

void LeaseKeeper::declare_down(std::uint64_t now) {
  for (const LeaderWatch::Verdict& verdict : watch_.dead(now)) {
    auto& declared = declaring_[verdict.node];
    if (declared == verdict.life) continue;
    declared = verdict.life;
    log(LogLevel::kWarning, "cluster", "declaring node {} down (incarnation {}): {}",
        links_.name_of(verdict.node), verdict.life,
        verdict.gone ? "its process has ended" : "it has missed its heartbeats");
    self_.owner.propose(NodeDown{verdict.node, verdict.life, false, self_.raft.term()},
                        [this, node = verdict.node](const CommandResult& result) {
                          if (result.outcome == Outcome::kUnavailable) declaring_.erase(node);
                        });
  }
}

void LeaseKeeper::announce_applied() {
  const std::uint64_t index = watch_.applied_everywhere(self_.now_ms());
  if (index <= announced_index_) return;
  announced_index_ = index;
  wire::AppliedEverywhere message;
  message.set_index(index);
  const std::string text = message.SerializeAsString();
  self_.store().for_each_node([&](const std::shared_ptr<const NodeRecord>& node) {
    if (!node->up || node->id == self_.id()) return;
    self_.bus().send(node->id, kAppliedEverywhere, text);
  });
  self_.owner.applied_everywhere(index);
}

void LeaseKeeper::heartbeat_received(NodeId from, std::string_view header) {
  wire::Heartbeat heartbeat;
  if (!parse_header(header, heartbeat) || !self_.raft.leads()) return;
  const LeaderWatch::Grant grant =
      watch_.heard(from, heartbeat.life(), heartbeat.applied(), self_.now_ms());
  wire::LeaseAnswer answer;
  answer.set_life(heartbeat.life());
  answer.set_asked_ms(heartbeat.asked_ms());
  answer.set_granted(grant.granted);
  answer.set_round_age_ms(grant.round_age_ms);
  answer.set_applied_everywhere(announced_index_);
  self_.bus().send(from, kLeaseAnswer, answer.SerializeAsString());
  announce_applied();
}

void LeaseKeeper::round_acknowledged(NodeId from, std::string_view header) {
  wire::Round round;
  if (!parse_header(header, round) || !self_.raft.leads() || round.term() != self_.raft.term())
    return;
  const std::uint64_t now = self_.now_ms();
  watch_.round_acknowledged(from, round.round(), now - std::min(now, round.former_age_ms()));
}

void LeaseKeeper::applied_received(NodeId from, std::string_view header) {
  wire::Applied applied;
  if (!parse_header(header, applied) || !self_.raft.leads()) return;
  watch_.applied(from, applied.life(), applied.index());
  announce_applied();
}

// --- every node ----------------------------------------------------------------------------------

void LeaseKeeper::follow_tick(std::uint64_t now) {
  if (now >= next_heartbeat_ms_) ask_for_lease(now);
}

void LeaseKeeper::ask_for_lease(std::uint64_t now) {
  next_heartbeat_ms_ = now + self_.options.times.heartbeat_ms;
  if (self_.life == 0 || self_.raft.leader().value == 0 || self_.withdrawn) return;
  wire::Heartbeat heartbeat;
  heartbeat.set_life(self_.life);
  heartbeat.set_asked_ms(now);
  heartbeat.set_applied(applied_here_);
  self_.bus().send(self_.raft.leader(), kHeartbeat, heartbeat.SerializeAsString());
}

// The data shards are told, so that clients do not wait for a majority that is unreachable.
void LeaseKeeper::check_cut_off(std::uint64_t now) {
  if (self_.phase != ControlPhase::kServing) return;
  const bool holds = holds_lease();
  if (holds || leaseless_since_ms_ == 0) leaseless_since_ms_ = holds ? 0 : now;
  const bool for_long = !holds && now >= leaseless_since_ms_ + kCutOffMs;
  const bool cut_off = cut_off_ ? !holds : for_long;
  if (cut_off == cut_off_) return;
  cut_off_ = cut_off;
  log(LogLevel::kWarning, "cluster", "{}",
      cut_off ? "the lease of this node has ended: no majority of the cluster is reached"
              : "this node holds a lease again");
  if (self_.options.cut_off) self_.options.cut_off(cut_off);
}

bool LeaseKeeper::lease_answered(NodeId from, std::string_view header) {
  wire::LeaseAnswer answer;
  if (!parse_header(header, answer) || from != self_.raft.leader() || answer.life() != self_.life)
    return false;
  if (answer.granted() && self_.life != 0) {
    lease_->granted(answer.asked_ms(), answer.round_age_ms(), self_.options.times);
  } else {
    next_heartbeat_ms_ = 0;  // a new leader grants none before a majority has answered it
  }
  self_.owner.applied_everywhere(answer.applied_everywhere());
  return true;
}

void LeaseKeeper::round_received(NodeId from, std::string_view header) {
  wire::Round round;
  if (!parse_header(header, round) || round.term() != self_.raft.term()) return;
  const std::uint64_t now = self_.now_ms();
  round.set_former_age_ms(now - led_before_ms());
  led_ms_ = now;
  self_.bus().send(from, kRoundAcknowledged, round.SerializeAsString());
}

// When this node last heard from the leader of an earlier term. The start of the process is an
// upper bound for what the previous process heard.
std::uint64_t LeaseKeeper::led_before_ms() {
  if (self_.raft.term() != led_term_) {
    led_term_ = self_.raft.term();
    led_before_ms_ = led_ms_;
  }
  return led_before_ms_;
}

void LeaseKeeper::applied_everywhere_received(std::string_view header) {
  wire::AppliedEverywhere message;
  if (parse_header(header, message)) self_.owner.applied_everywhere(message.index());
}

void LeaseKeeper::applied_here(std::uint64_t index) {
  applied_here_ = index;
  if (self_.raft.leads()) {
    watch_.applied(self_.id(), self_.life, index);
    return announce_applied();
  }
  if (self_.life == 0 || self_.raft.leader().value == 0) return;
  wire::Applied applied;
  applied.set_life(self_.life);
  applied.set_index(index);
  self_.bus().send(self_.raft.leader(), kAppliedHere, applied.SerializeAsString());
}

}  // namespace ringtail::cluster
