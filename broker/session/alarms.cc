#include "broker/session/alarms.h"

#include <memory>
#include <utility>

namespace ringtail::broker {

Alarms::Alarms(runtime::Shard& shard, std::uint16_t shards, Peers& peers,
               std::uint64_t memory_limit, std::function<void()> on_changed)
    : shard_(shard),
      shards_(shards),
      peers_(peers),
      on_changed_(std::move(on_changed)),
      memory_limit_(memory_limit) {}

std::string_view Alarms::reason() const {
  const bool memory = own_.memory || of_peers_.memory;
  const bool disk = own_.disk || of_peers_.disk;
  if (memory && disk) return "low on memory & disk";
  return disk ? "low on disk" : "low on memory";
}

bool Alarms::exempt(std::uint64_t bytes, std::uint64_t limit) {
  if (exempt_bytes_ + bytes > limit) return false;
  exempt_bytes_ += bytes;
  return true;
}

void Alarms::raise_memory_alarm() {
  own_.memory = true;
  post(shard_.node(), 0, std::make_unique<CheckMemory>());
}

void Alarms::handle(const MemoryAlarm& letter) {
  own_.memory = letter.on;
  memory_limit_ = letter.limit;
  changed();
}

void Alarms::handle(const DiskAlarm& letter) {
  own_.disk = letter.on;
  changed();
}

void Alarms::handle(const PeerAlarm& letter) {
  if (letter.from.node == shard_.node()) {
    of_peers_ = letter.shortage;
    return changed();
  }
  peers_.set_shortage(letter.from.node, letter.shortage);
  share_peer_alarms();
  share_holds(letter.from.node, letter.holds);
}

void Alarms::handle(NodeHolds& letter) {
  if (holds_.replace(letter.node, std::move(letter.holds))) on_changed_();
}

void Alarms::set_own_holds(std::vector<Hold> holds) {
  own_holds_ = std::move(holds);
  share_holds(shard_.node(), own_holds_);
  if (!local_) announce_to_all();
}

void Alarms::peer_changed(runtime::NodeId node, bool up) {
  if (shard_.id().value != 0) return;
  if (up) {
    if (announced_.any() || !own_holds_.empty()) announce(node);
    return;
  }
  share_peer_alarms();
  share_holds(node, {});
}

void Alarms::changed() {
  if (!any()) exempt_bytes_ = 0;
  if (shard_.id().value == 0 && !local_ && own_ != announced_) {
    announced_ = own_;
    announce_to_all();
  }
  on_changed_();
}

void Alarms::announce(runtime::NodeId node) {
  auto letter = std::make_unique<PeerAlarm>(announced_);
  letter->holds = own_holds_;
  post(node, 0, std::move(letter));
}

void Alarms::announce_to_all() {
  for (const runtime::NodeId node : peers_.up()) {
    if (node != shard_.node()) announce(node);
  }
}

void Alarms::share_holds(runtime::NodeId node, std::vector<Hold> holds) {
  if (holds.empty() && holding_nodes_.erase(node) == 0) return;
  if (!holds.empty()) holding_nodes_.insert(node);
  for (Hold& hold : holds) hold.node = node;
  for (std::uint16_t shard = 0; shard < shards_; ++shard) {
    post(shard_.node(), shard, std::make_unique<NodeHolds>(node, holds));
  }
}

// One shard adds them up, so that all shards see the changes in the same order.
void Alarms::share_peer_alarms() {
  const Shortage now = peers_.shortage();
  if (now == of_peers_) return;
  of_peers_ = now;
  for (std::uint16_t shard = 0; shard < shards_; ++shard) {
    post(shard_.node(), shard, std::make_unique<PeerAlarm>(now));
  }
}

void Alarms::post(runtime::NodeId node, std::uint16_t shard, runtime::LetterPtr letter) {
  shard_.post(broker_address(shard_.node(), shard_.id()),
              broker_address(node, runtime::ShardId{shard}), std::move(letter));
}

}  // namespace ringtail::broker
