#include "cluster/membership.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/runtime/text/parse_number.h"

namespace ringtail::cluster {

using raft::Role;
using raft::Server;
using runtime::NodeId;
using runtime::parse_number;

namespace {

// How many of `up` voters may be lost before they are no majority of all; below 0: they are none.
int spare(int up, int voters) { return up - (voters / 2 + 1); }

// What a server that is in the configuration should be; none: it should not be there.
std::optional<Role> wanted_role(const Server& server, const metadata::View& view,
                                const std::map<NodeId, std::string>& joining, bool stopped_vote) {
  const auto record = view.node(server.id);
  if (record == nullptr) {
    if (joining.contains(server.id)) return Role::kStandby;
    return std::nullopt;
  }
  if (record->up) return Role::kVoter;
  return record->stopped != 0 && !stopped_vote ? Role::kStandby : server.role;
}

}  // namespace

std::string to_text(const MemberAddress& member) {
  return std::to_string(member.node.value) + " " + member.name + " " + member.where.host + " " +
         std::to_string(member.where.port);
}

std::optional<MemberAddress> parse_member(std::string_view text) {
  std::vector<std::string_view> parts;
  for (std::size_t at = 0; at <= text.size();) {
    const std::size_t end = std::min(text.find(' ', at), text.size());
    parts.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  MemberAddress member;
  if (parts.size() != 4 || !parse_number(parts[0], member.node.value) || member.node.value == 0 ||
      parts[1].empty() || parts[2].empty() || !parse_number(parts[3], member.where.port)) {
    return std::nullopt;
  }
  member.name = parts[1];
  member.where.host = parts[2];
  return member;
}

bool stopped_keep_votes(const raft::Configuration& configuration, const metadata::View& view) {
  int voters = 0;
  int up = 0;
  int stopped = 0;
  bool data_node_up = false;
  for (const Server& server : configuration) {
    if (server.role != Role::kVoter) continue;
    const auto record = view.node(server.id);
    ++voters;
    if (record != nullptr && record->up) ++up;
    if (record != nullptr && record->up && !record->witness) data_node_up = true;
    if (record != nullptr && record->stopped != 0) ++stopped;
  }
  if (!data_node_up) return true;
  const int without = spare(up, voters - stopped);
  return without < 0 || without <= spare(up, voters);
}

std::optional<MemberChange> next_change(const raft::Configuration& configuration,
                                        const metadata::View& view, NodeId self,
                                        const std::map<NodeId, std::string>& joining,
                                        const std::set<NodeId>& unreachable) {
  // Votes are given before they are taken, and servers added before others are removed: a cluster
  // that changes is never smaller than before and after.
  for (const auto& [node, address] : joining) {
    const bool there = std::any_of(configuration.begin(), configuration.end(),
                                   [id = node](const Server& server) { return server.id == id; });
    if (!there) return MemberChange{MemberChange::Kind::kAdd, node, address};
  }
  const bool stopped_vote = stopped_keep_votes(configuration, view);
  std::optional<MemberChange> taking;
  std::pair<bool, std::uint32_t> taken_from;
  for (const Server& server : configuration) {
    const std::optional<Role> wanted = wanted_role(server, view, joining, stopped_vote);
    if (server.id == self || wanted == server.role) continue;
    if (wanted && (*wanted == Role::kVoter || server.role == Role::kSpare)) {
      return MemberChange{MemberChange::Kind::kAssign, server.id, {}, *wanted};
    }
    // Who stopped last may still run until its vote is gone, and is needed to take the others'.
    // After a restart, it may instead be the one that is missing.
    const auto record = view.node(server.id);
    const std::pair<bool, std::uint32_t> order(!unreachable.contains(server.id),
                                               record == nullptr ? 0 : record->stopped);
    if (taking && taken_from <= order) continue;
    taken_from = order;
    taking = wanted ? MemberChange{MemberChange::Kind::kAssign, server.id, {}, *wanted}
                    : MemberChange{MemberChange::Kind::kRemove, server.id};
  }
  return taking;
}

}  // namespace ringtail::cluster
