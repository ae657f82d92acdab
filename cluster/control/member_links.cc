#include "cluster/control/member_links.h"

#include <algorithm>
#include <memory>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/control_kinds.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

using metadata::NodeRecord;
using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;
using runtime::Result;

namespace {

std::string list_of(const std::set<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

std::vector<MemberAddress> members_in(const std::string& text) {
  wire::Answer answer;
  std::vector<MemberAddress> members;
  if (!answer.ParseFromString(text)) return members;
  for (const wire::Member& one : answer.members()) {
    if (auto member = parse_member(one.address())) members.push_back(*std::move(member));
  }
  return members;
}

}  // namespace

void MemberLinks::start(const std::vector<MemberAddress>& members) {
  keep_links(members);
  keep_links_to_servers();
  next_look_ms_ = self_.now_ms() + kLookAgainMs;
}

void MemberLinks::keep_links(const std::vector<MemberAddress>& members) {
  for (const MemberAddress& member : members) {
    if (member.node == self_.id()) continue;
    self_.bus().add_peer(member.node, member.name, {member.where});
    linked_.insert(member.node);
  }
}

// Links to all Raft servers and all nodes of the metadata, and closes every other link.
void MemberLinks::keep_links_to_servers() {
  std::vector<MemberAddress> members;
  std::set<NodeId> wanted;
  for (const raft::Server& server : self_.raft.members()) {
    if (auto address = server_address(server.id)) members.push_back(*std::move(address));
    wanted.insert(server.id);
  }
  // A node that joined while this one was away may lead, or need its vote.
  for (const auto& [node, address] : moved_) {
    if (self_.bus().is_heard(node) && wanted.insert(node).second) members.push_back(address);
  }
  keep_links(members);
  wanted.insert(self_.raft.leader());  // a log that is behind may not name it yet
  self_.store().for_each_node([&wanted](const auto& record) { wanted.insert(record->id); });
  // The membership may not be known yet.
  if (self_.raft.leader().value == 0 || self_.raft.members().empty()) return;
  for (auto at = linked_.begin(); at != linked_.end();) {
    if (wanted.contains(*at)) {
      ++at;
    } else {
      self_.bus().remove_peer(*at);
      at = linked_.erase(at);
    }
  }
}

// The refusal is the only way for a node that was cut off or frozen to learn that it was forgotten,
// because no leader sends it the log any more.
Refusal MemberLinks::admit_control(const LinkHello& hello, std::string& reason) const {
  const metadata::Store& store = self_.store();
  if (!store.is_forgotten(hello.identity.node)) return Refusal::kNone;
  reason = "the cluster of " + self_.options.name + " has forgotten " + hello.identity.name;
  return Refusal::kForgotten;
}

// Without a majority no node is declared down, however long it is unreachable.
void MemberLinks::check_reachability(std::uint64_t now) {
  std::map<NodeId, Reach> reach;
  self_.store().for_each_node([&](const std::shared_ptr<const NodeRecord>& node) {
    if (!node->up || node->id == self_.id()) return;
    const auto known = reach_.find(node->id);
    Reach& one = reach[node->id];
    if (known != reach_.end()) one = known->second;
    const bool connected = self_.bus().is_connected(node->id);
    if (connected || known == reach_.end()) one.last_ms = now;
    const bool unreached = now - one.last_ms >= kUnreachedMs;
    if (unreached == one.told) return;
    one.told = unreached;
    log(LogLevel::kWarning, "cluster", "{} {}", node->name,
        unreached ? "cannot be reached, and has not been declared down" : "is reached again");
    self_.hub.directory().set_reached(node->id, !unreached);
  });
  reach_ = std::move(reach);
}

void MemberLinks::node_changed(const NodeRecord& record) {
  if (record.id == self_.id()) return;
  // A new incarnation starts as reachable.
  const auto seen = seen_.find(record.id);
  if (seen == seen_.end() || seen->second.first != record.life) reach_.erase(record.id);
  log_change(record);
  const std::vector<PeerAddress> addresses = {{record.host, record.port}};
  self_.bus().add_peer(record.id, record.name, addresses);
  linked_.insert(record.id);
  if (record.up) {
    // Until this node has its own incarnation, the record may be older than an address it found.
    if (self_.life != 0) moved_.erase(record.id);
    self_.hub.directory().peer_up({record.id, record.name, record.life, record.shards, addresses});
  } else {
    self_.hub.directory().peer_down(record.id);
  }
}

// A starting node replays incarnations that ended long ago, and does not log them.
void MemberLinks::log_change(const NodeRecord& record) {
  const std::pair now(record.life, record.up);
  const auto before = std::exchange(seen_[record.id], now);
  if (before == now ||
      (self_.phase != ControlPhase::kServing && self_.phase != ControlPhase::kLeaving))
    return;
  if (record.up) {
    log(LogLevel::kInfo, "cluster", "node {} is up (incarnation {})", record.name, record.life);
  } else if (record.stopped) {
    log(LogLevel::kInfo, "cluster", "node {} has stopped", record.name);
  } else if (!self_.raft.leads()) {  // the leader has logged its verdict
    log(LogLevel::kWarning, "cluster", "node {} is down (incarnation {})", record.name,
        record.life);
  }
}

void MemberLinks::node_removed(const NodeRecord& record) {
  moved_.erase(record.id);
  if (record.id == self_.id()) return;  // the metadata owner reports this case
  seen_.erase(record.id);
  if (self_.phase == ControlPhase::kServing || self_.phase == ControlPhase::kLeaving) {
    const bool replaced = self_.store().node_named(record.name) != nullptr;
    log(LogLevel::kInfo, "cluster", "{}node {} is removed from the cluster",
        replaced ? "the previous identity of " : "", record.name);
  }
  self_.hub.directory().peer_down(record.id);
  self_.bus().end_inbound(record.id);
}

// A restarted node may have a new address. The log records it with the node's next incarnation,
// which cannot begin until the others reach the node. A serving node tells only the nodes that have
// no link to it, whose log may not name it yet.
void MemberLinks::announce_address() {
  ControlBus& links = self_.bus();
  for (const NodeId node : linked_) {
    if (!links.is_connected(node) ||
        (self_.phase == ControlPhase::kServing && links.is_heard(node)))
      continue;
    links.send(node, kOwnAddress, to_text(self_.own_member()));
  }
}

void MemberLinks::address_received(NodeId from, std::string_view header) {
  const auto member = parse_member(header);
  if (!member || member->node != from) return;
  // Of nodes that are not members, only those with a link are kept.
  std::erase_if(moved_, [this](const auto& known) {
    return !linked_.contains(known.first) && !self_.bus().is_heard(known.first);
  });
  moved_.insert_or_assign(from, *member);
}

// All members may have moved while none was running, so that every address in the log is stale. A
// member that is found then learns this node's address from announce_address().
void MemberLinks::look_for_members(std::uint64_t now) {
  if (self_.phase != ControlPhase::kComing || self_.raft.leader().value != 0 || now < next_look_ms_)
    return;
  next_look_ms_ = now + kLookAgainMs;
  std::vector<PeerAddress> asked = self_.options.members_at;
  // A connected member may know the address of a leader that does not know this node's.
  for (const NodeId node : linked_) {
    if (!self_.bus().is_connected(node)) continue;
    const auto member = server_address(node);
    if (member && std::ranges::find(asked, member->where) == asked.end()) {
      asked.push_back(member->where);
    }
  }
  for (const PeerAddress& where : asked) {
    self_.bus().ask(where, wire::Question().SerializeAsString(), kLookAgainMs,
                    [this, where](const Result<ControlAnswer>& found) {
                      if (!found.ok()) return;
                      const LinkIdentity& from = found.value().from;
                      // The answer may have newer addresses than the log.
                      for (const MemberAddress& other : members_in(found.value().text)) {
                        const auto record = self_.store().node(other.node);
                        if (record && other.where == PeerAddress{record->host, record->port}) {
                          continue;
                        }
                        LinkIdentity who = from;
                        who.node = other.node;
                        who.name = other.name;
                        found_at(other.where, who);
                      }
                      found_at(where, from);
                    });
  }
}

void MemberLinks::found_at(const PeerAddress& where, const LinkIdentity& who) {
  if (who.cluster != self_.identity.cluster || who.node == self_.id()) return;
  if (!self_.bus().is_connected(who.node)) {
    moved_.insert_or_assign(who.node, MemberAddress{who.node, who.name, where});
  }
}

std::optional<MemberAddress> MemberLinks::server_address(NodeId node) const {
  if (const auto moved = moved_.find(node); moved != moved_.end()) return moved->second;
  if (const auto record = self_.store().node(node)) {
    return MemberAddress{node, record->name, {record->host, record->port}};
  }
  for (const raft::Server& server : self_.raft.members()) {
    if (server.id == node) return parse_member(server.address);
  }
  return std::nullopt;
}

// A joining node knows the others only by their links at first.
std::string MemberLinks::name_of(NodeId node) const {
  if (node == self_.id()) return self_.options.name;
  if (const auto address = server_address(node)) return address->name;
  std::string name = self_.bus().peer_name(node);
  return name.empty() ? std::to_string(node.value) : name;
}

std::string MemberLinks::cookie_mismatch() const {
  std::set<std::string> refusing;
  for (const NodeId node : linked_) {
    if (self_.bus().last_end(node) == LinkEnd::kUnproven) refusing.insert(name_of(node));
  }
  if (refusing.empty()) return {};
  return list_of(refusing) +
         " to accept this node's cookie: the cookies differ; give all nodes the same cookie file, "
         "or during a rotation keep the old cookie in previous_cookie_file, and restart the node "
         "that you changed";
}

std::string MemberLinks::awaited(const std::string& advice) const {
  const ControlBus& links = self_.bus();
  std::set<std::string> deaf;  // reachable nodes that have no link to this one
  for (const NodeId node : linked_) {
    if (links.is_connected(node) && !links.is_heard(node)) deaf.insert(name_of(node));
  }
  if (!deaf.empty()) {
    const auto listening = self_.hub.listener().listening();
    return list_of(deaf) + " to connect to this node at " + to_text(self_.own_member().where) +
           ": that address must be reachable from the other nodes, and this node listens on " +
           list_of({listening.begin(), listening.end()}) +
           " (--node-name, --bind); fix the address and restart this node";
  }
  if (self_.raft.leader().value != 0)
    return name_of(self_.raft.leader()) + " to let this node serve";
  if (std::string mismatch = cookie_mismatch(); !mismatch.empty()) return mismatch;
  std::set<NodeId> voters;
  for (const raft::Server& server : self_.raft.members()) {
    if (server.role == raft::Role::kVoter) voters.insert(server.id);
  }
  voters.erase(self_.id());
  std::set<std::string> missing;
  for (const NodeId node : voters) {
    if (links.is_connected(node)) continue;
    if (!links.last_end(node)) return "a majority of the cluster: connecting to " + name_of(node);
    missing.insert(name_of(node));
  }
  if (missing.empty()) return "a majority of the cluster to elect a leader";
  return "a majority of the cluster: not reached: " + list_of(missing) + "; if lost for good, " +
         advice;
}

}  // namespace ringtail::cluster
