#include "broker/http/views/stop_rule.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/placement/quorum_group.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueRecord;
using cluster::metadata::QueueView;

// Only those on nodes that serve.
struct StopRule::OtherReplicas {
  std::size_t in_sync = 0;
  std::size_t catching_up = 0;
  std::size_t paused = 0;  // they wait for sync_queue
};

const char* StopObstacle::name() const {
  constexpr std::array kNames = {"no_lease",    "cluster_majority", "last_replica", "majority",
                                 "min_in_sync", "election",         "catch_up"};
  return kNames.at(static_cast<std::size_t>(kind));
}

StopRule::StopRule(StopNode own, std::vector<StopNode> others, bool holds_lease)
    : own_(std::move(own)), others_(std::move(others)), holds_lease_(holds_lease) {}

std::size_t StopRule::data_nodes() const {
  return static_cast<std::size_t>(std::ranges::count(others_, false, &StopNode::witness)) +
         (own_.witness ? 0 : 1);
}

bool StopRule::is_only_data_node() const {
  return std::ranges::all_of(others_, &StopNode::witness);
}

std::optional<StopObstacle> StopRule::stale_knowledge() const {
  if (holds_lease_ || is_only_data_node()) return std::nullopt;
  return StopObstacle{
      StopObstacle::Kind::kNoLease, true,
      "The node is not in contact with a majority of nodes, so it cannot tell what depends on it",
      "Restore the contact, or check cluster_status and check_queues on another node."};
}

// A node that stops gracefully gives up its vote, except that witnesses never vote alone.
std::optional<StopObstacle> StopRule::cluster_obstacle() const {
  if (is_only_data_node()) return std::nullopt;
  const auto serving = std::ranges::count(others_, StopNode::State::kServing, &StopNode::state);
  const auto lost = std::ranges::count(others_, StopNode::State::kLost, &StopNode::state);
  const bool data_node_remains = std::ranges::any_of(others_, [](const StopNode& node) {
    return node.state == StopNode::State::kServing && !node.witness;
  });
  if (serving > lost && data_node_remains) return stale_knowledge();
  return StopObstacle{StopObstacle::Kind::kClusterMajority, true,
                      "The cluster would lose its majority if the target node is shut down",
                      advice_on_nodes()};
}

bool StopRule::is_unmirrored_here(const QueueRecord& queue) const {
  if (queue.home != own_.id || queue.exclusive()) return false;
  return is_only_data_node() || queue.view == nullptr || !cluster::metadata::wish_of(queue);
}

std::optional<StopObstacle> StopRule::queue_obstacle(const QueueRecord& queue) const {
  // An unmirrored queue that was moved keeps its view.
  if (is_only_data_node() || queue.view == nullptr || !cluster::metadata::wish_of(queue)) {
    return std::nullopt;
  }
  const QueueView& view = *queue.view;
  if (view.vacant() || view.elects) {
    if (view.needs_promotion() || std::ranges::count(view.electors(), own_.id) == 0) {
      return std::nullopt;
    }
    return StopObstacle{StopObstacle::Kind::kElection, true,
                        "needs this node's replica to elect a master", advice_on_nodes()};
  }
  // A replica that is not in sync also matters if the queue has too few without it.
  if (view.member_on(own_.id) == nullptr) return std::nullopt;
  const OtherReplicas replicas = other_replicas(view);
  const std::size_t minimum = cluster::metadata::wanted_in_sync(queue.options, queue.policy.get());
  const auto needed = std::max<std::size_t>({1, view.quorum, minimum});
  if (replicas.in_sync < needed) return shortage(queue, replicas, needed);
  if (queue.home != own_.id || replicas.catching_up == 0) return std::nullopt;
  return StopObstacle{StopObstacle::Kind::kCatchUp, true,
                      "has a replica that is catching up from this node",
                      "Wait for the synchronisation; explain_queue shows its progress."};
}

StopRule::OtherReplicas StopRule::other_replicas(const QueueView& view) const {
  OtherReplicas replicas;
  for (const StopNode& node : others_) {
    const auto* const member = view.member_on(node.id);
    if (member == nullptr || member->ended || node.state != StopNode::State::kServing) continue;
    ++(member->in_sync ? replicas.in_sync : member->waits ? replicas.paused : replicas.catching_up);
  }
  return replicas;
}

// How many replicas the other nodes have when all of them serve.
std::size_t StopRule::most_other_replicas(const QueueRecord& queue) const {
  using cluster::metadata::MirrorMode;
  const std::size_t nodes = data_nodes();
  if (queue.view->group_size != 0) return cluster::metadata::replicas_of(*queue.view, nodes) - 1;
  const auto wish = cluster::metadata::wish_of(queue).value_or(cluster::metadata::Mirrors{});
  switch (wish.mode) {
    case MirrorMode::kExactly:
      return std::clamp<std::size_t>(wish.count, 1, nodes) - 1;
    case MirrorMode::kMajority:
      return nodes / 2;
    case MirrorMode::kNodes:
      return static_cast<std::size_t>(std::ranges::count_if(others_, [&wish](const StopNode& node) {
        return !node.witness && std::ranges::count(wish.nodes, node.name) != 0;
      }));
    case MirrorMode::kAll:
      break;
  }
  return nodes - 1;
}

StopObstacle StopRule::shortage(const QueueRecord& queue, const OtherReplicas& replicas,
                                std::size_t needed) const {
  StopObstacle obstacle;
  if (replicas.in_sync == 0) {
    obstacle.kind = StopObstacle::Kind::kLastReplica;
    obstacle.problem = "would have no synchronised replica on a node in service";
  } else {
    const bool majority = replicas.in_sync < queue.view->quorum;
    obstacle.kind = majority ? StopObstacle::Kind::kQueueMajority : StopObstacle::Kind::kMinInSync;
    obstacle.problem = fmt::format("would keep {} of the {} synchronised replicas that {} needs",
                                   replicas.in_sync, majority ? queue.view->quorum : needed,
                                   majority ? "its majority" : "ha-min-in-sync");
  }
  // Each further replica makes the stop safer, even if there will never be enough.
  obstacle.waiting_helps =
      replicas.catching_up + replicas.paused > 0 || replicas.in_sync < most_other_replicas(queue);
  if (replicas.paused > 0) {
    obstacle.advice = "Run sync_queue: a replica waits for it.";
  } else if (obstacle.waiting_helps) {
    obstacle.advice = advice_on_nodes();
  } else {
    // Two replicas have a majority of two.
    const std::size_t enough = std::max<std::size_t>(needed + 1, queue.view->quorum > 0 ? 3 : 2);
    obstacle.advice = fmt::format(
        "Give it {} replicas ({}){}, or accept the interruption.", enough,
        data_nodes() < enough         ? "that needs more data nodes"
        : queue.view->group_size != 0 ? (queue.type().is_log ? "add_replica" : "add_member or grow")
                                      : "ha-mode and ha-params",
        obstacle.kind == StopObstacle::Kind::kMinInSync ? ", lower ha-min-in-sync" : "");
  }
  return obstacle;
}

std::string StopRule::advice_on_nodes() const {
  std::string advice;
  for (const StopNode& node : others_) {
    if (node.state == StopNode::State::kServing) continue;
    const char* const verb = node.state == StopNode::State::kLeaving   ? "Restart or revive"
                             : node.state == StopNode::State::kStopped ? "Start"
                                                                       : "Start or reconnect";
    advice += fmt::format("{}{} {}.", advice.empty() ? "" : " ", verb, node.name);
  }
  return advice.empty() ? "Wait for its replicas; explain_queue shows their state." : advice;
}

}  // namespace ringtail::broker::http
