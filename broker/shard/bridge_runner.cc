#include "broker/shard/bridge_runner.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/federation/federated_exchange.h"
#include "broker/federation/federated_queue.h"
#include "broker/routing/stable_hash.h"
#include "broker/runtime/log/log.h"
#include "broker/shard/broker_shard.h"
#include "broker/shovel/shovel.h"
#include "broker/shovel/static_shovel.h"
#include "broker/shovel/subscriber_shovel.h"
#include "queue/registry/queue_registry.h"

namespace ringtail::broker {

namespace {

// Changes come in bursts, and a comparison may walk all queues.
constexpr std::uint64_t kReconcileDelayMs = 50;
constexpr std::uint64_t kLeaseCheckMs = 250;
constexpr int kLeaseMissesMax = 3;
// By then an owner that was declared down has closed its connections, if it still runs.
constexpr std::uint64_t kTakeOverDelayMs = kLeaseCheckMs * (kLeaseMissesMax + 1);

}  // namespace

BridgeRunner::BridgeRunner(BrokerShard& shard, BridgeServices services)
    : shard_(shard),
      services_(std::move(services)),
      reconcile_timer_(shard.shard().env().timers().make([this] { reconcile(); })),
      lease_timer_(shard.shard().env().timers().make([this] { check_lease(); })) {}

BridgeRunner::~BridgeRunner() = default;

std::string BridgeRunner::shovel_key(const std::string& vhost, const std::string& name) {
  return fmt::format("{}:{}{}", vhost.size(), vhost, name);
}

const Bridge* BridgeRunner::find(const std::string& key) const {
  const auto found = running_.find(key);
  return found == running_.end() ? nullptr : found->second.bridge.get();
}

std::vector<BridgeStatus> BridgeRunner::statuses() const {
  std::vector<BridgeStatus> all;
  for (const auto& [key, running] : running_) {
    if (running.bridge != nullptr) all.push_back(running.bridge->status());
  }
  return all;
}

bool BridgeRunner::restart(const std::string& key) {
  if (find(key) != nullptr) stop(key, false);
  return find(key) != nullptr;
}

bool BridgeRunner::is_changing() const {
  return std::ranges::any_of(running_,
                             [this](const auto& one) { return scheduled_ || one.second.stopping; });
}

void BridgeRunner::serve() {
  serving_ = true;
  remember_versions(wanted_bridges());
  schedule();
}

void BridgeRunner::shut_down(std::function<void()> done) {
  serving_ = false;
  std::erase_if(running_, [](const auto& one) { return one.second.bridge == nullptr; });
  if (running_.empty()) return done();
  on_shut_down_ = std::move(done);
  for (const auto& [key, running] : running_) stop(key, false);
}

// --- changes of the metadata --------------------------------------------------------------------

void BridgeRunner::exchange_added(
    const std::shared_ptr<const cluster::metadata::ExchangeRecord>& one) {
  if (asks_for_federation(one->policy.get())) schedule();
}

void BridgeRunner::exchange_changed(
    const std::shared_ptr<const cluster::metadata::ExchangeRecord>& one) {
  if (has_links_ || asks_for_federation(one->policy.get())) schedule();
}

void BridgeRunner::exchange_removed(const cluster::metadata::ExchangeRecord& one) {
  if (asks_for_federation(one.policy.get())) schedule();
}

void BridgeRunner::queue_added(const std::shared_ptr<const cluster::metadata::QueueRecord>& one) {
  queue_removed(*one);
}

void BridgeRunner::queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& one) {
  if (has_links_ || asks_for_federation(one->policy.get())) schedule();
}

void BridgeRunner::queue_moved(const std::shared_ptr<const cluster::metadata::QueueRecord>& one) {
  queue_removed(*one);
}

void BridgeRunner::queue_removed(const cluster::metadata::QueueRecord& one) {
  if (!one.exclusive() && asks_for_federation(one.policy.get())) schedule();
}

void BridgeRunner::binding_added(const cluster::metadata::BindingRecord& binding) {
  if (!by_exchange_.empty()) tell_of_binding(binding, true);
}

void BridgeRunner::binding_removed(const cluster::metadata::BindingRecord& binding) {
  if (!by_exchange_.empty()) tell_of_binding(binding, false);
}

void BridgeRunner::tell_of_binding(const cluster::metadata::BindingRecord& binding, bool added) {
  for (const std::string& exchange : {binding.source, std::string()}) {
    const auto [first, end] = by_exchange_.equal_range({binding.vhost, exchange});
    for (auto at = first; at != end; ++at) at->second->binding_changed(binding, added);
  }
}

void BridgeRunner::schedule() {
  if (serving_ && !std::exchange(scheduled_, true)) reconcile_timer_->start(kReconcileDelayMs);
}

// --- comparing ----------------------------------------------------------------------------------

std::map<std::string, BridgeRunner::Wanted> BridgeRunner::wanted_bridges() {
  const std::uint16_t here = shard_.shard().id().value;
  const auto hashes_here = [&](const std::string& key) {
    return reduce_hash(stable_hash(key), shard_.shards()) == here;
  };
  // The bridges of a standby count as paused.
  const auto if_serving = [this](const std::string& vhost, std::optional<runtime::NodeId> owner) {
    const auto record = shard_.view().vhost(vhost);
    const bool serves =
        record == nullptr || record->mode() == cluster::metadata::VhostMode::kServing;
    return serves ? owner : std::nullopt;
  };
  std::map<std::string, Wanted> wanted;
  shard_.view().for_each_parameter([&](const auto& parameter) {
    if (parameter->component != kShovelComponent) return;
    const std::string key = shovel_key(parameter->vhost, parameter->name);
    wanted[key] = {if_serving(parameter->vhost, parameter->owner),
                   hashes_here(key),
                   std::to_string(parameter->run),
                   ExchangeName(parameter->vhost, ""),
                   [this, parameter] { return make_shovel(*parameter); },
                   BridgeEvents::of_shovel(parameter->vhost, parameter->name)};
  });
  for (const runtime::StaticShovelConfig& shovel : shard_.config().static_shovels) {
    const std::string key = static_shovel_key(shovel.name);
    wanted[key] = {shard_.shard().node(),
                   hashes_here(key),
                   "",
                   std::nullopt,
                   [this, &shovel] { return make_static_shovel(shovel); },
                   BridgeEvents::of_shovel("", shovel.name)};
  }
  const std::vector<FederationLink> links = federation_links(shard_.view());
  has_links_ = !links.empty();
  for (const FederationLink& link : links) {
    const std::string key = link.id();
    const bool is_queue = link.queue != nullptr;
    wanted[key] = {
        if_serving(link.parameter->vhost, link.owner()),
        is_queue ? link.queue->shard.value == here : hashes_here(key),
        link.version(),
        is_queue ? std::nullopt : std::optional(ExchangeName(link.exchange->vhost, link.name)),
        [this, link] { return make_link(link); },
        BridgeEvents::of_link(link)};
  }
  return wanted;
}

void BridgeRunner::reconcile() {
  scheduled_ = false;
  if (!serving_) return;
  const runtime::NodeId self = shard_.shard().node();
  const std::map<std::string, Wanted> wanted = wanted_bridges();
  for (auto at = running_.begin(); at != running_.end();) {
    const auto found = wanted.find(at->first);
    const bool current = found != wanted.end() && found->second.owner == self &&
                         found->second.on_this_shard && found->second.version == at->second.version;
    if (!current && at->second.bridge != nullptr) stop(at->first, found == wanted.end());
    at = !current && at->second.bridge == nullptr ? running_.erase(at) : std::next(at);
  }
  const bool may_start = services_.holds_lease();
  std::map<std::string, runtime::NodeId> elsewhere;
  for (const auto& [key, one] : wanted) {
    if (one.owner && one.owner != self) elsewhere.emplace(key, *one.owner);
    if (one.owner != self || !one.on_this_shard || running_.contains(key)) continue;
    may_start ? start(key, one) : schedule();
  }
  elsewhere_ = std::move(elsewhere);
  remember_versions(wanted);
}

void BridgeRunner::remember_versions(const std::map<std::string, Wanted>& wanted) {
  versions_.clear();
  for (const auto& [key, one] : wanted) {
    if (one.on_this_shard) versions_.emplace(key, one.version);
  }
}

// --- starting and stopping ----------------------------------------------------------------------

std::unique_ptr<Bridge> BridgeRunner::make_shovel(
    const cluster::metadata::ParameterRecord& parameter) {
  const auto value = parse_json(parameter.value);
  auto definition = value.ok() ? parse_shovel(value.value()) : value.status();
  if (!definition.ok()) {
    runtime::log(runtime::LogLevel::kError, "bridge", "shovel '{}' in vhost '{}' cannot run: {}",
                 parameter.name, parameter.vhost, definition.status().text());
    return nullptr;
  }
  if (definition.value().destination.subscribers) {
    return std::make_unique<SubscriberShovel>(services_, parameter.vhost, parameter.name,
                                              std::move(definition).value());
  }
  const cluster::metadata::ChangeLink removal{
      parameter.component, parameter.vhost, parameter.name, parameter.run, 0, true};
  const auto finished = [this, removal] {
    runtime::log(runtime::LogLevel::kInfo, "bridge",
                 "shovel '{}' in vhost '{}' has reached src-delete-after and is deleted",
                 removal.name, removal.vhost);
    shard_.propose(
        removal, [](const cluster::metadata::CommandResult&) {}, true);
    const std::string key = shovel_key(removal.vhost, removal.name);
    Running& running = running_.at(key);
    running.bridge = nullptr;
    running.events.publish_removal(services_.sessions.events);
    if (running.stopping) stopped(key);
  };
  return std::make_unique<Shovel>(services_, parameter.vhost, parameter.name,
                                  std::move(definition).value(), finished);
}

// The start has dropped those that do not parse.
std::unique_ptr<Bridge> BridgeRunner::make_static_shovel(
    const runtime::StaticShovelConfig& shovel) {
  return std::make_unique<Shovel>(services_, "", shovel.name,
                                  parse_static_shovel(shovel.terms).value(), nullptr);
}

std::unique_ptr<Bridge> BridgeRunner::make_link(const FederationLink& link) {
  if (link.queue == nullptr) return std::make_unique<FederatedExchange>(services_, link);
  return std::make_unique<FederatedQueue>(services_, link, [this, qid = link.queue->qid] {
    queue::ServedQueue* const queue = shard_.queues().find(qid);
    return queue != nullptr && queue->is_starved();
  });
}

// The previous owner must have released its deliveries first, or messages would overtake them.
void BridgeRunner::start(const std::string& key, const Wanted& wanted) {
  const Running& running =
      running_[key] = {wanted.make(), wanted.version, wanted.exchange, wanted.events};
  if (running.bridge == nullptr) return;
  if (running.exchange) by_exchange_.emplace(*running.exchange, running.bridge.get());
  std::uint64_t delay_ms = 0;
  if (const auto previous = elsewhere_.find(key); previous != elsewhere_.end()) {
    const auto node = shard_.view().node(previous->second);
    delay_ms = node != nullptr && node->up ? Bridge::kStopMs : kTakeOverDelayMs;
  }
  const auto publish_status = [this, &running] {
    running.events.publish_status(services_.sessions.events, running.bridge->status());
  };
  running.bridge->set_on_status(publish_status);
  publish_status();
  const auto known = versions_.find(key);
  running.bridge->start(delay_ms, known != versions_.end() && known->second == wanted.version);
  lease_timer_->start(kLeaseCheckMs, kLeaseCheckMs);
}

void BridgeRunner::stop(const std::string& key, bool removed) {
  Running& running = running_.at(key);
  if (std::exchange(running.stopping, true)) return;
  running.bridge->stop(removed, [this, key] { stopped(key); });
}

void BridgeRunner::stopped(const std::string& key) {
  const auto node = running_.extract(key);
  if (node.mapped().bridge != nullptr)
    node.mapped().events.publish_removal(services_.sessions.events);
  if (const Running& gone = node.mapped(); gone.exchange) {
    auto at = by_exchange_.lower_bound(*gone.exchange);
    while (at->second != gone.bridge.get()) ++at;
    by_exchange_.erase(at);
  }
  schedule();
  if (running_.empty() && on_shut_down_ != nullptr) std::exchange(on_shut_down_, nullptr)();
}

// A node without a lease may have been replaced as the owner without knowing it.
void BridgeRunner::check_lease() {
  if (running_.empty()) return lease_timer_->stop();
  lease_misses_ = services_.holds_lease() ? 0 : lease_misses_ + 1;
  if (lease_misses_ < kLeaseMissesMax) return;
  for (const auto& [key, running] : running_) {
    if (running.bridge == nullptr) continue;
    running.bridge->fail("the node is cut off from the majority of its cluster");
    stop(key, false);
  }
}

}  // namespace ringtail::broker
