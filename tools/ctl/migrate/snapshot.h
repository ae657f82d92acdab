// The state of both brokers from which a migration is planned.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/migrate/source.h"

namespace ringtail::ctl::migrate {

// Responses of the management API.
struct BrokerSnapshot {
  Json overview;
  Json nodes;
  Json definitions;
  std::string user;
  std::string cluster_id;
};

struct Snapshot {
  BrokerSnapshot source;
  BrokerSnapshot destination;
  // Of the source.
  Json vhosts;
  Json queues;     // with message counts, and with policies and bytes where statistics have them
  Json exchanges;  // with messages_delayed
  std::set<Name> consumed;
  // Of the destination.
  Json feature_flags;
  bool on_control_socket = false;
};

runtime::Result<Snapshot> take_snapshot(Source& source, Api& destination);

// The source's queues that have consumers; none if the source collects no statistics.
runtime::Result<std::set<Name>> consumed_queues(Source& source);
// The source's exchanges, with the number of messages that each delays.
runtime::Result<Json> delaying_exchanges(Source& source);

}  // namespace ringtail::ctl::migrate
