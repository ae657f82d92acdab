#include "broker/shard/listener.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "broker/runtime/log/log.h"
#include "broker/runtime/os/any_port.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/client_intake.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;
using runtime::ShardId;
using runtime::Status;

Listener::Listener(BrokerShard& broker_shard, std::uint16_t shards)
    : broker_shard_(broker_shard), connections_(shards), plugins_(broker_shard.config().plugins) {
  broker_shard_.set_connection_ended([this](ShardId shard) { --connections_[shard.value]; });
  broker_shard_.set_listener(this);
}

Listener::~Listener() {
  broker_shard_.set_connection_ended(nullptr);
  broker_shard_.set_listener(nullptr);
}

void Listener::suspend() {
  log(LogLevel::kInfo, "listener", "the node accepts no clients: {}",
      broker_shard_.connections().drained() ? "it is drained" : "its listeners are suspended");
  former_port_ = first_port();
  listeners_.clear();
  suspended_ = true;
}

Status Listener::resume() {
  if (broker_shard_.connections().drained())
    return {runtime::Code::kInvalid, "the node is drained: revive it"};
  if (!std::exchange(suspended_, false)) return {};
  const Status status = open_all();
  if (!status.ok()) suspend();
  return status;
}

void Listener::drain_changed() {
  if (broker_shard_.connections().drained()) return suspend();
  const Status status = resume();
  if (!status.ok()) log(LogLevel::kError, "listener", "cannot listen again: {}", status.text());
}

Status Listener::load_certificate(const runtime::TlsConfig& config) {
  const auto [at, added] =
      certificates_.try_emplace(&config, broker_shard_.shard(), broker_shard_.shards(), config);
  return added ? at->second.load() : Status();
}

void Listener::reload_certificate() {
  for (auto& [config, certificate] : certificates_) certificate.check(true);
}

// The certificates first: a node that cannot start for one has accepted nobody.
Status Listener::open() {
  const runtime::Config& config = broker_shard_.config();
  if (config.amqps_port != 0 || !config.extra_amqps_listeners.empty())
    RT_TRY(load_certificate(config.tls));
  for (std::size_t at = 0; at < runtime::kServices.size(); ++at) {
    if (!config.services.at(at).tls_listeners.empty())
      RT_TRY(load_certificate(runtime::tls_of_service(config, at)));
  }
  RT_TRY(open_all());
  broker_shard_.start_bridges();
  return {};
}

Status Listener::open_all() {
  const runtime::Config& config = broker_shard_.config();
  RT_TRY(open_plain());
  if (config.amqps_port != 0) RT_TRY(open_bound(config.amqps_port, {nullptr, &config.tls}));
  RT_TRY(open_configured(config.extra_amqps_listeners, {nullptr, &config.tls}));
  for (const runtime::Service& service : runtime::kServices) {
    const runtime::ServiceConfig& own = config.services.at(index_of(service));
    RT_TRY(open_configured(own.listeners, {&service}));
    RT_TRY(open_configured(own.tls_listeners,
                           {&service, &runtime::tls_of_service(config, index_of(service))}));
  }
  // A plug-in may be enabled and unused, so its port does not keep the node from starting.
  if (const Status status = open_defaults(); !status.ok())
    log(LogLevel::kError, "listener", "{}", status.text());
  log_opened(0);
  return {};
}

void Listener::log_opened(std::size_t first) const {
  for (const Socket& socket : std::span(listeners_).subspan(first)) {
    const Purpose& purpose = socket.purpose;
    log(LogLevel::kInfo, "listener", "{}{} on {}",
        purpose.service == nullptr ? "AMQP" : purpose.service->title,
        purpose.tls == nullptr ? "" : " over TLS", socket.listener->local_name());
  }
}

Status Listener::open_plain() {
  const runtime::Config& config = broker_shard_.config();
  if (config.amqp_listener_enabled)
    RT_TRY(open_bound(config.amqp_port == 0 ? former_port_ : config.amqp_port, {}));
  return open_configured(config.extra_amqp_listeners, {});
}

Status Listener::open_configured(const std::vector<runtime::ListenAddress>& addresses,
                                 Purpose purpose) {
  for (const runtime::ListenAddress& one : addresses) {
    RT_TRY(one.address.empty() ? open_bound(one.port, purpose)
                               : open_one(one.address, one.port, purpose));
  }
  return {};
}

Status Listener::open_defaults() {
  const runtime::Config& config = broker_shard_.config();
  Status failure;
  for (const runtime::Service& service : runtime::kServices) {
    const runtime::ServiceConfig& own = config.services.at(index_of(service));
    const bool is_open = std::ranges::any_of(listeners_, [&service](const Socket& one) {
      return one.purpose.service == &service && one.purpose.tls == nullptr;
    });
    if (is_open || own.no_default_listener || config.cluster.witness ||
        !is_enabled(service, plugins_))
      continue;
    const Status status = open_bound(service.default_port, {&service, nullptr, true});
    if (!status.ok())
      failure = {status.code(),
                 fmt::format("{} has no listener: {}", service.plugin(), status.text())};
  }
  return failure;
}

Status Listener::set_plugins(runtime::PluginNames plugins) {
  plugins_ = std::move(plugins);
  if (suspended_) return {};
  std::erase_if(listeners_, [this](const Socket& one) {
    return one.purpose.by_plugin && !is_enabled(*one.purpose.service, plugins_);
  });
  const std::size_t before = listeners_.size();
  const Status status = open_defaults();
  log_opened(before);
  return status;
}

// A loopback address of a protocol that this machine lacks is skipped if another address works.
Status Listener::open_bound(std::uint16_t port, Purpose purpose) {
  const std::size_t before = listeners_.size();
  Status skipped;
  const auto attempt = [&]() -> Status {
    for (const std::string& address : broker_shard_.config().bind) {
      const bool shares = port == 0 && listeners_.size() > before;
      const Status status =
          open_one(address, shares ? listeners_[before].listener->port() : port, purpose);
      if (status.code() == runtime::Code::kInvalid && address == "::1") {
        log(LogLevel::kWarning, "listener", "{}", status.text());
        skipped = status;
      } else if (!status.ok()) {
        listeners_.resize(before);
        return status;
      }
    }
    return {};
  };
  RT_TRY(runtime::retry_for_any_port(port, attempt));
  return listeners_.size() == before ? skipped : Status();
}

Status Listener::open_one(const std::string& address, std::uint16_t port, Purpose purpose) {
  auto listener = broker_shard_.shard().env().net().listen(
      address, port,
      [this, purpose](std::unique_ptr<runtime::AcceptedSocket> socket) {
        accepted(std::move(socket), purpose);
      },
      {.backlog = broker_shard_.config().tcp_backlog});
  if (!listener) return listener.status();
  listeners_.push_back({std::move(listener).value(), purpose});
  return {};
}

std::uint16_t Listener::first_port() const {
  return listeners_.empty() ? former_port_ : listeners_.front().listener->port();
}

std::vector<Listener::Open> Listener::listening() const {
  std::vector<Open> open;
  for (const auto& [listener, purpose] : listeners_) {
    const runtime::Service* const service = purpose.service;
    const std::string_view plain = service == nullptr ? "amqp" : service->plain_name;
    const std::string_view with_tls = service == nullptr ? "amqp/ssl" : service->tls_name;
    open.push_back(
        {std::string(purpose.tls == nullptr ? plain : with_tls), listener->local_name(), service});
  }
  return open;
}

void Listener::accepted(std::unique_ptr<runtime::AcceptedSocket> socket, Purpose purpose) {
  const auto least = std::min_element(connections_.begin(), connections_.end());
  ++*least;
  const ShardId shard{static_cast<std::uint16_t>(least - connections_.begin())};
  auto letter = std::make_unique<Adopt>();
  letter->socket = std::move(socket);
  letter->service = purpose.service;
  letter->tls = purpose.tls;
  runtime::Shard& here = broker_shard_.shard();
  here.post(broker_address(here.node(), here.id()), broker_address(here.node(), shard),
            std::move(letter));
}

}  // namespace ringtail::broker
