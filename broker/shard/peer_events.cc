#include "broker/shard/peer_events.h"

#include <memory>

#include "broker/move/moves.h"
#include "broker/queue_client/departures.h"
#include "broker/queue_client/peers.h"
#include "broker/queue_client/queue_calls.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/services.h"
#include "broker/shard/peer_calls.h"
#include "broker/shard/shard_letters.h"
#include "queue/registry/queue_registry.h"

namespace ringtail::broker {

namespace {

struct PeerChanged : runtime::Letter {
  PeerChanged(BrokerLetterKind what, runtime::NodeId peer) : Letter(what), node(peer) {}
  runtime::NodeId node;
};

}  // namespace

PeerEvents::PeerEvents(const SessionServices& services, Peers& peers, queue::QueueRegistry& queues,
                       QueueCalls& queue_calls, PeerCalls& peer_calls, Moves& moves)
    : services_(services),
      peers_(peers),
      queues_(queues),
      queue_calls_(queue_calls),
      peer_calls_(peer_calls),
      moves_(moves) {}

void PeerEvents::peer_down(runtime::NodeId node, cluster::NodeLife) noexcept {
  defer(kPeerDown, node);
}

void PeerEvents::peer_up(runtime::NodeId node, cluster::NodeLife) noexcept { defer(kPeerUp, node); }

void PeerEvents::peer_congested(runtime::NodeId node, bool congested) noexcept {
  defer(congested ? kPeerCongested : kPeerRelieved, node);
}

void PeerEvents::peer_reached(runtime::NodeId node, bool reached) noexcept {
  defer(reached ? kPeerReached : kPeerUnreached, node);
}

void PeerEvents::defer(BrokerLetterKind kind, runtime::NodeId node) {
  post_to_shard(services_.shard, services_.shard.id(), std::make_unique<PeerChanged>(kind, node));
}

void PeerEvents::node_listed(runtime::NodeId node, const std::string& name) {
  // The links do not report a node that went down before this one started.
  if (!peers_.knows(node) && !peers_.is_up(node)) peer_changed(node, false);
  peers_.set_name(node, name);
}

bool PeerEvents::handle(runtime::Letter& letter) {
  switch (letter.kind) {
    case kPeerDown:
    case kPeerUp:
      peer_changed(runtime::letter_cast<PeerChanged>(letter).node, letter.kind == kPeerUp);
      return true;
    case kPeerReached:
    case kPeerUnreached:
      reach_changed(runtime::letter_cast<PeerChanged>(letter).node, letter.kind == kPeerReached);
      return true;
    case kPeerCongested:
    case kPeerRelieved:
      congestion_changed(runtime::letter_cast<PeerChanged>(letter).node,
                         letter.kind == kPeerCongested);
      return true;
    case kCutOff:
      cut_off_changed(runtime::letter_cast<CutOff>(letter).cut_off.value_or(peers_.is_cut_off()));
      return true;
    default:
      return false;
  }
}

void PeerEvents::peer_changed(runtime::NodeId node, bool up) {
  if (node == services_.shard.node()) return;
  peers_.set_up(node, up);
  services_.alarms.peer_changed(node, up);
  services_.recent_history.peer_changed(node, up);
  services_.tracer.peer_changed(node, up);
  services_.events.peer_changed(node, up);
  queue_calls_.peer_changed(node, up);
  services_.queues.departures.peer_changed(node, up);
  moves_.peer_changed(node);
  if (up) {
    queues_.peer_up(node);
  } else {
    peer_calls_.peer_gone(node);
    queues_.peer_down(node);
  }
  services_.connections.for_each([&](ClientConnection& one) { one.peer_changed(node, up); });
}

// An unreachable node keeps its consumers and deliveries, but requests stop waiting for it.
void PeerEvents::reach_changed(runtime::NodeId node, bool reached) {
  if (node == services_.shard.node() || !peers_.set_reached(node, reached)) return;
  queue_calls_.peer_reached(node, reached);
  if (reached) {
    services_.queues.departures.peer_changed(node, true);
  } else {
    services_.queues.departures.peer_unreached(node);
    peer_calls_.peer_gone(node);
  }
  services_.connections.for_each([&](ClientConnection& one) { one.peer_reached(node, reached); });
}

// Connections that publish to the node's queues are not read until the link has room again.
void PeerEvents::congestion_changed(runtime::NodeId node, bool congested) {
  peers_.set_congested(node, congested);
  services_.connections.for_each(
      [&](ClientConnection& one) { one.peer_congested(node, congested); });
}

// Connections that use a mirrored queue are closed, so that their clients try another node.
void PeerEvents::cut_off_changed(bool cut_off) {
  peers_.set_cut_off(cut_off);
  if (cut_off) services_.connections.for_each([](ClientConnection& one) { one.node_cut_off(); });
}

}  // namespace ringtail::broker
