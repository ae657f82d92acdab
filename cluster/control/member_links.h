// Keeps a control link to every other member, tracks the members' addresses, and tells the data
// shards which members are up and reachable.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/control/local_node.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class MemberLinks {
 public:
  explicit MemberLinks(const LocalNode& self) : self_(self) {}

  // The nodes to which a link is kept, whether or not it is connected.
  const std::set<runtime::NodeId>& linked() const { return linked_; }
  std::optional<MemberAddress> server_address(runtime::NodeId node) const;
  // For log messages. Returns the node's number if its name is unknown.
  std::string name_of(runtime::NodeId node) const;
  // Tells an operator what a starting node waits for. `advice` applies if voters are missing.
  std::string awaited(const std::string& advice) const;
  // The same if other nodes refuse this node's cookie; otherwise empty.
  std::string cookie_mismatch() const;
  // Decides whether to accept an incoming control link.
  Refusal admit_control(const LinkHello& hello, std::string& reason) const;

  // Raft has started. Links to its servers and to `members`.
  void start(const std::vector<MemberAddress>& members);
  void keep_links(const std::vector<MemberAddress>& members);

  // Periodic work.
  void keep_links_to_servers();
  void check_reachability(std::uint64_t now);
  void announce_address();
  void look_for_members(std::uint64_t now);

  void address_received(runtime::NodeId from, std::string_view header);
  void node_changed(const metadata::NodeRecord& record);
  void node_removed(const metadata::NodeRecord& record);
  // This node's incarnation has ended, and with it all peer sessions.
  void life_ended() { reach_.clear(); }

 private:
  struct Reach {
    std::uint64_t last_ms = 0;  // when the link was last seen connected
    bool told = false;          // the data shards know that the node is unreachable
  };

  void log_change(const metadata::NodeRecord& record);
  void found_at(const PeerAddress& where, const LinkIdentity& who);

  const LocalNode& self_;
  std::set<runtime::NodeId> linked_;
  std::map<runtime::NodeId, MemberAddress> moved_;  // addresses that are newer than the metadata
  std::map<runtime::NodeId, Reach> reach_;          // of the other nodes that are up
  std::map<runtime::NodeId, std::pair<metadata::Life, bool>> seen_;  // incarnation, and whether up
  std::uint64_t next_look_ms_ = 0;
};

}  // namespace ringtail::cluster
