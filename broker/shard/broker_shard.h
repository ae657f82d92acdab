// Wires together what one shard of a node runs: the metadata replica, the route table, the queues
// that live here and the connections that were handed to it, and passes cluster events to them.
// Made on the shard's thread when it starts, destroyed there when it stops.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/queue_client/queue_calls.h"
#include "broker/routing/dead_letters.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/net.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/tls/tls_stream.h"
#include "broker/session/connection/connection_registry.h"
#include "broker/session/services.h"
#include "broker/shard/hand_over.h"
#include "broker/shard/peer_calls.h"
#include "cluster/link/peer_watcher.h"
#include "cluster/liveness.h"
#include "cluster/metadata/service.h"
#include "queue/registry/queue_registry.h"
#include "queue/registry/recovery.h"

namespace ringtail::broker {

struct BudgetTallies;
class BridgeRunner;
class BrokerStreamCodec;
class ClientIds;
class ClientIntake;
class DiskMonitor;
class Listener;
class MemoryMonitor;
class Moves;
class RetainedIndexes;
class WillKeepers;

struct TrimMemory : runtime::Letter {
  TrimMemory() : Letter(kTrimMemory) {}
};
struct ShutDown : runtime::Letter {
  ShutDown() : Letter(kShutDown) {}
};
struct ShutDownDone : runtime::Letter {
  ShutDownDone() : Letter(kShutDownDone) {}
};
struct PeerChanged : runtime::Letter {
  PeerChanged(BrokerLetterKind what, runtime::NodeId peer) : Letter(what), node(peer) {}
  runtime::NodeId node;
};

struct CutOff : runtime::Letter {
  explicit CutOff(std::optional<bool> on) : Letter(kCutOff), cut_off(on) {}
  std::optional<bool> cut_off;  // none: a shard reminds itself, and its present state counts
};

class BrokerShard : public runtime::Actor,
                    public cluster::metadata::Observer,
                    public cluster::PeerWatcher {
 public:
  // `lease`: the node's; null: it acts without. `tallies` null: each shard has whole budgets.
  BrokerShard(runtime::Shard& shard, const runtime::Config& config, std::uint16_t shards,
              const cluster::Lease* lease = nullptr, const queue::store::StoreOptions& sizes = {},
              BudgetTallies* tallies = nullptr);
  ~BrokerShard() override;

  runtime::Shard& shard() { return shard_; }
  std::uint16_t shards() const { return shards_; }
  const runtime::Config& config() const { return config_; }
  const cluster::metadata::Store& view() const { return metadata_.store(); }
  cluster::metadata::Service& metadata() { return metadata_; }
  const SessionServices& services() const { return services_; }
  RouteTable& routes() { return routes_; }
  AccessControl& access() { return access_; }
  Authenticator& authenticator() { return authenticator_; }
  EventExchange& events() { return events_; }
  queue::QueueRegistry& queues() { return queues_; }
  queue::store::StoreShard& stores() { return stores_; }
  queue::Recovery& recovery() { return recovery_; }
  QueueCalls& queue_calls() { return queue_calls_; }
  Moves& moves() { return *moves_; }
  PeerCalls& peer_calls() { return peer_calls_; }
  Departures& departures() { return departures_; }
  const Peers& peers() const { return peers_; }
  const Alarms& alarms() const { return alarms_; }
  ConnectionSet& connections() { return connections_; }
  BridgeRunner& bridges() { return *bridges_; }
  // For shard 0: starts the shovels and federation links of all shards.
  void start_bridges();
  // By protocol.
  std::array<LoginAttempts, runtime::kProtocols>& login_attempts() { return login_attempts_; }
  // On shard 0: who is connected; null on the others.
  const ConnectionRegistry* registry() const { return registry_.get(); }
  // On shard 0, from the boot to the end: the monitors; null otherwise.
  void set_memory_monitor(MemoryMonitor* monitor) { memory_monitor_ = monitor; }
  MemoryMonitor* memory_monitor() { return memory_monitor_; }
  void set_disk_monitor(DiskMonitor* monitor) { disk_monitor_ = monitor; }
  DiskMonitor* disk_monitor() { return disk_monitor_; }

  // --- other nodes ---
  // No letter from that node comes to this shard any more, none from it arrives: everything of it
  // ends as if it had said so, and what was asked of it is answered. Takes effect when the letters
  // that came from it before have been handled, within this turn or the next; the links begin
  // nothing new with the node before that.
  void peer_down(runtime::NodeId node);
  // Letters reach it again; it knows nothing of what was before.
  void peer_up(runtime::NodeId node);
  void peer_up(runtime::NodeId node, cluster::NodeLife) noexcept override { peer_up(node); }
  void peer_down(runtime::NodeId node, cluster::NodeLife) noexcept override { peer_down(node); }
  void peer_congested(runtime::NodeId node, bool congested) noexcept override;
  // Nobody has said that it is down, but it is as good as that for whoever waits for it.
  void peer_reached(runtime::NodeId node, bool reached) noexcept override;

  // A change of the metadata on behalf of nobody's channel; `done` runs when every shard has it.
  // Queues are placed (placement.h). A patient one is never given up (cluster/metadata/service.h).
  void propose(cluster::metadata::Command command,
               std::function<void(const cluster::metadata::CommandResult&)> done,
               bool patient = false);

  // The same on behalf of a user, who is named in its events.
  void propose_for(const std::string& user, cluster::metadata::Command command,
                   std::function<void(const cluster::metadata::CommandResult&)> done);

  // What its clients do, by protocol. The broker's own work counts as AMQP 0-9-1.
  const std::array<Traffic, runtime::kProtocols>& traffic() const { return traffic_by_protocol_; }
  // By vhost, as far as it was reported (ClientConnection::report_traffic()).
  const std::map<std::string, VhostTraffic>& vhost_traffic() const { return vhost_traffic_; }

  // For shard 0: all shards have closed their connections.
  void set_shut_down_done(std::function<void()> done) { shut_down_done_ = std::move(done); }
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
  // Connections of what is gone are closed; RabbitMQ's texts.
  void vhost_removed(const cluster::metadata::VhostRecord& record) override;
  void user_removed(const cluster::metadata::UserRecord& record) override;
  // Names of nodes, and that this one is drained.
  void node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& record) override;
  void node_removed(const cluster::metadata::NodeRecord& record) override;

 private:
  TopologyServices topology_services(runtime::Protocol protocol = runtime::Protocol::kAmqp091);
  SessionServices session_services(runtime::Protocol protocol);
  void post_to(runtime::ShardId shard, runtime::LetterPtr letter);
  bool is_here(const cluster::metadata::QueueRecord& record) const;
  void set_watermark(std::uint64_t watermark);
  void alarm_changed();
  void publish_alarm(const char* source, bool on, bool& published);
  void peer_changed(runtime::NodeId node, bool up);
  void use_changed(cluster::metadata::NodeUse use);
  void congestion_changed(runtime::NodeId node, bool congested);
  void reach_changed(runtime::NodeId node, bool reached);
  void cut_off_changed(bool cut_off);
  void link_added();
  void shut_down();
  void report_shut_down_if_done();

  runtime::Shard& shard_;
  const runtime::Config& config_;
  const std::uint16_t shards_;
  const cluster::Lease* const lease_;  // null: it acts without
  Peers peers_{shard_.node()};
  cluster::metadata::Service metadata_;
  std::array<Traffic, runtime::kProtocols> traffic_by_protocol_;
  Traffic& traffic_ = traffic_by_protocol_[0];
  std::map<std::string, VhostTraffic> vhost_traffic_;
  RouteTable routes_;
  AccessControl access_;
  Authenticator authenticator_{shard_, config_, metadata_.store(), access_};
  EventExchange events_{shard_, config_, routes_};
  std::unique_ptr<ConnectionRegistry> registry_;  // on shard 0
  RecentHistory recent_history_;
  Chance chance_{shard_.env().rng().next()};
  Alarms alarms_;
  std::unique_ptr<DefinitionBudget> definitions_;
  ConnectionBudget connection_budget_;
  Tracer tracer_{topology_services(), alarms_};
  DeadLetters dead_letters_;
  BodyTurns body_turns_{shard_.env().timers()};
  queue::store::StoreShard stores_;
  std::unique_ptr<BrokerStreamCodec> stream_codec_;
  queue::QueueRegistry queues_;
  queue::Recovery recovery_;
  QueueCalls queue_calls_{shard_};
  PeerCalls peer_calls_{shard_, peers_};
  Departures departures_{shard_, metadata_.store(), peers_};
  LinkIndex links_{[this] { link_added(); }};
  ReplyRouter replies_{shard_, shards_, peers_};
  std::array<LoginAttempts, runtime::kProtocols> login_attempts_;
  std::unique_ptr<ClientIds> client_ids_;  // on shard 0
  std::unique_ptr<RetainedIndexes> retained_;
  HandOver hand_over_;
  MemoryMonitor* memory_monitor_ = nullptr;
  DiskMonitor* disk_monitor_ = nullptr;
  Listener* listener_ = nullptr;
  std::uint64_t next_request_ = 1;
  std::unordered_map<std::uint64_t, std::function<void(const cluster::metadata::CommandResult&)>>
      proposals_;
  runtime::TlsHandshakes tls_handshakes_;
  std::unique_ptr<runtime::Timer> shut_down_timer_;
  std::function<void()> shut_down_done_;
  std::uint16_t shards_shut_down_ = 0;
  bool memory_alarm_published_ = false;
  bool disk_alarm_published_ = false;
  std::function<void(runtime::ShardId)> count_ended_;
  // Last: the connections use all of the above until they are destroyed.
  const std::array<SessionServices, runtime::kProtocols> services_by_protocol_;
  const SessionServices& services_ = services_by_protocol_[0];
  std::unique_ptr<ClientIntake> intake_;
  std::unique_ptr<Moves> moves_;
  std::unique_ptr<WillKeepers> wills_;
  ConnectionSet connections_{shard_, [this] { report_shut_down_if_done(); }};
  std::unique_ptr<BridgeRunner> bridges_;  // they use connections
};

}  // namespace ringtail::broker
