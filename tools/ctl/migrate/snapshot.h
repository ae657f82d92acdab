// The state of both brokers from which a migration is planned.
#pragma once

#include <array>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/connection_budget.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/migrate/remote.h"

namespace ringtail::ctl::migrate {

using Version = std::array<unsigned, 3>;
inline constexpr Version kRabbitMq4 = {4, 0, 0};

// Responses of the management API, without what a migration creates for itself.
struct BrokerSnapshot {
  Json overview;
  Json nodes;
  Json definitions;
  std::string user;
  std::string cluster_id;
  std::optional<Version> rabbitmq;  // none: it is Ringtail
  bool on_control_socket = false;

  const char* product() const { return rabbitmq ? "RabbitMQ" : "Ringtail"; }
  // Whether the name of an enabled plugin contains that text.
  bool has_plugin(std::string_view part) const;
};

struct Snapshot {
  BrokerSnapshot source;
  BrokerSnapshot destination;
  bool outbound = false;
  // Of the source.
  Json vhosts;
  Json queues;     // as from describe_queues()
  Json exchanges;  // with messages_delayed
  std::set<Name> consumed;
  Json feature_flags;            // of this cluster
  ConnectionBudget connections;  // of the remote broker

  const BrokerSnapshot& remote() const { return outbound ? destination : source; }
  const BrokerSnapshot& home() const { return outbound ? source : destination; }
};

runtime::Result<Snapshot> take_snapshot(const Brokers& brokers, const Settings& settings);

runtime::Result<std::string> read_cluster_id(Api& broker);
// All queues but the temporary ones, with message counts. RabbitMQ asks classic queues for these,
// whereas its ordinary listing has statistics that are seconds old. The counts of quorum queues lag
// in both.
runtime::Result<Json> count_queues(Api& broker);
// The same, with policies, bytes, consumers and the counts of streams where statistics have them.
runtime::Result<Json> describe_queues(Api& broker);
// The source's queues that have consumers; none if the source collects no statistics.
runtime::Result<std::set<Name>> consumed_queues(Api& source);
// The source's exchanges, with the number of messages that each delays.
runtime::Result<Json> delaying_exchanges(Api& source);

}  // namespace ringtail::ctl::migrate
