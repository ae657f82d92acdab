#include "broker/shard/broker_shard.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/auth/external_permissions.h"
#include "broker/filter/broker_stream_codec.h"
#include "broker/move/moves.h"
#include "broker/mqtt_cluster/client_ids.h"
#include "broker/mqtt_cluster/retained_indexes.h"
#include "broker/mqtt_cluster/will_keepers.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/os/allocator.h"
#include "broker/runtime/stray_letter.h"
#include "broker/shard/bridge_runner.h"
#include "broker/shard/budget_tallies.h"
#include "broker/shard/client_intake.h"
#include "broker/shard/listener.h"
#include "broker/shard/memory_monitor.h"
#include "broker/topology/argument_warnings.h"
#include "broker/topology/definition_budget.h"
#include "broker/topology/placement.h"

namespace ringtail::broker {

using cluster::metadata::Command;
using cluster::metadata::CommandResult;
using cluster::metadata::DeleteQueue;
using cluster::metadata::DeletionCause;
using cluster::metadata::Proposed;
using cluster::metadata::QueueRecord;
using runtime::NodeId;
using runtime::Protocol;
using runtime::ShardId;

namespace {

// Paging must free memory well before the watermark blocks publishers.
std::uint64_t memory_budget(const runtime::Config& config, std::uint64_t watermark) {
  return std::min(config.queue_memory_budget, watermark / 4);
}

void set_memory_limits(queue::store::MemoryBudget& budget, const runtime::Config& config,
                       std::uint64_t watermark) {
  const double short_above = config.paging_ratio * static_cast<double>(watermark);
  budget.set_limits(memory_budget(config, watermark),
                    config.paging_ratio > 1 ? UINT64_MAX : static_cast<std::uint64_t>(short_above));
}

queue::store::StoreOptions configured(queue::store::StoreOptions options,
                                      const runtime::Config& config, std::uint16_t shards,
                                      const runtime::Disk& disk) {
  options.journal.sync_interval_ms = config.sync_interval_ms;
  options.memory_budget_bytes = memory_budget(config, config.memory_high_watermark);
  options.sync_bytes = options.memory_budget_bytes / 8 / shards;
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

BrokerShard::BrokerShard(runtime::Shard& shard, const runtime::Config& config, std::uint16_t shards,
                         const cluster::Lease* lease, const queue::store::StoreOptions& sizes,
                         BudgetTallies* tallies)
    : shard_(shard),
      config_(config),
      shards_(shards),
      lease_(lease),
      metadata_(shard, ShardId{shards}),
      routes_(metadata_.store(), shard.node(), &shard.env().clock()),
      access_(metadata_.store()),
      recent_history_(shard, metadata_.store(), routes_, shards),
      alarms_(shard, shards, peers_, config.memory_high_watermark, [this] { alarm_changed(); }),
      definitions_(std::make_unique<DefinitionBudget>(
          shard, shards, metadata_.store(), tallies == nullptr ? nullptr : &tallies->definitions)),
      connection_budget_({tallies == nullptr ? nullptr : &tallies->connections, shard.id()}),
      dead_letters_(shard, metadata_.store(), routes_, recent_history_, traffic_),
      stores_(shard, config.data_dir, configured(sizes, config, shards, shard.env().disk())),
      stream_codec_(std::make_unique<BrokerStreamCodec>(config.mqtt.exchange)),
      queues_(
          shard, metadata_.store(),
          [this](const std::shared_ptr<const QueueRecord>& record, DeletionCause cause,
                 std::function<void()> done) {
            propose(
                fenced_deletion(*record, cause, shard_.node(), view()),
                [done = std::move(done)](const CommandResult&) { done(); }, true);
          },
          dead_letters_, &stores_,
          [this](const QueueRecord& record, const gm::ViewChange& change) {
            propose(view_command(record, change), [](const CommandResult&) {});
          },
          lease == nullptr
              ? std::function<bool()>()
              : [&clock = shard.env().clock(), lease] { return lease->valid(clock.boot_ms()); }),
      recovery_(shard, shards, metadata_.store(), queues_, stores_),
      tls_handshakes_(shard.env(), config.tls.handshake_timeout_ms, runtime::kTlsHandshakesMax),
      services_by_protocol_{session_services(Protocol::kAmqp091), session_services(Protocol::kMqtt),
                            session_services(Protocol::kStomp), session_services(Protocol::kAmqp10),
                            session_services(Protocol::kStream)},
      intake_(std::make_unique<ClientIntake>(services_by_protocol_, tls_handshakes_, shards)),
      moves_(std::make_unique<Moves>(services_, queue_calls_)) {
  queues_.set_stream_codec(*stream_codec_);
  set_watermark(alarms_.memory_limit());
  if (config.cluster.witness) alarms_.keep_local();  // blocking publishers would not relieve it
  shard_.add(kBrokerShardActor, *this);
  peers_.set_name(shard_.node(), config.node_name);
  metadata_.store().add_observer(*definitions_);
  metadata_.store().add_observer(*this);
  metadata_.store().add_observer(events_);
  bridges_ = std::make_unique<BridgeRunner>(
      *this, BridgeServices{services_, tls_handshakes_, services_.holds_lease});
  metadata_.store().add_observer(*bridges_);
  retained_ = std::make_unique<RetainedIndexes>(shard, queues_, alarms_);
  metadata_.store().add_observer(*retained_);
  wills_ = std::make_unique<WillKeepers>(services_, queues_);
  metadata_.store().add_observer(*wills_);
  if (shard.id().value == 0) {
    client_ids_ = std::make_unique<ClientIds>(shard, peers_);
    registry_ = std::make_unique<ConnectionRegistry>(shard, config, metadata_.store());
  }
}

BrokerShard::~BrokerShard() { shard_.remove(kBrokerShardActor); }

TopologyServices BrokerShard::topology_services(Protocol protocol) {
  return {shard_,
          config_,
          metadata_.store(),
          metadata_,
          access_,
          routes_,
          events_,
          recent_history_,
          chance_,
          traffic_by_protocol_.at(index_of(protocol)),
          *definitions_};
}

SessionServices BrokerShard::session_services(Protocol protocol) {
  const TopologyServices topology = topology_services(protocol);
  return {topology,
          protocol,
          {shard_, metadata_.store(), peers_, links_, departures_, topology.traffic},
          alarms_,
          authenticator_,
          body_turns_,
          connections_,
          connection_budget_,
          login_attempts_.at(index_of(protocol)),
          replies_,
          tracer_,
          vhost_traffic_,
          [this] { return lease_ == nullptr || lease_->valid(shard_.env().clock().boot_ms()); }};
}

// Operators lower the watermark to pause publishers, which must not make the budgets refuse them.
void BrokerShard::set_watermark(std::uint64_t watermark) {
  constexpr std::uint64_t kBudgetMinBytes = std::uint64_t{64} * 1024 * 1024;
  set_memory_limits(stores_.memory(), config_, watermark);
  const std::uint64_t limit =
      std::max(std::max(watermark, config_.memory_high_watermark) / 2, kBudgetMinBytes);
  definitions_->set_limit(limit);
  connection_budget_.set_limit(limit);
}

void BrokerShard::post_to(ShardId shard, runtime::LetterPtr letter) {
  shard_.post(broker_address(shard_.node(), shard_.id()), broker_address(shard_.node(), shard),
              std::move(letter));
}

void BrokerShard::propose(Command command, std::function<void(const CommandResult&)> done,
                          bool patient) {
  auto letter = std::make_unique<cluster::metadata::Propose>();
  letter->request = next_request_++;
  if (auto* declared = std::get_if<cluster::metadata::DeclareQueue>(&command)) {
    ++traffic_.queues_declared;
    const bool spread = declared->fewest_queues;
    *declared = placed(services_, std::move(declared->record));
    declared->fewest_queues |= spread;
  }
  letter->command = std::move(command);
  letter->patient = patient;
  proposals_[letter->request] = std::move(done);
  shard_.post(broker_address(shard_.node(), shard_.id()), metadata_.owner(), std::move(letter));
}

void BrokerShard::propose_for(const std::string& user, Command command,
                              std::function<void(const CommandResult&)> done) {
  if (!events_.enabled()) return propose(std::move(command), std::move(done));
  propose(command, [this, user, command, done = std::move(done)](const CommandResult& result) {
    events_.command_done(command, result.outcome, user);
    done(result);
  });
}

void BrokerShard::start_bridges() {
  for (std::uint16_t i = 0; i < shards_; ++i) {
    post_to(ShardId{i}, std::make_unique<runtime::Letter>(kStartBridges));
  }
}

void BrokerShard::hand_over(std::function<void()> done) {
  hand_over_.start(
      shard_, view(),
      [this](Command command, std::function<void()> agreed) {
        propose(std::move(command), [agreed = std::move(agreed)](const auto&) { agreed(); });
      },
      std::move(done));
}

// --- changes of the metadata --------------------------------------------------------------------

void BrokerShard::vhost_removed(const cluster::metadata::VhostRecord& record) {
  connections_.close_if([&](const ClientConnection& one) { return one.vhost() == record.name; },
                        fmt::format("vhost '{}' is deleted", record.name));
  vhost_traffic_.erase(record.name);
}

void BrokerShard::user_removed(const cluster::metadata::UserRecord& record) {
  const auto is_that_user = [&](const ClientConnection& one) {
    const ExternalPermissions* const external = one.identity().external;
    return one.user() == record.name &&
           (external == nullptr || external->principal().authenticated_by.internal());
  };
  connections_.close_if(is_that_user, fmt::format("user '{}' is deleted", record.name));
}

bool BrokerShard::is_here(const QueueRecord& record) const {
  return record.home == shard_.node() && record.shard == shard_.id();
}

// Here and not in the answer to the channel: the channel may be gone before its answer comes.
void BrokerShard::queue_added(const std::shared_ptr<const QueueRecord>& record) {
  if (is_here(*record) && !stores_.starting()) ++traffic_.queues_created;
  if (is_here(*record)) warn_of_queue(*record, view().feature_level());
  if (!record->exclusive() || record->home != shard_.node() ||
      !connections_.is_local_id(record->exclusive_owner)) {
    return;
  }
  ClientConnection* owner = connections_.find(record->exclusive_owner);
  if (owner != nullptr && owner->own_queue(record)) return;
  propose(
      fenced_deletion(*record, DeletionCause::kSessionEnded, shard_.node(), view()),
      [](const CommandResult&) {}, true);
}

void BrokerShard::queue_changed(const std::shared_ptr<const QueueRecord>& record) {
  links_.for_each(record->qid, [&](QueueClient& client) { client.queue_changed(record->qid); });
  if (is_here(*record)) warn_of_queue(*record, view().feature_level());
  departures_.queue_changed(*record);
  queue_calls_.queue_changed(*record);
}

void BrokerShard::queue_removed(const QueueRecord& record) {
  if (is_here(record)) ++traffic_.queues_deleted;
  if (events_.enabled() && is_here(record) && !stores_.starting() && !record.internal()) {
    amqp::FieldTable headers;
    headers.set("name", record.name).set("vhost", record.vhost);
    events_.publish("queue.deleted", std::move(headers), {});
  }
  links_.for_each(record.qid, [&](QueueClient& client) { client.queue_removed(record.qid); });
  departures_.queue_removed(record.qid);
  queue_calls_.queue_removed(record.qid);
  if (!record.exclusive() || record.home != shard_.node()) return;
  if (auto* owner = connections_.find(record.exclusive_owner)) owner->disown_queue(record.qid);
}

void BrokerShard::node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>& record) {
  // Of one that went before this node began nobody says so any more.
  if (!peers_.knows(record->id) && !peers_.is_up(record->id)) peer_changed(record->id, false);
  peers_.set_name(record->id, record->name);
  if (record->id != shard_.node()) return;
  connections_.for_each([](ClientConnection& one) { one.own_node_changed(); });
  use_changed(record->use);
}

// Of a node that stops the clients hear it in their turn.
void BrokerShard::use_changed(cluster::metadata::NodeUse use) {
  if (use == cluster::metadata::NodeUse::kStops) return;
  const bool drained = use == cluster::metadata::NodeUse::kDrained;
  if (drained == connections_.drained()) return;
  drained ? connections_.drain() : connections_.revive();
  if (listener_ != nullptr) listener_->drain_changed();
}

void BrokerShard::node_removed(const cluster::metadata::NodeRecord& record) {
  peers_.forget(record.id);
}

// --- other nodes --------------------------------------------------------------------------------

// By letter: what has come from the node lies in the shard's line in front of it. Handled after
// the end, a publish would make a place for a channel that never says goodbye.
void BrokerShard::peer_down(NodeId node) {
  post_to(shard_.id(), std::make_unique<PeerChanged>(kPeerDown, node));
}

void BrokerShard::peer_up(NodeId node) {
  post_to(shard_.id(), std::make_unique<PeerChanged>(kPeerUp, node));
}

// By letter: it is said in the middle of whatever fills the link.
void BrokerShard::peer_congested(NodeId node, bool congested) noexcept {
  post_to(shard_.id(),
          std::make_unique<PeerChanged>(congested ? kPeerCongested : kPeerRelieved, node));
}

void BrokerShard::peer_reached(NodeId node, bool reached) noexcept {
  post_to(shard_.id(),
          std::make_unique<PeerChanged>(reached ? kPeerReached : kPeerUnreached, node));
}

// Its consumers here, and what it has of ours, stay; what waits for it does so no longer.
void BrokerShard::reach_changed(NodeId node, bool reached) {
  if (node == shard_.node() || !peers_.set_reached(node, reached)) return;
  queue_calls_.peer_reached(node, reached);
  if (reached) {
    departures_.peer_changed(node, true);
  } else {
    departures_.peer_unreached(node);
    peer_calls_.peer_gone(node);
  }
  connections_.for_each([&](ClientConnection& one) { one.peer_reached(node, reached); });
}

// Who publishes to that node's queues is not read until there is room again.
void BrokerShard::congestion_changed(NodeId node, bool congested) {
  peers_.set_congested(node, congested);
  connections_.for_each([&](ClientConnection& one) { one.peer_congested(node, congested); });
}

void BrokerShard::peer_changed(NodeId node, bool up) {
  if (node == shard_.node()) return;
  peers_.set_up(node, up);
  alarms_.peer_changed(node, up);
  recent_history_.peer_changed(node, up);
  tracer_.peer_changed(node, up);
  events_.peer_changed(node, up);
  queue_calls_.peer_changed(node, up);
  departures_.peer_changed(node, up);
  moves_->peer_changed(node);
  if (up) {
    queues_.peer_up(node);
  } else {
    peer_calls_.peer_gone(node);
    queues_.peer_down(node);
  }
  connections_.for_each([&](ClientConnection& one) { one.peer_changed(node, up); });
}

// Connections that use a mirrored queue are closed, so that their clients try another node.
void BrokerShard::cut_off_changed(bool cut_off) {
  peers_.set_cut_off(cut_off);
  if (cut_off) connections_.for_each([](ClientConnection& one) { one.node_cut_off(); });
}

// By letter: the session is in the middle of something.
void BrokerShard::link_added() {
  if (peers_.is_cut_off()) post_to(shard_.id(), std::make_unique<CutOff>(std::nullopt));
}

void BrokerShard::alarm_changed() {
  connections_.for_each([](ClientConnection& one) { one.alarm_changed(); });
  publish_alarm("memory", alarms_.memory(), memory_alarm_published_);
  publish_alarm("disk", alarms_.disk(), disk_alarm_published_);
}

void BrokerShard::publish_alarm(const char* source, bool on, bool& published) {
  if (shard_.id().value != 0 || std::exchange(published, on) == on) return;
  amqp::FieldTable headers;
  headers.set("source", source);
  events_.publish(on ? "alarm.set" : "alarm.cleared", std::move(headers), {});
}

// --- letters ------------------------------------------------------------------------------------

void BrokerShard::receive(runtime::LetterPtr letter) noexcept {
  switch (letter->kind) {
    case kAdopt:
      return intake_->adopt(runtime::letter_cast<Adopt>(*letter));
    case kUseCertificate:
      return intake_->use_certificate(runtime::letter_cast<UseCertificate>(*letter));
    case kConnectionEnded:
      if (count_ended_) count_ended_(letter->from.shard);
      break;
    case kMemoryAlarm:
      set_watermark(runtime::letter_cast<MemoryAlarm>(*letter).limit);
      return alarms_.handle(runtime::letter_cast<MemoryAlarm>(*letter));
    case kDiskAlarm:
      stores_.set_disk_free_limit(runtime::letter_cast<DiskAlarm>(*letter).limit);
      return alarms_.handle(runtime::letter_cast<DiskAlarm>(*letter));
    case kPeerAlarm:
      return alarms_.handle(runtime::letter_cast<PeerAlarm>(*letter));
    case kPeerQuestion:
      peer_calls_.asked(runtime::letter_cast<PeerQuestion>(*letter));
      break;
    case kDirectReply:
      replies_.forward(std::move(letter));
      break;
    case kProbeReply:
      replies_.answer(std::move(letter));
      break;
    case kPeerDown:
    case kPeerUp:
      peer_changed(runtime::letter_cast<PeerChanged>(*letter).node, letter->kind == kPeerUp);
      break;
    case kPeerReached:
    case kPeerUnreached:
      reach_changed(runtime::letter_cast<PeerChanged>(*letter).node, letter->kind == kPeerReached);
      break;
    case kPeerCongested:
    case kPeerRelieved:
      congestion_changed(runtime::letter_cast<PeerChanged>(*letter).node,
                         letter->kind == kPeerCongested);
      break;
    case kCutOff:
      cut_off_changed(runtime::letter_cast<CutOff>(*letter).cut_off.value_or(peers_.is_cut_off()));
      break;
    case kCheckMemory:
      if (memory_monitor_ != nullptr) memory_monitor_->raised_by(letter->from.shard);
      break;
    case kTrimMemory:
      runtime::release_free_memory();
      break;
    case kStartBridges:
      return bridges_->serve();
    case kShutDown:
      return bridges_->shut_down([this] { shut_down(); });
    case kShutDownDone:
      if (++shards_shut_down_ == shards_ && shut_down_done_) shut_down_done_();
      break;
    case cluster::metadata::kProposed: {
      auto& answer = runtime::letter_cast<Proposed>(*letter);
      auto proposal = proposals_.extract(answer.request);
      if (!proposal.empty()) proposal.mapped()(answer.result);
      break;
    }
    default:
      runtime::report_stray(*letter, shard_.node(), "a shard");
  }
}

void BrokerShard::shut_down() {
  connections_.shut_down();
  moves_->cancel_all();
  shut_down_timer_ = shard_.env().timers().make([this] {
    runtime::log(runtime::LogLevel::kWarning, "node", "{} connections did not close in time",
                 connections_.size());
    post_to(ShardId{0}, std::make_unique<ShutDownDone>());
  });
  shut_down_timer_->start(runtime::kShutDownTimeoutMs);
  report_shut_down_if_done();
}

void BrokerShard::report_shut_down_if_done() {
  if (connections_.size() > 0 || shut_down_timer_ == nullptr) return;
  shut_down_timer_.reset();
  post_to(ShardId{0}, std::make_unique<ShutDownDone>());
}

}  // namespace ringtail::broker
