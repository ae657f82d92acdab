#include "broker/shard/broker_shard.h"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>

#include "broker/auth/external_permissions.h"
#include "broker/filter/broker_stream_codec.h"
#include "broker/move/moves.h"
#include "broker/mqtt_cluster/client_ids.h"
#include "broker/mqtt_cluster/retained_indexes.h"
#include "broker/mqtt_cluster/will_keepers.h"
#include "broker/queue_client/queue_calls.h"
#include "broker/routing/dead_letters.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/os/allocator.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/stray_letter.h"
#include "broker/runtime/tls/tls_stream.h"
#include "broker/session/connection/connection_registry.h"
#include "broker/session/services.h"
#include "broker/shard/bridge_runner.h"
#include "broker/shard/budget_tallies.h"
#include "broker/shard/client_drain.h"
#include "broker/shard/client_intake.h"
#include "broker/shard/disk_monitor.h"
#include "broker/shard/hand_over.h"
#include "broker/shard/holds/hold_monitor.h"
#include "broker/shard/listener.h"
#include "broker/shard/master_transfers.h"
#include "broker/shard/memory_monitor.h"
#include "broker/shard/peer_calls.h"
#include "broker/shard/peer_events.h"
#include "broker/shard/placement_reporter.h"
#include "broker/shard/shard_barrier.h"
#include "broker/shard/shard_letters.h"
#include "broker/shard/shard_shutdown.h"
#include "broker/standby/standby_runner.h"
#include "broker/topology/argument_warnings.h"
#include "broker/topology/definition_budget.h"
#include "broker/topology/placement.h"
#include "cluster/liveness.h"
#include "cluster/metadata/service.h"
#include "queue/registry/queue_registry.h"
#include "queue/registry/recovery.h"

namespace ringtail::broker {

using cluster::metadata::Command;
using cluster::metadata::CommandResult;
using cluster::metadata::DeleteQueue;
using cluster::metadata::DeletionCause;
using cluster::metadata::Proposed;
using cluster::metadata::QueueRecord;
using runtime::Protocol;
using runtime::ShardId;

namespace {

// Paging must free memory well before the watermark blocks publishers.
std::uint64_t memory_budget(const runtime::Config& config, std::uint64_t watermark) {
  return std::min(config.queue_memory_budget, watermark / 4);
}

void set_memory_limits(queue::store::MemoryBudget& budget, const runtime::Config& config,
                       std::uint64_t watermark, bool alarm) {
  budget.pools().set_watermark(watermark);
  const double short_above = config.paging_ratio * static_cast<double>(watermark);
  budget.set_limits(memory_budget(config, alarm ? watermark / 4 : watermark),
                    config.paging_ratio > 1 ? UINT64_MAX : static_cast<std::uint64_t>(short_above));
}

queue::store::StoreOptions configured(queue::store::StoreOptions options,
                                      const runtime::Config& config, std::uint16_t shards,
                                      const runtime::Disk& disk) {
  options.journal.sync_interval_ms = config.sync_interval_ms;
  options.memory_budget_bytes = memory_budget(config, config.memory_high_watermark);
  // A node may start with a watermark of 0, and its replicas must still synchronise.
  constexpr std::uint64_t kSyncBytesMin = 4096;
  options.sync_bytes = std::max(options.memory_budget_bytes / 8 / shards, kSyncBytesMin);
  // A start reads the journals into memory.
  options.journal.files_max = options.memory_budget_bytes / shards / options.journal.file_size_max;
  constexpr std::uint64_t kUnusedFilesBytes = 20 * 1024 * 1024;  // one file of each shard
  options.journal.unused_file_size = kUnusedFilesBytes / shards;
  // Busy queues get a fifth of the descriptors, beside the 60 % that idle ones may keep open.
  const std::uint64_t busy = std::max<std::uint64_t>(disk.descriptor_limit() / 20 / shards, 4);
  options.busy_files_max = std::min<std::uint64_t>(options.busy_files_max, busy);
  options.scrub_interval_ms = config.scrub_interval_s * 1000;
  options.scrub_bytes_per_s = config.scrub_bytes_per_s / shards;
  options.deleted = {config.deleted_queues_retention_s * 1000, config.deleted_queues_max_size,
                     config.deleted_queues_max_count, config.disk_free_limit};
  return options;
}

cluster::metadata::ChangeView view_command(const QueueRecord& record,
                                           const gm::ViewChange& change) {
  cluster::metadata::ChangeView command;
  command.vhost = record.vhost;
  command.name = record.name;
  command.qid = record.qid;
  command.epoch = change.epoch;
  command.revision = change.revision;
  command.kind = change.kind;
  command.length = change.length;
  command.joined = change.member.joined;
  command.node = change.member.node;
  command.life = change.member.life;
  return command;
}

// The fence names the node that decides. A replica that a start has restored has an expiry timer
// too, and must not pass for the master.
DeleteQueue fenced_deletion(const QueueRecord& record, DeletionCause cause, runtime::NodeId self,
                            const cluster::metadata::View& view) {
  const auto own = view.node(self);
  return {record.vhost, record.name, record.qid, cause,
          cluster::metadata::Fence{self, own == nullptr ? 0 : own->life, record.latest_epoch()}};
}

}  // namespace

// The shard's services, in the order of their construction, and the callbacks that connect them.
struct BrokerShard::Parts {
  Parts(runtime::Shard& own_shard, const runtime::Config& settings, std::uint16_t shard_count,
        const cluster::Lease* node_lease, const queue::store::StoreOptions& sizes,
        BudgetTallies* tallies);

  TopologyServices topology_services(Protocol protocol = Protocol::kAmqp091);
  SessionServices session_services(Protocol protocol);
  void set_watermark(std::uint64_t watermark);
  void limit_memory(std::uint64_t watermark);
  // `done` may be null.
  void propose(Command command, std::function<void(const CommandResult&)> done,
               bool patient = false);
  void alarm_changed();
  void publish_alarm(const char* source, bool on, bool& published);
  void link_added();

  runtime::Shard& shard;
  const runtime::Config& config;
  const std::uint16_t shards;
  const cluster::Lease* const lease;  // null: it acts without
  Peers peers{shard.node()};
  cluster::metadata::Service metadata;
  std::array<Traffic, runtime::kProtocols> traffic_by_protocol;
  Traffic& traffic = traffic_by_protocol[0];
  std::map<std::string, VhostTraffic> vhost_traffic;
  RouteTable routes;
  AccessControl access;
  Authenticator authenticator{shard, config, metadata.store(), access};
  EventExchange events{shard, config, routes};
  std::unique_ptr<ConnectionRegistry> registry;  // on shard 0
  RecentHistory recent_history;
  Chance chance{shard.env().rng().next()};
  Alarms alarms;
  std::unique_ptr<DefinitionBudget> definitions;
  ConnectionBudget connection_budget;
  Tracer tracer{topology_services(), alarms};
  DeadLetters dead_letters;
  BodyTurns body_turns{shard.env().timers()};
  UsageMeter usage_meter{shard, alarms.holds()};  // queues report to it until they are destroyed
  queue::store::StoreShard stores;
  std::unique_ptr<BrokerStreamCodec> stream_codec;
  queue::QueueRegistry queues;
  queue::Recovery recovery;
  QueueCalls queue_calls{shard};
  PeerCalls peer_calls{shard, peers};
  Departures departures{shard, metadata.store(), peers};
  MasterBarrier master_barrier{shard, metadata.store(), peers};
  WorkBudget work_budget{shard};
  LinkIndex links{[this] { link_added(); }};
  ReplyRouter replies{shard, shards, peers};
  std::array<LoginAttempts, runtime::kProtocols> login_attempts;
  std::unique_ptr<ClientIds> client_ids;  // on shard 0
  std::unique_ptr<RetainedIndexes> retained;
  HandOver hand_over;
  std::uint64_t next_request = 1;
  std::unordered_map<std::uint64_t, std::function<void(const cluster::metadata::CommandResult&)>>
      proposals;
  runtime::TlsHandshakes tls_handshakes;
  ShardShutdown shutdown{shard, shards};
  ShardBarrier barrier{shard, shards};
  bool memory_alarm_published = false;
  bool disk_alarm_published = false;
  // Last: the connections use all of the above until they are destroyed.
  const std::array<SessionServices, runtime::kProtocols> services_by_protocol;
  const SessionServices& services = services_by_protocol[0];
  std::unique_ptr<ClientIntake> intake;
  std::unique_ptr<Moves> moves;
  PeerEvents peer_events{services, peers, queues, queue_calls, peer_calls, *moves};
  std::unique_ptr<WillKeepers> wills;
  std::unique_ptr<standby::StandbyRunner> standbys;  // some connections use it
  ConnectionSet connections{shard, [this] { shutdown.report_if_done(); }};
  std::unique_ptr<BridgeRunner> bridges;  // they use connections
  std::unique_ptr<ClientDrain> client_drain;
  std::unique_ptr<MasterTransfers> master_transfers;
  std::unique_ptr<PlacementReporter> placement;
  std::unique_ptr<HoldMonitor> hold_monitor;  // on shard 0
};

BrokerShard::Parts::Parts(runtime::Shard& own_shard, const runtime::Config& settings,
                          std::uint16_t shard_count, const cluster::Lease* node_lease,
                          const queue::store::StoreOptions& sizes, BudgetTallies* tallies)
    : shard(own_shard),
      config(settings),
      shards(shard_count),
      lease(node_lease),
      metadata(shard, ShardId{shards}),
      routes(metadata.store(), shard.node(), &shard.env().clock()),
      access(metadata.store()),
      recent_history(shard, metadata.store(), routes, shards),
      alarms(shard, shards, peers, config.memory_high_watermark, [this] { alarm_changed(); }),
      definitions(std::make_unique<DefinitionBudget>(
          shard, shards, metadata.store(), tallies == nullptr ? nullptr : &tallies->definitions)),
      connection_budget({tallies == nullptr ? nullptr : &tallies->connections, shard.id()}),
      dead_letters(shard, metadata.store(), routes, recent_history, traffic),
      stores(shard, config.data_dir, configured(sizes, config, shards, shard.env().disk())),
      stream_codec(std::make_unique<BrokerStreamCodec>(config.mqtt.exchange)),
      queues(
          shard, metadata.store(),
          [this](const std::shared_ptr<const QueueRecord>& record, DeletionCause cause,
                 std::function<void()> done) {
            propose(
                fenced_deletion(*record, cause, shard.node(), metadata.store()),
                [done = std::move(done)](const CommandResult&) { done(); }, true);
          },
          dead_letters, &stores,
          [this](const QueueRecord& record, const gm::ViewChange& change) {
            propose(view_command(record, change), nullptr);
          },
          lease == nullptr ? std::function<bool()>()
                           : [&clock = shard.env().clock(),
                              node_lease] { return node_lease->valid(clock.boot_ms()); }),
      recovery(shard, shards, metadata.store(), queues, stores),
      tls_handshakes(shard.env(), config.tls.handshake_timeout_ms, runtime::kTlsHandshakesMax),
      services_by_protocol{session_services(Protocol::kAmqp091), session_services(Protocol::kMqtt),
                           session_services(Protocol::kStomp), session_services(Protocol::kAmqp10),
                           session_services(Protocol::kStream)},
      intake(std::make_unique<ClientIntake>(services_by_protocol, tls_handshakes, shards)),
      moves(std::make_unique<Moves>(services, queue_calls)) {}

TopologyServices BrokerShard::Parts::topology_services(Protocol protocol) {
  Traffic& counters = traffic_by_protocol.at(index_of(protocol));
  return {shard,  config,         metadata.store(), metadata, access,      routes,
          events, recent_history, chance,           counters, *definitions};
}

SessionServices BrokerShard::Parts::session_services(Protocol protocol) {
  const TopologyServices topology = topology_services(protocol);
  return {topology,
          protocol,
          {shard, metadata.store(), peers, links, departures, topology.traffic, master_barrier,
           work_budget},
          alarms,
          authenticator,
          body_turns,
          connections,
          connection_budget,
          stores.memory().pools().output,
          login_attempts.at(index_of(protocol)),
          replies,
          tracer,
          vhost_traffic,
          [this] { return lease == nullptr || lease->valid(shard.env().clock().boot_ms()); }};
}

// Operators lower the watermark to pause publishers, which must not make the budgets refuse them.
void BrokerShard::Parts::set_watermark(std::uint64_t watermark) {
  constexpr std::uint64_t kBudgetMinBytes = std::uint64_t{64} * 1024 * 1024;
  const std::uint64_t limit =
      std::max(std::max(watermark, config.memory_high_watermark) / 2, kBudgetMinBytes);
  definitions->set_limit(limit);
  connection_budget.set_limit(limit);
  limit_memory(watermark);
  if (hold_monitor != nullptr) {
    hold_monitor->set_memory_budget(std::max(watermark, config.memory_high_watermark) / 2);
  }
}

// An alarm stops only publishers, so the budgets of consumers and of paging shrink while it lasts.
void BrokerShard::Parts::limit_memory(std::uint64_t watermark) {
  constexpr std::uint64_t kWatermarkMinBytes = std::uint64_t{128} * 1024 * 1024;
  set_memory_limits(stores.memory(), config, watermark, alarms.memory());
  runtime::MemoryPools& pools = stores.memory().pools();
  pools.read_ceiling = std::max({watermark, config.memory_high_watermark, kWatermarkMinBytes});
  const std::uint64_t bytes = pools.read_ceiling / (alarms.memory() ? 4 : 1);
  pools.queue_deliveries.set_limit(bytes / 2);
  pools.output.set_limit(bytes / 4);
}

void BrokerShard::Parts::propose(Command command, std::function<void(const CommandResult&)> done,
                                 bool patient) {
  auto letter = std::make_unique<cluster::metadata::Propose>();
  if (done) letter->request = next_request++;
  if (auto* declared = std::get_if<cluster::metadata::DeclareQueue>(&command)) {
    ++traffic.queues_declared;
    const bool spread = declared->fewest_queues;
    *declared = placed(services, std::move(declared->record));
    declared->fewest_queues |= spread;
  }
  letter->command = std::move(command);
  letter->patient = patient;
  if (done) proposals[letter->request] = std::move(done);
  shard.post(broker_address(shard.node(), shard.id()), metadata.owner(), std::move(letter));
}

void BrokerShard::Parts::alarm_changed() {
  limit_memory(alarms.memory_limit());
  connections.for_each([](ClientConnection& one) { one.alarm_changed(); });
  publish_alarm("memory", alarms.memory(), memory_alarm_published);
  publish_alarm("disk", alarms.disk(), disk_alarm_published);
}

void BrokerShard::Parts::publish_alarm(const char* source, bool on, bool& published) {
  if (shard.id().value != 0 || std::exchange(published, on) == on) return;
  amqp::FieldTable headers;
  headers.set("source", source);
  events.publish(on ? "alarm.set" : "alarm.cleared", std::move(headers), {});
}

// By letter: the session is in the middle of something.
void BrokerShard::Parts::link_added() {
  if (peers.is_cut_off()) post_to_shard(shard, shard.id(), std::make_unique<CutOff>(std::nullopt));
}

BrokerShard::BrokerShard(runtime::Shard& shard, const runtime::Config& config, std::uint16_t shards,
                         const cluster::Lease* lease, const queue::store::StoreOptions& sizes,
                         BudgetTallies* tallies)
    : shard_(shard),
      config_(config),
      shards_(shards),
      parts_(std::make_unique<Parts>(shard, config, shards, lease, sizes, tallies)) {
  parts_->client_drain = std::make_unique<ClientDrain>(*this);
  parts_->master_transfers = std::make_unique<MasterTransfers>(*this);
  parts_->placement = std::make_unique<PlacementReporter>(*this);
  parts_->queues.set_await_claims(
      [this](queue::Waiter& waiter) { parts_->master_barrier.await_claims(waiter); });
  parts_->metadata.set_on_applied([this] { parts_->master_barrier.metadata_applied(); });
  parts_->queues.set_stream_codec(*parts_->stream_codec);
  parts_->usage_meter.watch(parts_->queues);
  parts_->stores.on_usage_changed([&meter = parts_->usage_meter](auto qid) { meter.changed(qid); });
  if (shard.id().value == 0) {
    parts_->hold_monitor = std::make_unique<HoldMonitor>(parts_->services);
    parts_->metadata.store().add_observer(*parts_->hold_monitor);
  }
  parts_->set_watermark(parts_->alarms.memory_limit());
  // Blocking publishers would not relieve a witness.
  if (config.cluster.witness) parts_->alarms.keep_local();
  shard_.add(kBrokerShardActor, *this);
  parts_->peers.set_name(shard_.node(), config.node_name);
  parts_->metadata.store().add_observer(*parts_->definitions);
  parts_->metadata.store().add_observer(*this);
  parts_->metadata.store().add_observer(parts_->events);
  parts_->bridges = std::make_unique<BridgeRunner>(
      *this,
      BridgeServices{parts_->services, parts_->tls_handshakes, parts_->services.holds_lease});
  parts_->metadata.store().add_observer(*parts_->bridges);
  parts_->standbys = std::make_unique<standby::StandbyRunner>(
      parts_->services, shards, parts_->queue_calls, parts_->tls_handshakes,
      [this](Command command, auto done) { propose(std::move(command), std::move(done)); });
  parts_->intake->on_tunnel(
      std::bind_front(&standby::StandbyRunner::accept, parts_->standbys.get()));
  parts_->retained = std::make_unique<RetainedIndexes>(RetainedServices{
      shard, parts_->queues, parts_->alarms, parts_->metadata.store(), parts_->master_barrier});
  parts_->metadata.store().add_observer(*parts_->retained);
  parts_->wills = std::make_unique<WillKeepers>(parts_->services, parts_->queues);
  parts_->metadata.store().add_observer(*parts_->wills);
  if (shard.id().value == 0) {
    parts_->client_ids = std::make_unique<ClientIds>(shard, parts_->peers);
    parts_->registry =
        std::make_unique<ConnectionRegistry>(shard, config, parts_->metadata.store());
  }
}

BrokerShard::~BrokerShard() {
  shard_.remove(kBrokerShardActor);
  parts_->bridges.reset();  // they reach the other parts through this object
}

const cluster::metadata::Store& BrokerShard::view() const { return parts_->metadata.store(); }
cluster::metadata::Service& BrokerShard::metadata() { return parts_->metadata; }
const SessionServices& BrokerShard::services() const { return parts_->services; }
const TopologyServices& BrokerShard::topology() const { return parts_->services; }
DefinitionBudget& BrokerShard::definitions() { return *parts_->definitions; }
bool BrokerShard::holds_lease() const { return parts_->services.holds_lease(); }
RouteTable& BrokerShard::routes() { return parts_->routes; }
AccessControl& BrokerShard::access() { return parts_->access; }
Authenticator& BrokerShard::authenticator() { return parts_->authenticator; }
EventExchange& BrokerShard::events() { return parts_->events; }
queue::QueueRegistry& BrokerShard::queues() { return parts_->queues; }
queue::store::StoreShard& BrokerShard::stores() { return parts_->stores; }
queue::Recovery& BrokerShard::recovery() { return parts_->recovery; }
QueueCalls& BrokerShard::queue_calls() { return parts_->queue_calls; }
Moves& BrokerShard::moves() { return *parts_->moves; }
PeerCalls& BrokerShard::peer_calls() { return parts_->peer_calls; }
Departures& BrokerShard::departures() { return parts_->departures; }
const Peers& BrokerShard::peers() const { return parts_->peers; }
const Alarms& BrokerShard::alarms() const { return parts_->alarms; }
ConnectionSet& BrokerShard::connections() { return parts_->connections; }
ClientDrain& BrokerShard::client_drain() { return *parts_->client_drain; }
MasterTransfers& BrokerShard::master_transfers() { return *parts_->master_transfers; }
PlacementReporter& BrokerShard::placement() { return *parts_->placement; }
BridgeRunner& BrokerShard::bridges() { return *parts_->bridges; }
std::array<LoginAttempts, runtime::kProtocols>& BrokerShard::login_attempts() {
  return parts_->login_attempts;
}
const ConnectionRegistry* BrokerShard::registry() const { return parts_->registry.get(); }
const NodeUsage* BrokerShard::usage() const {
  return parts_->hold_monitor == nullptr ? nullptr : &parts_->hold_monitor->usage();
}
HoldMonitor* BrokerShard::hold_monitor() { return parts_->hold_monitor.get(); }
cluster::PeerWatcher& BrokerShard::peer_watcher() { return parts_->peer_events; }
const std::array<Traffic, runtime::kProtocols>& BrokerShard::traffic() const {
  return parts_->traffic_by_protocol;
}
const std::map<std::string, VhostTraffic>& BrokerShard::vhost_traffic() const {
  return parts_->vhost_traffic;
}

void BrokerShard::await_shards(std::function<void()> done) {
  parts_->barrier.wait(std::move(done));
}

void BrokerShard::shut_down(std::function<void()> done) { parts_->shutdown.start(std::move(done)); }

void BrokerShard::propose(Command command, std::function<void(const CommandResult&)> done,
                          bool patient) {
  parts_->propose(std::move(command), std::move(done), patient);
}

void BrokerShard::propose_for(const std::string& user, Command command,
                              std::function<void(const CommandResult&)> done) {
  if (!parts_->events.enabled()) return propose(std::move(command), std::move(done));
  propose(command, [this, user, command, done = std::move(done)](const CommandResult& result) {
    parts_->events.command_done(command, result.outcome, user);
    done(result);
  });
}

void BrokerShard::start_bridges() {
  post_to_shards<runtime::Letter>(shard_, shards_, kStartBridges);
}

void BrokerShard::hand_over(std::function<void()> done) {
  parts_->hand_over.start(
      shard_, view(),
      [this](Command command, std::function<void()> agreed) {
        auto mark = [this, command = std::move(command), agreed = std::move(agreed)](bool) {
          propose(command, [agreed](const auto&) { agreed(); });
        };
        master_transfers().start(runtime::kHandOverTimeoutMs / 3, std::move(mark));
      },
      std::move(done));
}

// --- changes of the metadata --------------------------------------------------------------------

void BrokerShard::vhost_removed(const cluster::metadata::VhostRecord& record) {
  parts_->connections.close_if(
      [&](const ClientConnection& one) { return one.vhost() == record.name; },
      fmt::format("vhost '{}' is deleted", record.name));
  parts_->vhost_traffic.erase(record.name);
}

void BrokerShard::user_removed(const cluster::metadata::UserRecord& record) {
  const auto is_that_user = [&](const ClientConnection& one) {
    const ExternalPermissions* const external = one.identity().external;
    return one.user() == record.name &&
           (external == nullptr || external->principal().authenticated_by.internal());
  };
  parts_->connections.close_if(is_that_user, fmt::format("user '{}' is deleted", record.name));
}

bool BrokerShard::is_here(const QueueRecord& record) const {
  return record.home == shard_.node() && record.shard == shard_.id();
}

// Here and not in the answer to the channel: the channel may be gone before its answer comes.
void BrokerShard::queue_added(const std::shared_ptr<const QueueRecord>& record) {
  if (is_here(*record) && !parts_->stores.starting()) ++parts_->traffic.queues_created;
  if (is_here(*record)) warn_of_queue(*record, view().feature_level());
  if (!record->exclusive() || record->home != shard_.node() ||
      !parts_->connections.is_local_id(record->exclusive_owner)) {
    return;
  }
  ClientConnection* owner = parts_->connections.find(record->exclusive_owner);
  if (owner != nullptr && owner->own_queue(record)) return;
  propose(
      fenced_deletion(*record, DeletionCause::kSessionEnded, shard_.node(), view()),
      [](const CommandResult&) {}, true);
}

void BrokerShard::queue_changed(const std::shared_ptr<const QueueRecord>& record) {
  view_changed(record, false);
}

void BrokerShard::view_changed(const std::shared_ptr<const QueueRecord>& record, bool one_of_many) {
  parts_->links.for_each(record->qid,
                         [&](QueueClient& client) { client.queue_changed(record->qid); });
  parts_->departures.queue_changed(*record);
  parts_->queue_calls.queue_changed(*record);
  if (one_of_many) return;
  if (is_here(*record)) warn_of_queue(*record, view().feature_level());
  parts_->usage_meter.changed(record->qid);
}

void BrokerShard::queue_removed(const QueueRecord& record) {
  if (is_here(record)) ++parts_->traffic.queues_deleted;
  if (parts_->events.enabled() && is_here(record) && !parts_->stores.starting() &&
      !record.internal()) {
    amqp::FieldTable headers;
    headers.set("name", record.name).set("vhost", record.vhost);
    parts_->events.publish("queue.deleted", std::move(headers), {});
  }
  parts_->links.for_each(record.qid,
                         [&](QueueClient& client) { client.queue_removed(record.qid); });
  parts_->departures.queue_removed(record.qid);
  parts_->queue_calls.queue_removed(record.qid);
  parts_->usage_meter.changed(record.qid);
  if (!record.exclusive() || record.home != shard_.node()) return;
  if (auto* owner = parts_->connections.find(record.exclusive_owner))
    owner->disown_queue(record.qid);
}

void BrokerShard::node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& record) {
  parts_->peer_events.node_listed(record->id, record->name);
  if (record->id != shard_.node()) return;
  parts_->connections.for_each([](ClientConnection& one) { one.own_node_changed(); });
  use_changed(record->use);
}

// Of a node that stops the clients hear it in their turn.
void BrokerShard::use_changed(cluster::metadata::NodeUse use) {
  if (use == cluster::metadata::NodeUse::kStops) return;
  const bool drained = use == cluster::metadata::NodeUse::kDrained;
  if (drained == parts_->connections.drained()) return;
  drained ? parts_->client_drain->start() : parts_->client_drain->cancel();
  if (listener_ != nullptr) listener_->drain_changed();
}

void BrokerShard::node_removed(const cluster::metadata::NodeRecord& record) {
  parts_->peers.forget(record.id);
}

// --- letters ------------------------------------------------------------------------------------

void BrokerShard::receive(runtime::LetterPtr letter) noexcept {
  switch (letter->kind) {
    case kAdopt:
      return parts_->intake->adopt(runtime::letter_cast<Adopt>(*letter));
    case kUseCertificate:
      return parts_->intake->use_certificate(runtime::letter_cast<UseCertificate>(*letter));
    case kConnectionEnded:
      if (count_ended_) count_ended_(letter->from.shard);
      break;
    case kMemoryAlarm:
      parts_->set_watermark(runtime::letter_cast<MemoryAlarm>(*letter).limit);
      return parts_->alarms.handle(runtime::letter_cast<MemoryAlarm>(*letter));
    case kDiskAlarm:
      parts_->stores.set_disk_free_limit(runtime::letter_cast<DiskAlarm>(*letter).limit);
      return parts_->alarms.handle(runtime::letter_cast<DiskAlarm>(*letter));
    case kPeerAlarm:
      return parts_->alarms.handle(runtime::letter_cast<PeerAlarm>(*letter));
    case kNodeHolds:
      parts_->alarms.handle(runtime::letter_cast<NodeHolds>(*letter));
      return parts_->usage_meter.holds_changed();
    case kUsageReport:
      return parts_->hold_monitor->handle(runtime::letter_cast<UsageReport>(*letter));
    case kDiskHeadroom:
      return parts_->stores.set_headroom(runtime::letter_cast<DiskHeadroom>(*letter).bytes);
    case kPeerQuestion:
      parts_->peer_calls.asked(runtime::letter_cast<PeerQuestion>(*letter));
      break;
    case kDirectReply:
      parts_->replies.forward(std::move(letter));
      break;
    case kProbeReply:
      parts_->replies.answer(std::move(letter));
      break;
    case kBarrier:
    case kBarrierPassed:
      return parts_->barrier.handle(*letter);
    case kConsumersFinished:
    case kConsumersResumed:
      return parts_->client_drain->handle(*letter);
    case kCheckMemory:
      if (memory_monitor_ != nullptr) memory_monitor_->raised_by(letter->from.shard);
      break;
    case kTrimMemory:
      runtime::release_free_memory();
      break;
    case kStartBridges:
      parts_->standbys->serve();
      return parts_->bridges->serve();
    case kShutDown:
      parts_->standbys->shut_down();
      return parts_->bridges->shut_down([this] {
        parts_->connections.shut_down();
        parts_->moves->cancel_all();
        parts_->shutdown.wait_for(parts_->connections);
      });
    case kShutDownDone:
      return parts_->shutdown.shard_reported();
    case cluster::metadata::kProposed: {
      auto& answer = runtime::letter_cast<Proposed>(*letter);
      auto proposal = parts_->proposals.extract(answer.request);
      if (!proposal.empty()) proposal.mapped()(answer.result);
      break;
    }
    default:
      if (parts_->peer_events.handle(*letter)) return;
      runtime::report_stray(*letter, shard_.node(), "a shard");
  }
}

}  // namespace ringtail::broker
