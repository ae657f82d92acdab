#include "broker/http/views/queue_facts.h"

#include <algorithm>

#include "broker/http/views/queue_health.h"
#include "broker/http/views/replica_lag.h"
#include "broker/http/views/usage_rows.h"
#include "broker/routing/queue_features.h"
#include "broker/routing/route_table.h"
#include "broker/session/alarms.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/placement/move_rules.h"
#include "cluster/metadata/placement/room_text.h"
#include "cluster/metadata/queue_settings.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueRecord;

namespace {

// Whether another node would get a replica now, but for grace periods and disk space.
bool has_spare(const QueueRecord& queue, const ClusterNodes& nodes) {
  const bool all_known = std::ranges::all_of(
      holders_of(queue), [&nodes](runtime::NodeId id) { return nodes.find(id) != nullptr; });
  return all_known && next_step(wish_of(queue), *queue.view, nodes.data_nodes()).kind ==
                          cluster::metadata::PlacementStepKind::kJoin;
}

}  // namespace

FactReader::FactReader(Call& call) : call_(call), nodes_(call), holds_(read_holds(call, nodes_)) {
  Shortage own;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    own = {shard.alarms().memory(), shard.alarms().disk()};
    cut_off_ = shard.peers().is_cut_off();
    level_ = shard.view().feature_level();
    ledger_ = shard.view().ledger();
    shard.view().for_each_node([this](const auto& node) {
      if (!node->up && ledger_.awaits(node->id, node->life)) in_grace_.insert(node->id);
    });
    shard.view().for_each_vhost([this](const auto& vhost) {
      if (vhost->mode() != cluster::metadata::VhostMode::kServing)
        standby_vhosts_.insert(vhost->name);
    });
  });
  for (const ClusterNode& node : nodes_.all()) {
    const Shortage& shortage = node.own ? own : node.shortage;
    if (shortage.memory) alarms_.push_back({node.name, true});
    if (shortage.disk) alarms_.push_back({node.name, false});
  }
}

std::vector<HoldFacts> FactReader::holds_of(const QueueRecord& queue) const {
  std::vector<HoldFacts> found;
  for (const HoldFacts& one : holds_) {
    const Hold& hold = one.hold;
    const bool has_replica = queue.home == hold.node || queue.has_member_on(hold.node);
    if (hold.covers_vhost() ? hold.vhost == queue.vhost && has_replica : hold.qid == queue.qid) {
      found.push_back(one);
    }
  }
  return found;
}

bool FactReader::may_lack_replicas(const QueueRecord& queue) const {
  return (cut_off_ && queue.view != nullptr) || ledger_.queue(queue.qid).lacks_room ||
         trouble_of(queue, nodes_) != QueueTrouble::kNone;
}

ReplicaFacts FactReader::replicas_of(const QueueRecord& queue) const {
  ReplicaFacts facts;
  const QueueTrouble trouble = trouble_of(queue, nodes_);
  facts.needs_promotion = trouble == QueueTrouble::kNeedsPromotion;
  facts.down = facts.needs_promotion || trouble == QueueTrouble::kDown;
  if (const ClusterNode* const home = nodes_.find(queue.home)) facts.master = home->name;
  if (ledger_.queue(queue.qid).lacks_room)
    facts.no_room = describe_room(ledger_, queue, nodes_.data_nodes());
  if (queue.view == nullptr) {
    if (facts.down) facts.awaited.push_back(facts.master);
    return facts;
  }
  const auto& view = *queue.view;
  facts.mirrored = true;
  facts.minimum = wanted_in_sync(queue.options, queue.policy.get());
  facts.quorum = view.quorum;
  for (const ClusterNode& node : nodes_.all()) {
    const auto* const member = view.member_on(node.id);
    if (!node.running && (member != nullptr || view.former_on(node.id) != nullptr)) {
      facts.absent.push_back(node.name);
      if (in_grace_.contains(node.id) && has_spare(queue, nodes_)) {
        facts.grace_ms = std::max(facts.grace_ms, ledger_.node(node.id).capacity.grace_ms);
      }
    }
    if (member == nullptr) continue;
    if (member->in_sync && !member->ended && node.id != queue.home) {
      facts.mirrors.push_back(node.name);
    }
    if (!node.running && view.is_eligible(*member)) facts.awaited.push_back(node.name);
  }
  facts.slack = view.rule.usable_slack(facts.mirrors.size() + 1);
  return facts;
}

QueueFacts FactReader::declared(const QueueRecord& queue) const {
  QueueFacts facts;
  facts.options = cluster::metadata::merged(queue.options, queue.policy.get());
  facts.internal = queue.internal();
  facts.mqtt_session = queue.name.starts_with(cluster::metadata::kMqttSubscriptionPrefix);
  facts.standby = standby_vhosts_.contains(queue.vhost);
  facts.features = features_in_force(queue, level_);
  const auto arguments = runtime::as_bytes(queue.arguments);
  if (first_feature_argument(arguments)) {
    facts.feature_faults = feature_argument_faults(arguments, queue.policy.get());
    if (const auto* const early = first_argument_above(arguments, level_)) {
      facts.feature_faults.push_back(std::string(early->name) + " needs the feature flag " +
                                     runtime::kLevelFlags[early->level]);
    }
  }
  facts.replicas = replicas_of(queue);
  if (cut_off_) facts.cut_off_node = nodes_.own().name;
  return facts;
}

std::optional<QueueFacts> FactReader::served_here(const QueueRecord& queue) {
  if (queue.home != nodes_.own().id) return std::nullopt;
  QueueFacts facts = declared(queue);
  call_.on_shard(call_.nearest_shard(queue), [&](BrokerShard& shard) {
    const queue::ServedQueue* const process = served_queue(shard, queue.qid);
    if (process == nullptr) return;
    facts.stats = process->stats();
    facts.flow = process->flow_facts();
    facts.holders = process->holders();
    const auto& exchange = facts.options.dead_letter_exchange;
    facts.dead_letter_exchange_missing =
        exchange && shard.routes().find(queue.vhost, *exchange) == nullptr;
  });
  if (!facts.flow) return std::nullopt;
  facts.replicas.statuses = replica_statuses(queue, facts.flow->replicas, nodes_);
  return facts;
}

}  // namespace ringtail::broker::http
