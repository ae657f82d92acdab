// The other nodes: links to them, nodes that want to join, and who has a vote (membership.h).
#include <algorithm>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/control_kinds.h"
#include "cluster/control_plane.h"
#include "cluster/data_directory.h"
#include "cluster/link/link_limits.h"
#include "cluster/metadata/commands_codec.h"

namespace ringtail::cluster {

using metadata::NodeRecord;
using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;
using runtime::Result;
using runtime::Status;

namespace {

// A server that was added and has not begun a life is removed this long after the last transfer
// of the log to it.
constexpr std::uint64_t kJoinTimeoutMs = 60'000;
constexpr std::uint64_t kChangeAgainMs = 500;
// For so long a node that was forgotten stays a server: Raft tells it what is agreed on with each.
constexpr std::uint64_t kForgottenHeartbeats = 4;

std::string encoded(const wire::Answer& answer) { return answer.SerializeAsString(); }

wire::Member member_of(const MemberAddress& member) {
  wire::Member out;
  out.set_node(member.node.value);
  out.set_address(to_text(member));
  return out;
}

// Where all servers are, as far as this node knows.
template <typename AddressOf>
void put_members(wire::Answer& answer, const raft::Configuration& servers,
                 const AddressOf& address_of) {
  for (const raft::Server& server : servers) {
    if (const auto address = address_of(server.id)) *answer.add_members() = member_of(*address);
  }
}

}  // namespace

// --- messages ------------------------------------------------------------------------------------

void ControlPlane::control_received(NodeId from, NodeLife, ControlKind kind,
                                    std::string_view header,
                                    std::span<const std::uint8_t> body) noexcept {
  if (failed_ || state_ == State::kForming || state_ == State::kClosed) return;
  if (kind == kPeerStatus) return status_came(from, header);
  if (withdrawn_ || state_ == State::kRestoring) return;
  switch (kind) {
    case kRaftMessage:
      if (from == raft_.leader()) led_ms_ = now_ms();
      return raft_.received(from, header, runtime::as_text(body));
    case kProposal: {
      // If this node is not the leader, the sender submits it again to the next one.
      const auto read = metadata::decode_proposal(header);
      if (!read.ok()) {
        return log(LogLevel::kError, "cluster", "a proposal of {} is refused: it {}", name_of(from),
                   read.status().text());
      }
      // A node that still receives the log would be declared down before it learns that it is up.
      if (read.value().life == 0 && hub_.control().is_transferring(from)) return;
      raft_.propose({std::string(header)}, [](raft::Proposed, raft::Index) {});
      return;
    }
    case kHeartbeat:
      return heartbeat_came(from, header);
    case kLeaseAnswer:
      return lease_answered(from, header);
    case kRound:
      return round_came(from, header);
    case kRoundAcknowledged:
      return round_acknowledged(from, header);
    case kAppliedHere:
      return applied_came(from, header);
    case kAppliedEverywhere:
      return applied_everywhere_came(header);
    case kOwnAddress:
      return address_came(from, header);
    default:
      return;  // of a later version
  }
}

void ControlPlane::control_connected(NodeId node) noexcept {
  watch_.set_reached(node);
  next_status_ms_ = 0;
}

void ControlPlane::control_disconnected(NodeId node, LinkEnd end, std::uint64_t tried_ms,
                                        const Status& why) noexcept {
  if (end == LinkEnd::kForgotten) return own_node_forgotten();
  if (end == LinkEnd::kRejected) succession_.link_rejected();
  if (end == LinkEnd::kDuplicate) return refused_as_duplicate(why.text());
  if (end != LinkEnd::kRefused) return;
  log(LogLevel::kDebug, "cluster", "node {} does not run: {}", name_of(node), why.text());
  watch_.set_refused(node, tried_ms);
  if (state_ < State::kComing || state_ == State::kClosed || failed_ || withdrawn_) return;
  if (raft_.leads()) {
    declare_down(now_ms());
    tell_applied_everywhere();
  } else if (node == raft_.leader()) {
    raft_.leader_seen_dead(node);
  }
}

// CL24. A process that a majority accepts is the member, whatever a single peer says. The mark
// keeps a service manager from restarting the copy until it finds the member down.
void ControlPlane::refused_as_duplicate(const std::string& reason) {
  if (failed_ || state_ >= State::kLeaving || (holds_lease() && voters().size() > 1)) return;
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

// Without a majority nobody is declared down, however long he is gone.
void ControlPlane::look_who_is_reached(std::uint64_t now) {
  std::map<NodeId, Reach> reach;
  owner_.store().for_each_node([&](const std::shared_ptr<const NodeRecord>& node) {
    if (!node->up || node->id == identity_.node) return;
    const auto known = reach_.find(node->id);
    Reach& one = reach[node->id];
    if (known != reach_.end()) one = known->second;
    const bool connected = hub_.control().is_connected(node->id);
    if (connected || known == reach_.end()) one.last_ms = now;
    const bool unreached = now - one.last_ms >= kUnreachedMs;
    if (unreached == one.told) return;
    one.told = unreached;
    log(LogLevel::kWarning, "cluster", "{} {}", node->name,
        unreached ? "cannot be reached, and has not been declared down" : "is reached again");
    hub_.directory().set_reached(node->id, !unreached);
  });
  reach_ = std::move(reach);
}

// --- links ---------------------------------------------------------------------------------------

void ControlPlane::watch_nodes() {
  std::map<NodeId, metadata::Life> up;
  owner_.store().for_each_node([&up](const auto& node) {
    if (node->up) up.emplace(node->id, node->life);
  });
  watch_.set_nodes(up, now_ms());
}

void ControlPlane::node_changed(const std::shared_ptr<const NodeRecord>& record) {
  watch_nodes();
  joining_.erase(record->id);
  if (record->id == identity_.node) return;
  // A life that nobody has been told of yet, as to whether it is reached.
  const auto seen = seen_.find(record->id);
  if (seen == seen_.end() || seen->second.first != record->life) reach_.erase(record->id);
  tell_of_change(*record);
  const std::vector<PeerAddress> addresses = {{record->host, record->port}};
  hub_.control().add_peer(record->id, record->name, addresses);
  linked_.insert(record->id);
  if (record->up) {
    // Until this node has its own incarnation, the record may be older than an address it found.
    if (life_ != 0) moved_.erase(record->id);
    hub_.directory().peer_up({record->id, record->name, record->life, record->shards, addresses});
  } else {
    hub_.directory().peer_down(record->id);
  }
}

// To the log. A node that starts reads of many lives that are long over, and says nothing of them.
void ControlPlane::tell_of_change(const NodeRecord& record) {
  const std::pair now(record.life, record.up);
  const auto before = std::exchange(seen_[record.id], now);
  if (before == now || (state_ != State::kServing && state_ != State::kLeaving)) return;
  if (record.up) {
    log(LogLevel::kInfo, "cluster", "node {} is up (incarnation {})", record.name, record.life);
  } else if (record.stopped) {
    log(LogLevel::kInfo, "cluster", "node {} has stopped", record.name);
  } else if (!raft_.leads()) {  // who leads has said so
    log(LogLevel::kWarning, "cluster", "node {} is down (incarnation {})", record.name,
        record.life);
  }
}

void ControlPlane::node_removed(const NodeRecord& record) {
  watch_nodes();
  const std::uint64_t now = now_ms();
  joining_until_[record.id] = now;  // it is not one that joins
  moved_.erase(record.id);
  std::erase_if(told_until_, [now](const auto& entry) { return entry.second <= now; });
  told_until_[record.id] = now + kForgottenHeartbeats * options_.times.heartbeat_ms;
  if (record.id == identity_.node) return;  // own_node_forgotten() follows
  seen_.erase(record.id);
  if (state_ == State::kServing || state_ == State::kLeaving) {
    const bool replaced = owner_.store().node_named(record.name) != nullptr;
    log(LogLevel::kInfo, "cluster", "{}node {} is removed from the cluster",
        replaced ? "the previous identity of " : "", record.name);
  }
  hub_.directory().peer_down(record.id);
  hub_.control().end_inbound(record.id);
}

void ControlPlane::state_restored() {
  owner_.store().for_each_forgotten([this](NodeId id) { hub_.control().end_inbound(id); });
}

// Who connects again is told that it is forgotten. One that was cut off or frozen meanwhile hears
// of it in no other way: it is in nobody's log any more.
Refusal ControlPlane::admit_control(const LinkHello& hello, std::string& reason) const {
  const metadata::Store& store = const_cast<metadata::Owner&>(owner_).store();
  if (!store.is_forgotten(hello.identity.node)) return Refusal::kNone;
  reason = "the cluster of " + options_.name + " has forgotten " + hello.identity.name;
  return Refusal::kForgotten;
}

void ControlPlane::keep_links(const std::vector<MemberAddress>& members) {
  for (const MemberAddress& member : members) {
    if (member.node == identity_.node) continue;
    hub_.control().add_peer(member.node, member.name, {member.where});
    linked_.insert(member.node);
  }
}

// To all servers and all nodes, and to nobody else. Where the metadata knows a server, it knows
// better where it is.
void ControlPlane::keep_links_to_servers() {
  std::vector<MemberAddress> members;
  std::set<NodeId> wanted;
  for (const raft::Server& server : raft_.members()) {
    if (auto address = server_address(server.id)) members.push_back(*std::move(address));
    wanted.insert(server.id);
  }
  // A node that joined while this one was away may lead, or need its vote.
  for (const auto& [node, address] : moved_) {
    if (hub_.control().is_heard(node) && wanted.insert(node).second) members.push_back(address);
  }
  keep_links(members);
  wanted.insert(raft_.leader());  // a log that is behind may not name it yet
  owner_.store().for_each_node([&wanted](const auto& record) { wanted.insert(record->id); });
  // Who is to be a member may not be known yet.
  if (raft_.leader().value == 0 || raft_.members().empty()) return;
  for (auto at = linked_.begin(); at != linked_.end();) {
    if (wanted.contains(*at)) {
      ++at;
    } else {
      hub_.control().remove_peer(*at);
      at = linked_.erase(at);
    }
  }
}

// A node that comes back may listen elsewhere now. The log hears of that with its next life, and it
// has no part in the log before others reach it. A serving node tells only those that have no link
// to it, whose log may not name it yet.
void ControlPlane::tell_own_address() {
  ControlBus& links = hub_.control();
  for (const NodeId node : linked_) {
    if (!links.is_connected(node) || (state_ == State::kServing && links.is_heard(node))) continue;
    links.send(node, kOwnAddress, to_text(own_member()));
  }
}

void ControlPlane::address_came(NodeId from, std::string_view header) {
  const auto member = parse_member(header);
  if (!member || member->node != from) return;
  // Of nodes that are not members, only those with a link are kept.
  std::erase_if(moved_, [this](const auto& known) {
    return !linked_.contains(known.first) && !hub_.control().is_heard(known.first);
  });
  moved_.insert_or_assign(from, *member);
}

std::optional<MemberAddress> ControlPlane::server_address(NodeId node) const {
  if (const auto moved = moved_.find(node); moved != moved_.end()) return moved->second;
  if (const auto record = const_cast<metadata::Owner&>(owner_).store().node(node)) {
    return MemberAddress{node, record->name, {record->host, record->port}};
  }
  for (const raft::Server& server : raft_.members()) {
    if (server.id == node) return parse_member(server.address);
  }
  return std::nullopt;
}

// For the log. A node that joins knows of the others by their links first.
std::string ControlPlane::name_of(NodeId node) const {
  if (node == identity_.node) return options_.name;
  if (const auto address = server_address(node)) return address->name;
  std::string name = const_cast<LinkHub&>(hub_).control().peer_name(node);
  return name.empty() ? std::to_string(node.value) : name;
}

// --- joining -------------------------------------------------------------------------------------

void ControlPlane::control_asked(QuestionId id, const LinkIdentity& from,
                                 std::string_view text) noexcept {
  wire::Question question;
  wire::Answer answer;
  if (!question.ParseFromArray(text.data(), static_cast<int>(text.size()))) {
    answer.set_verdict(wire::Answer::REFUSED);
    answer.set_reason("the request is from an incompatible version");
  } else if (!question.has_join() && !question.has_would_join()) {
    answer.set_verdict(wire::Answer::KNOWN);
    put_members(answer, raft_.members(), [this](NodeId node) { return server_address(node); });
    succession_.describe(answer);
    answer.mutable_state()->set_asker_forgotten(owner_.store().is_forgotten(from.node));
  } else if (question.supported_level() < identity_.level) {
    answer.set_verdict(wire::Answer::REFUSED);
    answer.set_reason("the cluster has enabled feature level " + std::to_string(identity_.level) +
                      ", and this node supports " + std::to_string(question.supported_level()) +
                      ": upgrade it first");
  } else if (state_ == State::kForming || failed_ || withdrawn_ || raft_.leader().value == 0) {
    answer.set_verdict(wire::Answer::LATER);
  } else if (!raft_.leads()) {
    const auto leader = server_address(raft_.leader());
    answer.set_verdict(leader ? wire::Answer::ELSEWHERE : wire::Answer::LATER);
    if (leader) *answer.mutable_leader() = member_of(*leader);
  } else if (const auto who = parse_member(
                 (question.has_join() ? question.join() : question.would_join()).address());
             who && who->node == from.node && who->name == from.name) {
    answer = objection(*who, question.witness());
    if (answer.verdict() == wire::Answer::KNOWN) {
      return question.has_join() ? join_asked(id, *who) : look_for(id, *who);
    }
  } else {
    answer.set_verdict(wire::Answer::REFUSED);
    answer.set_reason("the request does not identify its node");
  }
  hub_.control().answer(id, encoded(answer));
}

std::string ControlPlane::why_not(const MemberAddress& who, bool witness) const {
  metadata::Store& store = const_cast<metadata::Owner&>(owner_).store();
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
  if (identity_.level < runtime::kRelocationLevel) return kWitnessNeedsFlag;
  const auto same_name = store.node_named(who.name);
  if (same_name != nullptr && !same_name->witness) {
    return who.name + " is a data node there, and a witness cannot take over its queues: run " +
           "forget_cluster_node first, or give the witness another name";
  }
  return {};
}

wire::Answer ControlPlane::objection(const MemberAddress& who, bool witness) const {
  wire::Answer answer;
  answer.set_reason(why_not(who, witness));
  if (!answer.reason().empty()) {
    answer.set_verdict(wire::Answer::REFUSED);
    return answer;
  }
  // Its former self, perhaps, which has lost its disk and is not known to be down yet.
  const auto same_name = const_cast<metadata::Owner&>(owner_).store().node_named(who.name);
  if (same_name != nullptr && same_name->id != who.node && same_name->up) {
    answer.set_verdict(wire::Answer::LATER);
    answer.set_reason("a node named " + who.name + " is up");
  }
  return answer;
}

// Whoever asks whether it could join listens already.
void ControlPlane::look_for(QuestionId id, const MemberAddress& who) {
  hub_.control().ask(
      who.where, wire::Question().SerializeAsString(), kAskBackTimeoutMs,
      [this, id, who](const Result<ControlAnswer>& found) {
        wire::Answer answer;
        if (!found.ok() || found.value().from.node != who.node) {
          answer.set_verdict(wire::Answer::REFUSED);
          answer.set_reason(
              options_.name + " does not reach this node (--node-name, --bind): " +
              (found.ok() ? to_text(who.where) + " is another one" : found.status().text()));
        }
        hub_.control().answer(id, encoded(answer));
      });
}

void ControlPlane::join_asked(QuestionId id, const MemberAddress& who) {
  const raft::Configuration servers = raft_.members();
  const bool there =
      std::any_of(servers.begin(), servers.end(), [&who](const raft::Server& server) {
        return server.id == who.node && server.role != raft::Role::kSpare;
      });
  joining_until_[who.node] = now_ms() + kJoinTimeoutMs;
  if (owner_.store().node(who.node) == nullptr) joining_[who.node] = to_text(who);
  if (there) return answer_joined(id);
  log(LogLevel::kInfo, "cluster", "node {} ({}) wants to join", who.name, to_text(who.where));
  join_questions_.emplace(who.node, id);
  change_members();
}

void ControlPlane::answer_joined(QuestionId id) {
  wire::Answer answer;
  answer.set_verdict(wire::Answer::JOINED);
  answer.set_admits_witness(identity_.level >= runtime::kRelocationLevel);
  put_members(answer, raft_.members(), [this](NodeId node) { return server_address(node); });
  hub_.control().answer(id, encoded(answer));
}

// --- votes ---------------------------------------------------------------------------------------

void ControlPlane::change_members() {
  const std::uint64_t now = now_ms();
  if (changing_members_ || !raft_.leads() || now < next_change_ms_) return;
  for (const raft::Server& server : raft_.members()) {
    // Known to Raft alone: it was added by this leader or the one before, and has its time; unless
    // the leader before was about to remove it.
    const metadata::Store& store = owner_.store();
    if (store.node(server.id) != nullptr || store.is_forgotten(server.id)) continue;
    if (hub_.control().is_transferring(server.id)) joining_until_.erase(server.id);
    const auto until = joining_until_.emplace(server.id, now + kJoinTimeoutMs).first->second;
    if (now < until) {
      joining_.emplace(server.id, server.address);
    } else {
      joining_.erase(server.id);
    }
  }
  std::set<NodeId> unreachable;
  for (const raft::Server& server : raft_.members()) {
    if (!hub_.control().is_connected(server.id)) unreachable.insert(server.id);
  }
  auto change = next_change(raft_.members(), owner_.store(), identity_.node, joining_, unreachable);
  if (!change) return;
  if (change->kind == MemberChange::Kind::kRemove) {
    // Whoever is no server hears no more of what was agreed on, and may wait to hear just that.
    const auto told = told_until_.find(change->node);
    if (told != told_until_.end() && now < told->second) {
      // Its vote goes at once: a dead voter would make the loss of one more node fatal.
      const std::vector<NodeId> all = voters();
      if (std::find(all.begin(), all.end(), change->node) == all.end()) return;
      change = {MemberChange::Kind::kAssign, change->node, {}, raft::Role::kStandby};
    }
  }
  changing_members_ = true;
  // Before the log says that this node is the only voter.
  const std::vector<NodeId> voting = voters();
  if (voting.size() == 2 && std::count(voting.begin(), voting.end(), change->node) == 1 &&
      std::exchange(identity_.shares_vote, false)) {
    return save_own_later([this] {
      changing_members_ = false;
      change_members();
    });
  }
  const auto done = [this, change = *change](const Status& status) {
    member_changed(change, status);
  };
  if (change->kind == MemberChange::Kind::kRemove) return raft_.remove_server(change->node, done);
  std::string address = change->address;
  for (const raft::Server& server : raft_.members()) {
    if (server.id == change->node) address = server.address;
  }
  const raft::Role role =
      change->kind == MemberChange::Kind::kAdd ? raft::Role::kStandby : change->role;
  raft_.set_server({change->node, address, role}, done);
}

void ControlPlane::member_changed(const MemberChange& change, const Status& status) {
  changing_members_ = false;
  if (!status.ok()) {
    log(LogLevel::kWarning, "cluster", "node {} cannot be given its role in the cluster: {}",
        name_of(change.node), status.text());
    next_change_ms_ = now_ms() + kChangeAgainMs;
    return;
  }
  const auto [first, last] = join_questions_.equal_range(change.node);
  std::vector<QuestionId> answered;
  for (auto at = first; at != last; ++at) answered.push_back(at->second);
  join_questions_.erase(first, last);
  for (const QuestionId id : answered) answer_joined(id);
}

}  // namespace ringtail::cluster
