#include "broker/session/connection/client_connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/session/connection/connection_registry.h"
#include "broker/session/external_access.h"
#include "broker/session/session.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker {

namespace {

// What a connection may be sent ahead when stalled ones have used up the node's budget for output.
constexpr std::uint64_t kConnectionWindowFloorBytes = std::uint64_t{128} * 1024;

VhostTraffic* traffic_of_vhost(const SessionServices& services, const std::string& vhost) {
  return services.view.has_vhost(vhost) ? &services.vhost_traffic[vhost] : nullptr;
}

}  // namespace

ClientConnection::ClientConnection(const SessionServices& services, ClientSocket* socket)
    : hold(*this, services.connections.kept_bytes()),
      services_(services),
      socket_(socket),
      address_(services.shard.add(*this)),
      identity_{services.connections.new_id(), {}, {}},
      connected_at_ms_(services.shard.env().clock().wall_ms()) {}

ClientConnection::~ClientConnection() {
  if (!removed_) services_.shard.remove(address_.actor);
}

void ClientConnection::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == kAdmitted) {
    if (!leaving_) admitted(runtime::letter_cast<Admitted>(*letter));
  } else if (letter->kind == queue::kChannelForgotten) {
    notice_received(runtime::letter_cast<queue::ChannelForgotten>(*letter).request,
                    letter->from.node);
  } else if (letter->kind == queue::kDeleteResult && deletes_awaited_ > 0) {
    --deletes_awaited_;
    if (is_released()) on_released();
  } else {
    on_letter(*letter);
  }
}

// --- the user -----------------------------------------------------------------------------------

void ClientConnection::set_principal(Principal principal) {
  identity_.user = principal.name;
  identity_.client_id = principal.client_id;
  if (principal.authorised_by.internal()) {
    tagged_impersonator_ = !principal.internal() && principal.has_tag("impersonator");
    return;
  }
  external_ = std::make_unique<ExternalAccess>(services_, std::move(principal), [this] {
    if (identity_.external->expired()) on_token_expired();
    for_each_session([](Session& session) { session.permissions_changed(); });
  });
  identity_.external = &external_->permissions();
}

bool ClientConnection::may_impersonate() const {
  if (identity_.may_all || tagged_impersonator_) return true;
  if (external_ != nullptr) return identity_.external->principal().has_tag("impersonator");
  const auto record = services_.view.user(user());
  return record != nullptr &&
         std::find(record->tags.begin(), record->tags.end(), "impersonator") != record->tags.end();
}

void ClientConnection::ask_permission(std::uint16_t session, const AccessQuestion& question) {
  external_->ask(question, [this, session](const AuthVerdict& /*verdict*/) {
    const auto found = sessions_.find(session);
    if (found != sessions_.end()) found->second->permission_known();
  });
}

void ClientConnection::update_secret(std::string secret, const Authenticator::VerdictDone& done) {
  if (external_ == nullptr || !identity_.external->has_token()) return done(AuthVerdict::allow(""));
  external_->replace_token(std::move(secret), done);
}

// --- events -------------------------------------------------------------------------------------

void ClientConnection::publish_event(std::string_view key, amqp::FieldTable headers) const {
  headers.set("connection", name()).set("user", user()).set("vhost", vhost());
  services_.events.publish(key, std::move(headers), user());
}

void ClientConnection::publish_connection_event(std::string_view key) const {
  if (!services_.events.enabled()) return;
  const ConnectionInfo about = info();
  amqp::FieldTable headers;
  headers.set("name", about.name)
      .set("peer_host", about.peer_host)
      .set("peer_port", std::int32_t{about.peer_port})
      .set("host", about.host)
      .set("port", std::int32_t{about.port})
      .set("ssl", about.tls.has_value())
      .set("protocol", about.protocol)
      .set("auth_mechanism", about.auth_mechanism)
      .set("connected_at", static_cast<std::int64_t>(about.connected_at_ms))
      .set("user_provided_name", about.user_provided_name)
      .set("client_properties", amqp::FieldTable::decode(runtime::as_bytes(about.client_properties))
                                    .value_or(amqp::FieldTable()));
  publish_event(key, std::move(headers));
}

void ClientConnection::publish_session_event(std::string_view key, const Session& session) const {
  if (!services_.events.enabled()) return;
  amqp::FieldTable headers;
  headers.set("name", fmt::format("{} ({})", name(), session.number()))
      .set("number", std::int32_t{session.number()});
  publish_event(key, std::move(headers));
}

// --- admission and the end ----------------------------------------------------------------------

void ClientConnection::request_admission(std::string vhost, bool is_standby_link) {
  identity_.is_standby_link = is_standby_link;
  identity_.vhost = std::move(vhost);
  const auto record = services_.view.vhost(identity_.vhost);
  if (record == nullptr) return on_admission(amqp::vhost_not_found(identity_.vhost));
  if (is_standby_link) return on_admission(std::nullopt);
  if (record->mode() != cluster::metadata::VhostMode::kServing) {
    return on_admission(amqp::AmqpError{.code = amqp::ReplyCode::kNotAllowed,
                                        .text = why_not_serving(*record),
                                        .cause = amqp::AmqpError::Cause::kNotServing});
  }
  if (identity_.may_all) return on_admission(std::nullopt);
  if (socket_ != nullptr) {
    if (Refusal refusal = services_.connection_budget.refuse_connection())
      return on_admission(std::move(refusal));
  }
  registered_ = true;
  auto letter = std::make_unique<Admit>();
  letter->connection = id();
  letter->user = identity_.user;
  letter->vhost = identity_.vhost;
  letter->external = external_ != nullptr;
  letter->stream = services_.protocol == runtime::Protocol::kStream;
  services_.shard.post(address_, ConnectionRegistry::address(address_.node), std::move(letter));
}

void ClientConnection::admitted(const Admitted& reply) {
  if (external_ == nullptr || reply.admission != Admission::kYes)
    return on_admission(refusal_of(reply));
  external_->ask({.vhost = vhost()}, [this](const AuthVerdict& verdict) {
    if (!leaving_)
      on_admission(verdict.allowed() ? Refusal() : amqp::vhost_access_refused(vhost(), user()));
  });
}

Refusal ClientConnection::refusal_of(const Admitted& reply) const {
  switch (reply.admission) {
    case Admission::kYes:
      if (services_.access.may_enter(user(), vhost())) return std::nullopt;
      break;
    case Admission::kNodeFull:
      return amqp::node_connection_limit(reply.limit);
    case Admission::kVhostFull:
      return amqp::vhost_connection_limit(vhost(), user(), reply.limit);
    case Admission::kUserFull:
      return amqp::user_connection_limit(user(), reply.limit);
    case Admission::kNoVhost:
      return amqp::vhost_not_found(vhost());
    case Admission::kNoUser:
      break;
  }
  return amqp::vhost_access_refused(vhost(), user());
}

void ClientConnection::mark_open() {
  open_ = true;
  if (socket_ != nullptr) {
    const ConnectionInfo about = info();
    memory_.add(about.client_properties.size() + identity_.client_id.size() +
                (about.tls ? ConnectionBudget::kTlsBytes : 0));
  }
  ++services_.traffic.connections_opened;
  publish_connection_event("connection.created");
}

void ClientConnection::begin_close() {
  leaving_ = true;
  if (std::exchange(open_, false)) {
    ++services_.traffic.connections_closed;
    publish_connection_event("connection.closed");
  }
  if (!std::exchange(registered_, false)) return;
  auto letter = std::make_unique<Leave>();
  letter->connection = id();
  services_.shard.post(address_, ConnectionRegistry::address(address_.node), std::move(letter));
}

void ClientConnection::remove() {
  if (std::exchange(removed_, true)) return;
  services_.shard.remove(address_.actor);
  services_.connections.remove(*this);
}

void ClientConnection::shut_down() {
  close_forced("broker forced connection closure with reason 'shutdown'");
}

// --- sessions -----------------------------------------------------------------------------------

void ClientConnection::add_session(Session& session) {
  if (sessions_.emplace(session.number(), &session).second)
    memory_.add(ConnectionBudget::kChannelBytes);
  ++services_.traffic.channels_opened;
  publish_session_event("channel.created", session);
  if (services_.connections.drained()) session.subscriptions().set_stopped(true);
  session_count_changed();
}

std::uint64_t ClientConnection::close_session(Session& session, bool wait) {
  if (sessions_.erase(session.number()) != 0) memory_.remove(ConnectionBudget::kChannelBytes);
  ++services_.traffic.channels_closed;
  session_count_changed();
  const std::uint64_t ticket = wait ? ++last_ticket_ : 0;
  QueueClient::Notices notices = session.close(wait ? &address_ : nullptr, ticket);
  publish_session_event("channel.closed", session);
  std::erase(awaiting_output_, &session.subscriptions());
  if (VhostTraffic* totals = traffic_of_vhost(services_, vhost())) session.report_traffic(*totals);
  if (notices.awaited == 0) return 0;
  closing_[ticket] = {session.number(), std::move(notices)};
  return ticket;
}

void ClientConnection::abort_sessions() {
  for (auto& [number, session] : std::exchange(sessions_, {})) session->close(nullptr, 0);
}

void ClientConnection::session_count_changed() {
  if (!registered_ || std::exchange(count_changed_, true)) return;
  services_.connections.session_count_changed(id());
}

std::uint32_t ClientConnection::take_session_count() {
  count_changed_ = false;
  return session_count();
}

void ClientConnection::notice_received(std::uint64_t ticket, runtime::NodeId from) {
  const auto found = closing_.find(ticket);
  if (found == closing_.end()) return;
  QueueClient::Notices& notices = found->second.notices;
  if (from != address_.node) {
    const auto one = std::find(notices.remote.begin(), notices.remote.end(), from);
    if (one == notices.remote.end()) return;
    notices.remote.erase(one);
  }
  if (--notices.awaited > 0) return;
  const std::uint16_t number = found->second.number;
  closing_.erase(found);
  on_session_closed(number);
  if (is_released()) on_released();
}

void ClientConnection::stop_waiting_for(runtime::NodeId node) {
  std::vector<std::uint64_t> missing;
  for (const auto& [ticket, session] : closing_) {
    const std::vector<runtime::NodeId>& remote = session.notices.remote;
    const auto count = std::count(remote.begin(), remote.end(), node);
    missing.insert(missing.end(), static_cast<std::size_t>(count), ticket);
  }
  for (const std::uint64_t ticket : missing) notice_received(ticket, node);
}

// What one session does may close or open others.
void ClientConnection::for_each_session(const std::function<void(Session&)>& visit) {
  for (auto at = sessions_.begin(); at != sessions_.end();) {
    const std::uint16_t number = at->first;
    visit(*at->second);
    at = sessions_.upper_bound(number);
  }
}

// --- cluster events -----------------------------------------------------------------------------

void ClientConnection::peer_changed(runtime::NodeId node, bool up) {
  for_each_session([&](Session& session) { session.queues().peer_changed(node, up); });
  if (!up) stop_waiting_for(node);
}

void ClientConnection::peer_reached(runtime::NodeId node, bool reached) {
  for_each_session([&](Session& session) { session.queues().peer_reached(node, reached); });
  if (!reached) stop_waiting_for(node);
}

void ClientConnection::peer_congested(runtime::NodeId node, bool congested) {
  for_each_session([&](Session& session) { session.queues().peer_congested(node, congested); });
}

std::uint64_t ClientConnection::node_incarnation() const {
  const auto own = services_.view.node(services_.shard.node());
  return own != nullptr && own->up ? own->life : 0;
}

void ClientConnection::node_cut_off() {
  for (const auto& [number, session] : sessions_) {
    const cluster::metadata::QueueRecord* queue =
        replicated_queue(session->queues(), services_.view);
    if (queue == nullptr) continue;
    return close_forced(fmt::format(
        "node {} is cut off from the majority of its cluster, and queue '{}' in vhost '{}' is "
        "mirrored: connect to another node",
        services_.config.node_name, queue->name, queue->vhost));
  }
}

// --- exclusive queues ---------------------------------------------------------------------------

bool ClientConnection::own_queue(QueueRecordPtr queue) {
  if (leaving_) return false;
  exclusive_queues_.push_back(std::move(queue));
  return true;
}

void ClientConnection::disown_queue(runtime::Qid qid) {
  std::erase_if(exclusive_queues_, [qid](const auto& queue) { return queue->qid == qid; });
}

void ClientConnection::delete_exclusive_queues() {
  for (const QueueRecordPtr& queue : std::exchange(exclusive_queues_, {})) {
    ++deletes_awaited_;
    services_.shard.post(address_, queue->address(), std::make_unique<queue::Delete>(queue->qid));
  }
}

// --- flow control -------------------------------------------------------------------------------

std::uint64_t ClientConnection::window_per_consumer(bool remote) const {
  const auto consumers = static_cast<std::uint64_t>(std::max(consumers_, 1));
  const std::uint64_t allowed = output_ ? output_->bytes() + output_->room() : UINT64_MAX;
  const std::uint64_t window =
      std::clamp(allowed, kConnectionWindowFloorBytes, runtime::kConnectionWindowBytes);
  return std::clamp(window / consumers, runtime::kDeliverWindowFloorBytes,
                    remote ? runtime::kRemoteDeliverWindowBytes : runtime::kDeliverWindowBytes);
}

void ClientConnection::count_consumers(int change) {
  consumers_ += change;
  if (change > 0 && !output_) output_.emplace(services_.output_pool, vhost());
  services_.traffic.consumers += static_cast<std::uint64_t>(change);
}

void ClientConnection::count_full_links(int change) {
  full_links_ += change;
  on_throttle_changed();
}

void ClientConnection::grant_credit() {
  if (output_ && socket_ != nullptr) output_->set(socket_->unwritten());
  if (awaiting_output_.empty() || !output_has_room()) return;
  if (output_ && output_->bytes() >= kConnectionWindowFloorBytes && output_->room() == 0) return;
  for (Subscriptions* subscriptions : awaiting_output_) subscriptions->output_written();
  awaiting_output_.clear();
}

// --- listings -----------------------------------------------------------------------------------

std::string ClientConnection::name() const {
  const HostPort peer = split_host_port(peer_name());
  const HostPort local = split_host_port(local_name());
  return fmt::format("{}:{} -> {}:{}", peer.host, peer.port, local.host, local.port);
}

ConnectionFigures ClientConnection::figures() const {
  ConnectionFigures figures = socket_ == nullptr ? ConnectionFigures() : socket_->figures();
  figures.channels = sessions_.size();
  return figures;
}

ConnectionInfo ClientConnection::info() const {
  ConnectionInfo info;
  static_cast<ConnectionFigures&>(info) = figures();
  info.id = id();
  info.name = name();
  info.user = user();
  info.vhost = vhost();
  const HostPort peer = split_host_port(peer_name());
  const HostPort local = split_host_port(local_name());
  info.peer_host = peer.host;
  info.peer_port = peer.port;
  info.host = local.host;
  info.port = local.port;
  info.connected_at_ms = connected_at_ms_;
  if (socket_ != nullptr) {
    if (const runtime::TlsInfo* tls = socket_->stream().tls()) info.tls = *tls;
    const auto rates = socket_->rates(services_.shard.env().clock().monotonic_ms());
    info.recv_rate = rates[0];
    info.send_rate = rates[1];
  }
  describe(info);
  return info;
}

std::vector<ChannelFigures> ClientConnection::channel_figures() const {
  std::vector<ChannelFigures> all;
  all.reserve(sessions_.size());
  for (const auto& [number, session] : sessions_) all.push_back(session->figures());
  return all;
}

std::vector<ChannelInfo> ClientConnection::channel_infos() const {
  std::vector<ChannelInfo> all;
  all.reserve(sessions_.size());
  for (const auto& [number, session] : sessions_) all.push_back(session->info());
  describe_channels(all);
  return all;
}

VhostTraffic::PerSecond ClientConnection::report_traffic() {
  VhostTraffic::PerSecond rates{};
  VhostTraffic* const totals = traffic_of_vhost(services_, vhost());
  if (totals == nullptr) return rates;
  if (socket_ != nullptr) {
    const ClientSocket::Totals bytes = socket_->take_unreported();
    const auto byte_rates = socket_->rates(services_.shard.env().clock().monotonic_ms());
    for (std::size_t way = 0; way < bytes.size(); ++way) {
      totals->totals[VhostTraffic::kReceived + way] += bytes[way];
      rates[VhostTraffic::kReceived + way] = byte_rates[way];
    }
  }
  for (const auto& [number, session] : sessions_) {
    const VhostTraffic::PerSecond more = session->report_traffic(*totals);
    for (std::size_t i = 0; i < VhostTraffic::kEvents; ++i) rates[i] += more[i];
  }
  return rates;
}

}  // namespace ringtail::broker
