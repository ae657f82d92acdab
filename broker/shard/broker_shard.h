// Wires together what one shard of a node runs: the metadata replica, the route table, the queues
// that live here and the connections that were handed to it, and passes cluster events to them.
// Made on the shard's thread when it starts, destroyed there when it stops.
//
// This header only declares the services. Include the header of each one that you use.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "broker/runtime/config/protocols.h"
#include "broker/runtime/letter.h"
#include "cluster/metadata/commands.h"
#include "cluster/metadata/view.h"

namespace ringtail::runtime {
struct Config;
class Shard;
}  // namespace ringtail::runtime

namespace ringtail::cluster {
class Lease;
class PeerWatcher;
}  // namespace ringtail::cluster

namespace ringtail::cluster::metadata {
class Service;
class Store;
}  // namespace ringtail::cluster::metadata

namespace ringtail::queue {
class QueueRegistry;
class Recovery;
}  // namespace ringtail::queue

namespace ringtail::queue::store {
struct StoreOptions;
class StoreShard;
}  // namespace ringtail::queue::store

namespace ringtail::broker {

class AccessControl;
class Alarms;
class Authenticator;
class BridgeRunner;
struct BudgetTallies;
class ClientDrain;
class ConnectionRegistry;
class ConnectionSet;
class DefinitionBudget;
class Departures;
class DiskMonitor;
class EventExchange;
class HoldMonitor;
class Listener;
struct LoginAttempts;
class MasterTransfers;
class MemoryMonitor;
class Moves;
struct NodeUsage;
class PeerCalls;
class Peers;
class PlacementReporter;
class QueueCalls;
class RouteTable;
struct SessionServices;
struct TopologyServices;
struct Traffic;
struct VhostTraffic;

class BrokerShard : public runtime::Actor, public cluster::metadata::Observer {
 public:
  // `lease`: the node's; null: it acts without. `tallies` null: each shard has whole budgets.
  BrokerShard(runtime::Shard& shard, const runtime::Config& config, std::uint16_t shards,
              const cluster::Lease* lease, const queue::store::StoreOptions& sizes,
              BudgetTallies* tallies = nullptr);
  ~BrokerShard() override;

  runtime::Shard& shard() { return shard_; }
  std::uint16_t shards() const { return shards_; }
  const runtime::Config& config() const { return config_; }
  const cluster::metadata::Store& view() const;
  cluster::metadata::Service& metadata();
  const SessionServices& services() const;
  // Parts of services(), for callers that need no more than these.
  const TopologyServices& topology() const;
  DefinitionBudget& definitions();
  bool holds_lease() const;

  RouteTable& routes();
  AccessControl& access();
  Authenticator& authenticator();
  EventExchange& events();
  queue::QueueRegistry& queues();
  queue::store::StoreShard& stores();
  queue::Recovery& recovery();
  QueueCalls& queue_calls();
  Moves& moves();
  PeerCalls& peer_calls();
  Departures& departures();
  const Peers& peers() const;
  const Alarms& alarms() const;
  ConnectionSet& connections();
  ClientDrain& client_drain();
  MasterTransfers& master_transfers();
  PlacementReporter& placement();
  BridgeRunner& bridges();
  // For shard 0: starts the shovels and federation links of all shards.
  void start_bridges();
  // By protocol.
  std::array<LoginAttempts, runtime::kProtocols>& login_attempts();
  // On shard 0: who is connected; null on the others.
  const ConnectionRegistry* registry() const;
  // On shard 0: what this node's replicas take; null on the others.
  const NodeUsage* usage() const;
  HoldMonitor* hold_monitor();
  // On shard 0, from the boot to the end: the monitors; null otherwise.
  void set_memory_monitor(MemoryMonitor* monitor) { memory_monitor_ = monitor; }
  MemoryMonitor* memory_monitor() { return memory_monitor_; }
  void set_disk_monitor(DiskMonitor* monitor) { disk_monitor_ = monitor; }
  DiskMonitor* disk_monitor() { return disk_monitor_; }

  // The links report the state of other nodes here (peer_events.h).
  cluster::PeerWatcher& peer_watcher();

  // `done` runs when every shard has handled the letters that this one has sent it so far.
  void await_shards(std::function<void()> done);

  // A change of the metadata on behalf of nobody's channel; `done` runs when every shard has it.
  // Queues are placed (placement.h). A patient one is never given up (cluster/metadata/service.h).
  void propose(cluster::metadata::Command command,
               std::function<void(const cluster::metadata::CommandResult&)> done,
               bool patient = false);

  // The same on behalf of a user, who is named in its events.
  void propose_for(const std::string& user, cluster::metadata::Command command,
                   std::function<void(const cluster::metadata::CommandResult&)> done);

  // What its clients do, by protocol. The broker's own work counts as AMQP 0-9-1.
  const std::array<Traffic, runtime::kProtocols>& traffic() const;
  // By vhost, as far as it was reported (ClientConnection::report_traffic()).
  const std::map<std::string, VhostTraffic>& vhost_traffic() const;

  // For shard 0: closes the connections of all shards, then runs `done`.
  void shut_down(std::function<void()> done);
  // On shard 0, while there is one; null otherwise.
  void set_listener(Listener* listener) { listener_ = listener; }
  Listener* listener() { return listener_; }
  // For shard 0: the node stops. What it leads of mirrored queues goes to other nodes, as far as
  // they have all of it; `done` runs when that is in force everywhere, or after kHandOverTimeoutMs.
  void hand_over(std::function<void()> done);

  // For shard 0: a connection of shard `from` has ended.
  void set_connection_ended(std::function<void(runtime::ShardId)> ended) {
    count_ended_ = std::move(ended);
  }

  void receive(runtime::LetterPtr letter) noexcept override;
  // Hands an exclusive queue to the connection that declared it; one whose owner went while it was
  // being declared is removed.
  void queue_added(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override;
  void queue_removed(const cluster::metadata::QueueRecord& record) override;
  // Whoever has to do with a mirrored queue hears of its next master.
  void queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record) override;
  void view_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& record,
                    bool one_of_many) override;
  // Connections of what is gone are closed; RabbitMQ's texts.
  void vhost_removed(const cluster::metadata::VhostRecord& record) override;
  void user_removed(const cluster::metadata::UserRecord& record) override;
  // Names of nodes, and that this one is drained.
  void node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& record) override;
  void node_removed(const cluster::metadata::NodeRecord& record) override;

 private:
  struct Parts;

  bool is_here(const cluster::metadata::QueueRecord& record) const;
  void use_changed(cluster::metadata::NodeUse use);

  runtime::Shard& shard_;
  const runtime::Config& config_;
  const std::uint16_t shards_;
  MemoryMonitor* memory_monitor_ = nullptr;
  DiskMonitor* disk_monitor_ = nullptr;
  Listener* listener_ = nullptr;
  std::function<void(runtime::ShardId)> count_ended_;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace ringtail::broker
