// What a node waits for that comes to its cluster and does not serve yet, and where it looks for
// it.
#include <algorithm>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/control_plane.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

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

void ControlPlane::tell_what_is_awaited(std::uint64_t now) {
  if (state_ != State::kComing || options_.retires || now < next_awaited_ms_) return;
  next_awaited_ms_ = now + kAwaitedAgainMs;
  log(LogLevel::kWarning, "cluster", "waiting for {}", awaited());
}

// All may have moved while none of them ran: then nobody is where the log has him. Who is found
// hears from here on where this node is.
void ControlPlane::look_for_members(std::uint64_t now) {
  if (state_ != State::kComing || raft_.leader().value != 0 || now < next_look_ms_) return;
  next_look_ms_ = now + kLookAgainMs;
  std::vector<PeerAddress> asked = options_.members_at;
  // A connected member may know the address of a leader that does not know this node's.
  for (const NodeId node : linked_) {
    if (!hub_.control().is_connected(node)) continue;
    const auto member = server_address(node);
    if (member && std::ranges::find(asked, member->where) == asked.end()) {
      asked.push_back(member->where);
    }
  }
  for (const PeerAddress& where : asked) {
    hub_.control().ask(where, wire::Question().SerializeAsString(), kLookAgainMs,
                       [this, where](const Result<ControlAnswer>& found) {
                         if (!found.ok()) return;
                         const LinkIdentity& from = found.value().from;
                         // He may know of others what this node's log does not.
                         for (const MemberAddress& other : members_in(found.value().text)) {
                           const auto record = owner_.store().node(other.node);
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

void ControlPlane::found_at(const PeerAddress& where, const LinkIdentity& who) {
  if (who.cluster != identity_.cluster || who.node == identity_.node) return;
  if (!hub_.control().is_connected(who.node)) {
    moved_.insert_or_assign(who.node, MemberAddress{who.node, who.name, where});
  }
}

std::string ControlPlane::awaited() const {
  if (state_ == State::kForming && formation_ != nullptr) return formation_->awaited();
  if (state_ != State::kComing) return {};
  const ControlBus& links = const_cast<LinkHub&>(hub_).control();
  std::set<std::string> deaf;  // reached, and do not reach this node
  for (const NodeId node : linked_) {
    if (links.is_connected(node) && !links.is_heard(node)) deaf.insert(name_of(node));
  }
  if (!deaf.empty()) {
    const auto listening = const_cast<LinkHub&>(hub_).listener().listening();
    return list_of(deaf) + " to connect to this node at " + to_text(own_member().where) +
           ": that address must be reachable from the other nodes, and this node listens on " +
           list_of({listening.begin(), listening.end()}) +
           " (--node-name, --bind); fix the address and restart this node";
  }
  if (raft_.leader().value != 0) return name_of(raft_.leader()) + " to let this node serve";
  std::set<NodeId> voters;
  for (const raft::Server& server : raft_.members()) {
    if (server.role == raft::Role::kVoter) voters.insert(server.id);
  }
  voters.erase(identity_.node);
  std::set<std::string> missing;
  for (const NodeId node : voters) {
    if (!links.is_connected(node)) missing.insert(name_of(node));
  }
  if (missing.empty()) return "a majority of the cluster to elect a leader";
  return "a majority of the cluster: not reached: " + list_of(missing) + "; if lost for good, " +
         succession_.advice();
}

}  // namespace ringtail::cluster
