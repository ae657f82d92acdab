// What a shard knows of the other nodes: which of them letters reach, and how they are called.
// Owned by the BrokerShard, on its shard; told by who watches the nodes.
#pragma once

#include <fmt/format.h>

#include <map>
#include <set>
#include <string>

#include "broker/runtime/ids.h"

namespace ringtail::broker {

// What a node, or several, have too little of: the alarms that are on.
struct Shortage {
  bool memory = false;
  bool disk = false;
  bool any() const { return memory || disk; }
  bool operator==(const Shortage&) const = default;
};

class Peers {
 public:
  explicit Peers(runtime::NodeId own) : up_{own} {}

  // Other nodes are down until they are said to be up. One that is not reached is as good as down.
  bool is_up(runtime::NodeId node) const {
    return up_.contains(node) && !unreached_.contains(node);
  }
  bool is_unreached(runtime::NodeId node) const { return unreached_.contains(node); }
  void set_up(runtime::NodeId node, bool up) {
    if (up) {
      up_.insert(node);
    } else {
      up_.erase(node);
      short_.erase(node);
    }
    congested_.erase(node);
    unreached_.erase(node);
  }
  // This node too.
  const std::set<runtime::NodeId>& up() const { return up_; }
  // False: it is as it was, or down.
  bool set_reached(runtime::NodeId node, bool reached) {
    if (!up_.contains(node)) return false;
    return reached ? unreached_.erase(node) > 0 : unreached_.insert(node).second;
  }
  // More waits for it than is good.
  bool is_congested(runtime::NodeId node) const { return congested_.contains(node); }
  void set_congested(runtime::NodeId node, bool congested) {
    if (congested) {
      congested_.insert(node);
    } else {
      congested_.erase(node);
    }
  }
  void set_shortage(runtime::NodeId node, const Shortage& what) { short_[node] = what; }
  Shortage shortage_of(runtime::NodeId node) const {
    const auto found = short_.find(node);
    return found == short_.end() ? Shortage{} : found->second;
  }
  // Of all other nodes together.
  Shortage shortage() const {
    Shortage all;
    for (const auto& [node, one] : short_) {
      all.memory |= one.memory;
      all.disk |= one.disk;
    }
    return all;
  }
  // This node has no lease, and no majority to get one from. Its mirrored queues are served
  // elsewhere, if anywhere.
  bool is_cut_off() const { return cut_off_; }
  void set_cut_off(bool cut_off) { cut_off_ = cut_off; }
  // A node without a name is none of the cluster.
  bool knows(runtime::NodeId node) const { return names_.contains(node); }
  void set_name(runtime::NodeId node, std::string name) { names_[node] = std::move(name); }
  void forget(runtime::NodeId node) { names_.erase(node); }
  std::string name(runtime::NodeId node) const {
    const auto found = names_.find(node);
    return found == names_.end() ? fmt::format("{:08x}", node.value) : found->second;
  }

 private:
  bool cut_off_ = false;
  std::set<runtime::NodeId> up_;
  std::set<runtime::NodeId> congested_;
  std::set<runtime::NodeId> unreached_;
  std::map<runtime::NodeId, Shortage> short_;
  std::map<runtime::NodeId, std::string> names_;
};

}  // namespace ringtail::broker
