// What declarations, bindings and placement need of their shard.
#pragma once

#include "broker/auth/access_control.h"
#include "broker/queue_client/traffic.h"
#include "broker/routing/chance.h"
#include "broker/routing/event_exchange.h"
#include "broker/routing/recent_history.h"
#include "broker/routing/route_table.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/service.h"

namespace ringtail::broker {

class DefinitionBudget;

// Owned by the shard, and used on its thread only.
struct TopologyServices {
  runtime::Shard& shard;
  const runtime::Config& config;
  const cluster::metadata::Store& view;
  cluster::metadata::Service& metadata;
  AccessControl& access;
  RouteTable& routes;
  EventExchange& events;
  RecentHistory& recent_history;
  Chance& chance;
  Traffic& traffic;
  DefinitionBudget& definitions;
};

}  // namespace ringtail::broker
