// What connections and sessions need of their shard.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "broker/auth/authenticator.h"
#include "broker/auth/login_attempts.h"
#include "broker/queue_client/queue_client.h"
#include "broker/runtime/memory_account.h"
#include "broker/session/alarms.h"
#include "broker/session/connection/body_turns.h"
#include "broker/session/connection/connection_budget.h"
#include "broker/session/connection/connection_set.h"
#include "broker/session/reply_router.h"
#include "broker/session/tracer.h"
#include "broker/topology/services.h"

namespace ringtail::broker {

// Owned by the shard, and used on its thread only.
struct SessionServices : TopologyServices {
  runtime::Protocol protocol;  // whose counters `traffic` and `login_attempts` are
  QueueClientServices queues;
  Alarms& alarms;
  Authenticator& authenticator;
  BodyTurns& body_turns;
  ConnectionSet& connections;
  ConnectionBudget& connection_budget;
  runtime::MemoryPool& output_pool;
  LoginAttempts& login_attempts;
  ReplyRouter& replies;
  Tracer& tracer;
  std::map<std::string, VhostTraffic>& vhost_traffic;
  // While this is true, the node has not been declared down and knows all acknowledged metadata.
  std::function<bool()> holds_lease;
};

}  // namespace ringtail::broker
