// What a shard does when another node goes or comes back.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/protocol/amqp091/channel.h"
#include "broker/protocol/amqp091/connection.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/listener.h"

namespace ringtail::broker {

using cluster::metadata::NodeUse;
using cluster::metadata::QueueMember;
using cluster::metadata::QueueRecord;
using cluster::metadata::UseNode;
using runtime::NodeId;
using runtime::ShardId;

void BrokerShard::set_node_name(NodeId node, const std::string& name) {
  if (name.empty()) {
    peers_.forget(node);
  } else {
    peers_.set_name(node, name);
  }
}

void BrokerShard::node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& record) {
  // Of one that went before this node began nobody says so any more.
  if (!peers_.knows(record->id) && !peers_.is_up(record->id)) peer_changed(record->id, false);
  peers_.set_name(record->id, record->name);
  if (record->id == shard_.node()) use_changed(record->use);
}

// Of a node that stops the clients hear it in their turn.
void BrokerShard::use_changed(NodeUse use) {
  if (use == NodeUse::kStops) return;
  const bool drained = use == NodeUse::kDrained;
  if (drained == drained_) return;
  drained_ = drained;
  if (listener_ != nullptr) listener_->drain_changed();
  if (!drained) return;
  close_connections([](const Connection&) { return true; }, "Node was put into maintenance mode");
}

bool BrokerShard::has_something_to_hand_over() const {
  bool found = false;
  view().for_each_queue([&](const std::shared_ptr<const QueueRecord>& record) {
    if (found || record->view == nullptr || record->home != shard_.node()) return;
    const auto& members = record->view->members;
    found = std::count_if(members.begin(), members.end(), [](const QueueMember& member) {
              return member.in_sync && !member.ended;
            }) > 1;
  });
  return found;
}

void BrokerShard::hand_over(std::function<void()> done) {
  const auto own = view().node(shard_.node());
  if (own == nullptr || !own->up || !has_something_to_hand_over()) return done();
  handed_over_ = std::move(done);
  hand_over_timer_ = shard_.env().timers().make([this] { end_hand_over(); });
  hand_over_timer_->start(runtime::kHandOverTimeoutMs);
  propose(UseNode{own->id, own->life, NodeUse::kStops}, [this](const auto&) { end_hand_over(); });
}

void BrokerShard::end_hand_over() {
  if (!handed_over_) return;
  hand_over_timer_->stop();
  std::exchange(handed_over_, nullptr)();
}

void BrokerShard::node_removed(const cluster::metadata::NodeRecord& record) {
  peers_.forget(record.id);
}

// By letter: what has come from the node lies in the shard's line in front of it. Handled after
// the end, a publish would make a place for a channel that never says goodbye.
void BrokerShard::peer_down(NodeId node) {
  const runtime::Address self = address_of(shard_.node(), shard_.id());
  shard_.post(self, self, std::make_unique<PeerChanged>(kPeerDown, node));
}

void BrokerShard::peer_up(NodeId node) {
  const runtime::Address self = address_of(shard_.node(), shard_.id());
  shard_.post(self, self, std::make_unique<PeerChanged>(kPeerUp, node));
}

// By letter: it is said in the middle of whatever fills the link.
void BrokerShard::peer_congested(NodeId node, bool congested) noexcept {
  const runtime::Address self = address_of(shard_.node(), shard_.id());
  shard_.post(self, self,
              std::make_unique<PeerChanged>(congested ? kPeerCongested : kPeerRelieved, node));
}

void BrokerShard::peer_reached(NodeId node, bool reached) noexcept {
  const runtime::Address self = address_of(shard_.node(), shard_.id());
  shard_.post(self, self,
              std::make_unique<PeerChanged>(reached ? kPeerReached : kPeerUnreached, node));
}

// Its consumers here, and what it has of ours, stay; what waits for it does so no longer.
void BrokerShard::reach_changed(NodeId node, bool reached) {
  if (node == shard_.node() || !peers_.set_reached(node, reached)) return;
  queue_calls_.peer_reached(node, reached);
  if (!reached) {
    departures_.peer_unreached(node);
    peer_calls_.peer_gone(node);
  }
  for (const std::uint64_t id : connection_ids()) {
    if (Connection* one = connection(id)) one->peer_reached(node, reached);
  }
}

// Who publishes to that node's queues is not read until there is room again.
void BrokerShard::congestion_changed(NodeId node, bool congested) {
  peers_.set_congested(node, congested);
  for (const auto& [id, connection] : connections_) connection->peer_congested(node, congested);
}

void BrokerShard::peer_changed(NodeId node, bool up) {
  if (node == shard_.node()) return;
  peers_.set_up(node, up);
  if (shard_.id().value == 0) {
    if (up && told_short_.any()) tell_alarm(node);
    if (!up) share_peers_alarm();
  }
  recent_history_.peer_changed(node, up);
  tracer_.peer_changed(node, up);
  queue_calls_.peer_changed(node, up);
  departures_.peer_changed(node, up);
  if (up) {
    queues_.peer_up(node);
  } else {
    peer_calls_.peer_gone(node);
    queues_.peer_down(node);
  }
  for (const std::uint64_t id : connection_ids()) {
    if (Connection* one = connection(id)) one->peer_changed(node, up);
  }
}

// --- alarms -------------------------------------------------------------------------------------

// Messages go where their queues are and where these have mirrors. So whoever is short of memory or
// disk has publishers of all nodes blocked. Nodes tell each other through their first shards.
void BrokerShard::alarm_changed() {
  const Shortage own{memory_alarm_, disk_alarm_};
  if (shard_.id().value == 0 && own != told_short_) {
    told_short_ = own;
    for (const NodeId node : peers_.up()) {
      if (node != shard_.node()) tell_alarm(node);
    }
  }
  for (auto& [id, connection] : connections_) connection->alarm_changed();
}

void BrokerShard::tell_alarm(NodeId node) {
  shard_.post(address_of(shard_.node(), shard_.id()), address_of(node, ShardId{0}),
              std::make_unique<PeerAlarm>(told_short_));
}

void BrokerShard::peer_alarm(const PeerAlarm& letter) {
  if (letter.from.node == shard_.node()) {
    peers_short_ = letter.shortage;
    alarm_changed();
    return;
  }
  peers_.set_shortage(letter.from.node, letter.shortage);
  share_peers_alarm();
}

// One shard adds them up, so that all hear of them in one order.
void BrokerShard::share_peers_alarm() {
  const Shortage now = peers_.shortage();
  if (now == peers_short_) return;
  peers_short_ = now;
  for (std::uint16_t shard = 0; shard < shards_; ++shard) {
    shard_.post(address_of(shard_.node(), shard_.id()), address_of(shard_.node(), ShardId{shard}),
                std::make_unique<PeerAlarm>(now));
  }
}

std::string_view BrokerShard::alarm_reason() const {
  const bool memory = memory_alarm_ || peers_short_.memory;
  const bool disk = disk_alarm_ || peers_short_.disk;
  if (memory && disk) return "low on memory & disk";
  return disk ? "low on disk" : "low on memory";
}

// --- cut off ------------------------------------------------------------------------------------

void BrokerShard::cut_off_changed(bool cut_off) {
  cut_off_ = cut_off;
  if (!cut_off) return;
  for (const std::uint64_t id : connection_ids()) {
    if (Connection* one = connection(id)) one->cut_off();
  }
}

// --- mirrored queues ----------------------------------------------------------------------------

void BrokerShard::line_made(runtime::Qid qid, runtime::ActorId channel, Channel& owner) {
  lines_.insert_or_assign({qid, channel}, &owner);
  if (!cut_off_) return;
  // By letter: the channel is in the middle of something.
  const runtime::Address self = address_of(shard_.node(), shard_.id());
  shard_.post(self, self, std::make_unique<CutOff>(std::nullopt));
}

void BrokerShard::line_ended(runtime::Qid qid, runtime::ActorId channel) {
  lines_.erase({qid, channel});
}

template <typename Tell>
void BrokerShard::tell_lines(runtime::Qid qid, Tell tell) {
  for (auto at = lines_.lower_bound({qid, {}}); at != lines_.end() && at->first.first == qid;
       ++at) {
    tell(*at->second);
  }
}

void BrokerShard::queue_changed(
    const std::shared_ptr<const cluster::metadata::QueueRecord>& record) {
  tell_lines(record->qid, [&](Channel& channel) { channel.queue_changed(record->qid); });
  departures_.queue_changed(*record);
  queue_calls_.queue_changed(*record);
}

void BrokerShard::queue_gone(const cluster::metadata::QueueRecord& record) {
  tell_lines(record.qid, [&](Channel& channel) { channel.queue_removed(record.qid); });
  departures_.queue_removed(record.qid);
  queue_calls_.queue_removed(record.qid);
}

// To be gone through where some may end meanwhile.
std::vector<std::uint64_t> BrokerShard::connection_ids() const {
  std::vector<std::uint64_t> ids;
  ids.reserve(connections_.size());
  for (const auto& [id, connection] : connections_) ids.push_back(id);
  return ids;
}

}  // namespace ringtail::broker
