// The view rules of one quorum queue, driven without a store.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <string>

#include "cluster/metadata/views/view_rules.h"

namespace ringtail::cluster::metadata::quorum_group_fixture {

inline constexpr NodeId kA{1};
inline constexpr NodeId kB{2};
inline constexpr NodeId kC{3};

// A quorum queue on three nodes, led by A.
struct QuorumGroup {
  QuorumGroup() {
    for (const NodeId id : {kA, kB, kC}) set_node(id, true);
    queue.home = kA;
    queue.durable = true;
    queue.options.type = QueueType::kQuorum;
    view = *rules().first_view(queue);
  }
  ViewRules rules() { return {nodes, runtime::kSupportedLevel, last_mark}; }
  void set_node(NodeId id, bool up) {
    NodeEntry& entry = nodes[id];
    const Life life = entry.record == nullptr ? 1 : entry.record->life + (up ? 1 : 0);
    entry.record = std::make_shared<NodeRecord>(NodeRecord{
        .id = id, .name = std::to_string(id.value), .shards = 1, .life = life, .up = up});
    entry.queues_of_shard = {0};
  }
  void crash(NodeId id) {
    set_node(id, false);
    if (rules().end_membership(view, id)) rules().fail_over(queue, view);
  }
  void restart(NodeId id) {
    set_node(id, true);
    rules().fill_vacancy(view, true);
  }
  ChangeView request(ViewChangeKind kind, NodeId id, std::uint64_t length = 0) const {
    return {"", "", {}, view.epoch, view.revision, kind, id, nodes.at(id).record->life, length, 1};
  }
  bool ask(ViewChangeKind kind, NodeId id, std::uint64_t length = 0) {
    return rules().take_replica_state(view, *replica_event_of(request(kind, id, length)));
  }
  void offer(NodeId id, std::uint64_t length) {
    REQUIRE(rules().take_offer(view, request(ViewChangeKind::kOffer, id, length)));
  }
  // The master stops waiting for nodes that are down.
  void end_election() {
    REQUIRE(rules().change_member(queue, view, request(ViewChangeKind::kLead, master())));
  }
  void lose_third() {
    crash(kC);
    rules().confirm_lead(view);
  }
  NodeId master() const { return view.members.front().node; }

  NodeTable nodes;
  std::uint64_t last_mark = 0;
  QueueRecord queue = {};
  QueueView view = {};
};

}  // namespace ringtail::cluster::metadata::quorum_group_fixture
