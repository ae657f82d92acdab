// Tells the services of one shard, in a fixed order, when another node goes up or down, becomes
// congested or unreachable, and when this node is cut off from the majority.
#pragma once

#include <optional>
#include <string>

#include "broker/queue_client/letter_kinds.h"
#include "broker/runtime/letter.h"
#include "cluster/link/peer_watcher.h"

namespace ringtail::queue {
class QueueRegistry;
}

namespace ringtail::broker {

class Moves;
class PeerCalls;
class Peers;
class QueueCalls;
struct SessionServices;

struct CutOff : runtime::Letter {
  explicit CutOff(std::optional<bool> on) : Letter(kCutOff), cut_off(on) {}
  std::optional<bool> cut_off;  // none: a shard reminds itself, and its present state counts
};

// Owned by the BrokerShard, on its thread. The shard posts each event to itself, so the event takes
// effect after the letters that have already come from that node, within this turn or the next.
// Otherwise a late publish could create state for a channel that never closes, and congestion
// would be reported in the middle of the call that fills the link.
class PeerEvents final : public cluster::PeerWatcher {
 public:
  PeerEvents(const SessionServices& services, Peers& peers, queue::QueueRegistry& queues,
             QueueCalls& queue_calls, PeerCalls& peer_calls, Moves& moves);

  // Ends the node's channels and consumers here, and fails the requests that wait for it.
  void peer_down(runtime::NodeId node, cluster::NodeLife life) noexcept override;
  void peer_up(runtime::NodeId node, cluster::NodeLife life) noexcept override;
  void peer_congested(runtime::NodeId node, bool congested) noexcept override;
  void peer_reached(runtime::NodeId node, bool reached) noexcept override;

  // The metadata has a record of this node.
  void node_listed(runtime::NodeId node, const std::string& name);
  // Returns false if the letter is not a peer event.
  bool handle(runtime::Letter& letter);

 private:
  void defer(BrokerLetterKind kind, runtime::NodeId node);
  void peer_changed(runtime::NodeId node, bool up);
  void congestion_changed(runtime::NodeId node, bool congested);
  void reach_changed(runtime::NodeId node, bool reached);
  void cut_off_changed(bool cut_off);

  const SessionServices& services_;
  Peers& peers_;
  queue::QueueRegistry& queues_;
  QueueCalls& queue_calls_;
  PeerCalls& peer_calls_;
  Moves& moves_;
};

}  // namespace ringtail::broker
