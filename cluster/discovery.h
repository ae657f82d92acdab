// Finds the cluster among peers that are known only by address, or decides to found it.
//
//   CL21  A node founds a cluster by discovery only if it is the founder, every peer has answered
//         that it is empty in several surveys in a row, and no member of a cluster has called it.
//         A founder that lost its disk therefore waits for, and joins, its former cluster.
//
// On the control shard, owned by the Formation.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/runtime/lifeline.h"
#include "broker/runtime/shard.h"
#include "cluster/link/control_bus.h"
#include "cluster/membership.h"

namespace ringtail::cluster {

struct DiscoveryOptions {
  std::vector<PeerAddress> peers;
  // Further peers, which do not count while their names do not resolve.
  std::vector<PeerAddress> possible_peers;
  PeerAddress all_of;  // every address of this name is a peer; no host: none
  // A node's name. Empty: the first peer by name, and this node must be among the peers.
  std::string founder;
  std::uint32_t size = 0;  // of the new cluster, at least; 0: unknown

  bool any() const { return !founder.empty() || !peers.empty() || !all_of.host.empty(); }
};

class Discovery {
 public:
  struct Survey {
    std::vector<PeerAddress> members;  // peers that belong to a cluster
    bool founds = false;
    std::string obstacle;  // otherwise: what the node waits for
  };

  // `options` and `own` outlive this.
  Discovery(runtime::Shard& shard, ControlBus& bus, const MemberAddress& own,
            const DiscoveryOptions& options)
      : shard_(shard), bus_(bus), own_(own), options_(options) {}

  // One at a time. `done` may destroy this.
  void survey(std::function<void(const Survey&)> done);
  // A member of a cluster has tried to connect to this node.
  void member_called(const std::string& name) { caller_ = name; }

 private:
  void resolve(const PeerAddress& peer, bool all_addresses);
  void ask(const PeerAddress& peer, bool required);
  void step_done();
  std::string obstacle() const;

  runtime::Shard& shard_;
  ControlBus& bus_;
  const MemberAddress& own_;
  const DiscoveryOptions& options_;
  runtime::Lifeline lifeline_;
  std::function<void(const Survey&)> done_;
  std::string caller_;
  unsigned clear_surveys_ = 0;  // in a row, without an obstacle

  // Of the present survey.
  std::size_t steps_ = 0;
  std::vector<PeerAddress> members_;
  std::map<std::string, runtime::NodeId> empty_;  // by name
  std::string silence_;
};

}  // namespace ringtail::cluster
