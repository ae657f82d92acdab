#include "cluster/control/member_changes.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/formation.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;
using runtime::Result;
using runtime::Status;

namespace {

// A server that was added and has not begun an incarnation is removed this long after the last
// transfer of the log to it.
constexpr std::uint64_t kJoinTimeoutMs = 60'000;
constexpr std::uint64_t kChangeAgainMs = 500;
// A forgotten node stays a server for this long, so that the log can tell it of its removal.
constexpr std::uint64_t kForgottenHeartbeats = 4;

std::string encoded(const wire::Answer& answer) { return answer.SerializeAsString(); }

wire::Member member_of(const MemberAddress& member) {
  wire::Member out;
  out.set_node(member.node.value);
  out.set_address(to_text(member));
  return out;
}

// Adds the address of every server, if this node knows it.
template <typename AddressOf>
void put_members(wire::Answer& answer, const raft::Configuration& servers,
                 const AddressOf& address_of) {
  for (const raft::Server& server : servers) {
    if (const auto address = address_of(server.id)) *answer.add_members() = member_of(*address);
  }
}

}  // namespace

MemberChanges::MemberChanges(const LocalNode& self, const MemberLinks& links,
                             const Succession& succession, ClearSharedVote clear_shared_vote)
    : self_(self),
      links_(links),
      succession_(succession),
      clear_shared_vote_(std::move(clear_shared_vote)) {}

void MemberChanges::leader_changed() {
  if (self_.raft.leads()) {
    // change_members() finds the joining nodes again among Raft's servers.
    joining_.clear();
    joining_until_.clear();
    return;
  }
  for (const auto& [node, question] : join_questions_) {
    self_.bus().answer(question, {});
  }
  join_questions_.clear();
}

void MemberChanges::node_removed(NodeId node) {
  const std::uint64_t now = self_.now_ms();
  joining_until_[node] = now;  // its server must not pass for a joining node
  std::erase_if(removal_delayed_until_, [now](const auto& entry) { return entry.second <= now; });
  removal_delayed_until_[node] = now + kForgottenHeartbeats * self_.options.times.heartbeat_ms;
}

// --- joining -------------------------------------------------------------------------------------

void MemberChanges::question_received(QuestionId id, const LinkIdentity& from,
                                      std::string_view text) {
  wire::Question question;
  wire::Answer answer;
  if (!question.ParseFromArray(text.data(), static_cast<int>(text.size()))) {
    answer.set_verdict(wire::Answer::REFUSED);
    answer.set_reason("the request is from an incompatible version");
  } else if (!question.has_join() && !question.has_would_join()) {
    answer.set_verdict(wire::Answer::KNOWN);
    put_members(answer, self_.raft.members(),
                [this](NodeId node) { return links_.server_address(node); });
    succession_.describe(answer);
    answer.mutable_state()->set_asker_forgotten(self_.store().is_forgotten(from.node));
  } else if (question.supported_level() < self_.identity.level) {
    answer.set_verdict(wire::Answer::REFUSED);
    answer.set_reason("the cluster has enabled feature level " +
                      std::to_string(self_.identity.level) + ", and this node supports " +
                      std::to_string(question.supported_level()) + ": upgrade it first");
  } else if (self_.phase == ControlPhase::kForming || self_.failed || self_.withdrawn ||
             self_.raft.leader().value == 0) {
    answer.set_verdict(wire::Answer::LATER);
  } else if (!self_.raft.leads()) {
    const auto leader = links_.server_address(self_.raft.leader());
    answer.set_verdict(leader ? wire::Answer::ELSEWHERE : wire::Answer::LATER);
    if (leader) *answer.mutable_leader() = member_of(*leader);
  } else if (const auto who = parse_member(
                 (question.has_join() ? question.join() : question.would_join()).address());
             who && who->node == from.node && who->name == from.name) {
    answer = objection(*who, question.witness());
    if (answer.verdict() == wire::Answer::KNOWN) {
      return question.has_join() ? join_asked(id, *who) : check_address(id, *who);
    }
  } else {
    answer.set_verdict(wire::Answer::REFUSED);
    answer.set_reason("the request does not identify its node");
  }
  self_.bus().answer(id, encoded(answer));
}

std::string MemberChanges::refusal_reason(const MemberAddress& who, bool witness) const {
  const metadata::Store& store = self_.store();
  if (store.is_forgotten(who.node)) {
    return "the cluster has forgotten the number " + std::to_string(who.node.value) +
           " of this node: start it with an empty data directory";
  }
  const auto same_number = store.node(who.node);
  if (same_number != nullptr && same_number->name != who.name) {
    return "its number " + std::to_string(who.node.value) + " is that of " + same_number->name +
           ": start it with an empty data directory";
  }
  if (!witness) return {};
  if (self_.identity.level < runtime::kRelocationLevel) return kWitnessNeedsFlag;
  const auto same_name = store.node_named(who.name);
  if (same_name != nullptr && !same_name->witness) {
    return who.name + " is a data node there, and a witness cannot take over its queues: run " +
           "forget_cluster_node first, or give the witness another name";
  }
  return {};
}

wire::Answer MemberChanges::objection(const MemberAddress& who, bool witness) const {
  wire::Answer answer;
  answer.set_reason(refusal_reason(who, witness));
  if (!answer.reason().empty()) {
    answer.set_verdict(wire::Answer::REFUSED);
    return answer;
  }
  // The node may have lost its disk, and its previous identity may not be declared down yet.
  const auto same_name = self_.store().node_named(who.name);
  if (same_name != nullptr && same_name->id != who.node && same_name->up) {
    answer.set_verdict(wire::Answer::LATER);
    answer.set_reason("a node named " + who.name + " is up");
  }
  return answer;
}

// A node that asks whether it could join is already listening, so the leader calls it back.
void MemberChanges::check_address(QuestionId id, const MemberAddress& who) {
  self_.bus().ask(
      who.where, wire::Question().SerializeAsString(), kAskBackTimeoutMs,
      [this, id, who](const Result<ControlAnswer>& found) {
        wire::Answer answer;
        if (!found.ok() || found.value().from.node != who.node) {
          answer.set_verdict(wire::Answer::REFUSED);
          answer.set_reason(
              self_.options.name + " does not reach this node (--node-name, --bind): " +
              (found.ok() ? to_text(who.where) + " is another one" : found.status().text()));
        }
        self_.bus().answer(id, encoded(answer));
      });
}

void MemberChanges::join_asked(QuestionId id, const MemberAddress& who) {
  const raft::Configuration servers = self_.raft.members();
  const bool there =
      std::any_of(servers.begin(), servers.end(), [&who](const raft::Server& server) {
        return server.id == who.node && server.role != raft::Role::kSpare;
      });
  joining_until_[who.node] = self_.now_ms() + kJoinTimeoutMs;
  if (self_.store().node(who.node) == nullptr) joining_[who.node] = to_text(who);
  if (there) return answer_joined(id);
  log(LogLevel::kInfo, "cluster", "node {} ({}) wants to join", who.name, to_text(who.where));
  join_questions_.emplace(who.node, id);
  change_members();
}

void MemberChanges::answer_joined(QuestionId id) {
  wire::Answer answer;
  answer.set_verdict(wire::Answer::JOINED);
  answer.set_admits_witness(self_.identity.level >= runtime::kRelocationLevel);
  put_members(answer, self_.raft.members(),
              [this](NodeId node) { return links_.server_address(node); });
  self_.bus().answer(id, encoded(answer));
}

// --- votes ---------------------------------------------------------------------------------------

void MemberChanges::change_members() {
  const std::uint64_t now = self_.now_ms();
  if (changing_members_ || !self_.raft.leads() || now < next_change_ms_) return;
  for (const raft::Server& server : self_.raft.members()) {
    // A server that the metadata neither knows nor has forgotten is joining, until its time is up.
    const metadata::Store& store = self_.store();
    if (store.node(server.id) != nullptr || store.is_forgotten(server.id)) continue;
    if (self_.bus().is_transferring(server.id)) joining_until_.erase(server.id);
    const auto until = joining_until_.emplace(server.id, now + kJoinTimeoutMs).first->second;
    if (now < until) {
      joining_.emplace(server.id, server.address);
    } else {
      joining_.erase(server.id);
    }
  }
  std::set<NodeId> unreachable;
  for (const raft::Server& server : self_.raft.members()) {
    if (!self_.bus().is_connected(server.id)) unreachable.insert(server.id);
  }
  auto change = next_change(self_.raft.members(), self_.store(), self_.id(), joining_, unreachable);
  if (!change) return;
  if (change->kind == MemberChange::Kind::kRemove) {
    // A removed server receives no more entries, and may be waiting for the one that forgets it.
    const auto delayed = removal_delayed_until_.find(change->node);
    if (delayed != removal_delayed_until_.end() && now < delayed->second) {
      // Its vote goes at once: a dead voter would make the loss of one more node fatal.
      const std::vector<NodeId> all = self_.voters();
      if (std::find(all.begin(), all.end(), change->node) == all.end()) return;
      change = {MemberChange::Kind::kAssign, change->node, {}, raft::Role::kStandby};
    }
  }
  changing_members_ = true;
  // The identity must be saved before the log makes this node the only voter.
  const std::vector<NodeId> voting = self_.voters();
  if (voting.size() == 2 && std::count(voting.begin(), voting.end(), change->node) == 1 &&
      self_.identity.shares_vote) {
    return clear_shared_vote_([this] {
      changing_members_ = false;
      change_members();
    });
  }
  const auto done = [this, change = *change](const Status& status) {
    member_changed(change, status);
  };
  if (change->kind == MemberChange::Kind::kRemove)
    return self_.raft.remove_server(change->node, done);
  std::string address = change->address;
  for (const raft::Server& server : self_.raft.members()) {
    if (server.id == change->node) address = server.address;
  }
  const raft::Role role =
      change->kind == MemberChange::Kind::kAdd ? raft::Role::kStandby : change->role;
  self_.raft.set_server({change->node, address, role}, done);
}

void MemberChanges::member_changed(const MemberChange& change, const Status& status) {
  changing_members_ = false;
  if (!status.ok()) {
    log(LogLevel::kWarning, "cluster", "node {} cannot be given its role in the cluster: {}",
        links_.name_of(change.node), status.text());
    next_change_ms_ = self_.now_ms() + kChangeAgainMs;
    return;
  }
  const auto [first, last] = join_questions_.equal_range(change.node);
  std::vector<QuestionId> answered;
  for (auto at = first; at != last; ++at) answered.push_back(at->second);
  join_questions_.erase(first, last);
  for (const QuestionId id : answered) answer_joined(id);
}

}  // namespace ringtail::cluster
