// Derives the cluster's federation links from its upstreams and policies.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/bridge/bridge.h"
#include "broker/federation/upstream.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

// One exchange or queue that is fed from one upstream.
struct FederationLink {
  // Stable across nodes and restarts.
  std::string id() const;
  // A running link must be restarted when this changes.
  std::string version() const;
  // For the log and as the connection name.
  std::string description() const;
  // The options of its bridge, which leads to the local vhost.
  BridgeOptions bridge_options() const;
  // The node that runs it: a queue's master, or the upstream's owner. None: no node does.
  std::optional<runtime::NodeId> owner() const;

  std::shared_ptr<const cluster::metadata::ParameterRecord> parameter;  // the upstream's
  Upstream upstream;      // with the overrides of its set
  std::string overrides;  // those as JSON text; empty: none
  // Exactly one of these is set.
  std::shared_ptr<const cluster::metadata::ExchangeRecord> exchange;
  std::shared_ptr<const cluster::metadata::QueueRecord> queue;
  std::string name;
  std::string upstream_name;  // of the exchange or queue at the upstream
};

bool asks_for_federation(const cluster::metadata::EffectivePolicy* policy);

// Paused links are included. It walks all queues only if there is an upstream.
std::vector<FederationLink> federation_links(const cluster::metadata::View& view);

}  // namespace ringtail::broker
