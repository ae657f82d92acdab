#include "broker/protocol/mqtt/connection.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/auth/auth.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/codec/mqtt/writer.h"
#include "broker/mqtt_cluster/client_ids.h"
#include "broker/protocol/mqtt/login.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

using mqtt::PacketType;
using mqtt::PropertyId;
using mqtt::Reason;
using mqtt::Version;

namespace {

constexpr std::size_t kReasonStringMax = 255;
constexpr std::size_t kReasonPacketOverhead = 16;
constexpr std::uint64_t kWillLeaseCheckMs = 100;
// A closed connection counts towards no limit.
constexpr std::uint64_t kWillLeaseWaitMaxMs = 60'000;
// A little less than a new connection waits for the one that it takes over (ClientIds).
constexpr std::uint64_t kWillOvertakenMs = 4000;

}  // namespace

// --- packets ------------------------------------------------------------------------------------

bool MqttConnection::accepts(mqtt::Fault fault) {
  if (fault) disconnect(fault.reason, fault.text);
  return !fault;
}

std::size_t MqttConnection::handle_next(std::string_view input) {
  mqtt::FixedHeader header;
  if (!accepts(mqtt::read_fixed_header(input, version(), header)) || header.header_size == 0)
    return 0;
  const bool connected = stage_ == Stage::kConnected;
  if (connected == (header.type == PacketType::kConnect)) {
    accepts(
        mqtt::protocol_error(connected ? "a second CONNECT" : "the first packet is not CONNECT"));
    return 0;
  }
  const std::uint64_t limit =
      connected ? config().max_packet_size_authenticated : config().max_packet_size_unauthenticated;
  if (header.packet_size > limit) {
    disconnect(Reason::kPacketTooLarge, fmt::format("a packet of {} bytes exceeds the limit of {}",
                                                    header.packet_size, limit));
    return 0;
  }
  if (header.type == PacketType::kPublish && !admit_mqtt_publish(*this, header, input)) return 0;
  if (input.size() < header.packet_size) return 0;
  return handle(header, input.substr(header.header_size, header.packet_size - header.header_size))
             ? header.packet_size
             : 0;
}

// Only packets that do not depend on earlier publishes may overtake them. PUBREL does: a repeated
// PUBLISH that came after it would count as a new message. Behind a hold, the publish has
// been accepted, so acknowledgements keep their place. DISCONNECT then only discards the will of a
// client that has left.
MqttConnection::Ahead MqttConnection::handle_ahead(std::string_view input) {
  mqtt::FixedHeader header;
  if (!accepts(mqtt::read_fixed_header(input, version(), header)) || header.header_size == 0 ||
      input.size() < header.packet_size)
    return {};
  const PacketType type = header.type;
  const bool disconnects = type == PacketType::kDisconnect;
  if (is_held() && disconnects && !client_has_left_) return {};
  const bool acknowledges =
      type == PacketType::kPuback || type == PacketType::kPubrec || type == PacketType::kPubcomp;
  const bool overtakes =
      type == PacketType::kPingreq ||
      (is_held() ? disconnects : acknowledges || (disconnects && !exempt_last_input()));
  if (overtakes &&
      !handle(header, input.substr(header.header_size, header.packet_size - header.header_size)))
    return {};
  return {header.packet_size, overtakes};
}

// False: it must be offered again.
bool MqttConnection::handle(const mqtt::FixedHeader& header, std::string_view body) {
  switch (header.type) {
    case PacketType::kPublish:
      return on_publish(header.flags, body);
    case PacketType::kPuback:
    case PacketType::kPubrec:
    case PacketType::kPubrel:
    case PacketType::kPubcomp:
      return on_acknowledgement(header.type, body);
    case PacketType::kConnect:
      on_connect(body);
      break;
    case PacketType::kSubscribe:
    case PacketType::kUnsubscribe:
      on_filters(header.type, body);
      break;
    case PacketType::kDisconnect:
      on_disconnect(body);
      break;
    case PacketType::kPingreq:
      if (accepts(body.empty() ? mqtt::Fault() : mqtt::malformed("PINGREQ has a body")))
        mqtt::write_pingresp(out());
      break;
    default:
      accepts(mqtt::protocol_error("a client may not send this type of packet"));
  }
  return true;
}

MqttInbound& MqttConnection::inbound() {
  if (inbound_ == nullptr) inbound_ = std::make_unique<MqttInbound>(*this);
  return *inbound_;
}

MqttOutbound& MqttConnection::outbound() {
  if (outbound_ == nullptr)
    outbound_ = std::make_unique<MqttOutbound>(*this, stored_.filters(), helpers_);
  return *outbound_;
}

// False: the log is being opened.
bool MqttConnection::has_log() {
  if (helpers_.log != nullptr) return true;
  helpers_.log = std::make_unique<MqttSessionLog>(*this);
  if (!terms().stored) return true;
  if (const QueueRecordPtr queue = stored_.queue(true))
    helpers_.log->state().queue = queue->qid.value;
  helpers_.log->open(false);
  return false;
}

// At most once a second, so that subscribers cannot throttle a publisher.
bool MqttConnection::awaits_subscription(std::string_view topic) {
  if (pending_.empty() || topic.empty() || now_ms() < may_wait_from_ms_) return false;
  awaits_subscription_ = pending_.await(address(), vhost(), topic);
  if (awaits_subscription_) may_wait_from_ms_ = now_ms() + 1000;
  return awaits_subscription_;
}

// If it does, the connection ends.
bool MqttConnection::exceeds_limits(const mqtt::Publish& packet, std::size_t size) {
  if (packet.properties.size() > kMqttPropertyBytesMax) {
    disconnect(Reason::kQuotaExceeded,
               fmt::format("the properties of a publish have {} bytes, but the limit is {}",
                           packet.properties.size(), kMqttPropertyBytesMax));
  } else if (packet.qos == 2 && !helpers_.log->has_room_for(packet.packet_id, size)) {
    disconnect(Reason::kQuotaExceeded,
               fmt::format("the QoS 2 messages that await their PUBREL may have at most {} bytes",
                           mqtt_unreleased_bytes_max(services())));
  }
  return ending();
}

bool MqttConnection::on_publish(std::uint8_t flags, std::string_view body) {
  mqtt::Publish packet;
  if (!accepts(mqtt::read_publish(flags, body, version(), packet))) return true;
  if (awaits_subscription(packet.topic) || (packet.qos == 2 && !has_log())) return false;
  if (exceeds_limits(packet, body.size())) return true;
  return inbound().publish(packet, helpers_.log.get(), stored_.filters().has_no_local());
}

bool MqttConnection::on_acknowledgement(PacketType type, std::string_view body) {
  mqtt::Acknowledgement packet;
  if (!accepts(mqtt::read_acknowledgement(type, body, version(), packet))) return true;
  if (type == PacketType::kPuback) {
    outbound().on_puback(packet);
  } else if (!has_log()) {
    return false;
  } else if (type == PacketType::kPubrec) {
    outbound().on_pubrec(packet, stored_.is_resumed());
  } else if (type == PacketType::kPubrel) {
    inbound().release(packet.packet_id, *helpers_.log);
  } else {
    outbound().on_pubcomp(packet.packet_id);
  }
  return true;
}

// Ends the connection if a reply with this remaining length would be too large.
bool MqttConnection::client_accepts(std::string_view reply, std::size_t length) {
  const std::size_t size = 1 + mqtt::varint_size(length) + length;
  if (size <= terms().packet_size_max) return true;
  disconnect(Reason::kPacketTooLarge,
             fmt::format("{} needs {} bytes, above the client's maximum packet size of {}", reply,
                         size, terms().packet_size_max));
  return false;
}

void MqttConnection::on_filters(PacketType type, std::string_view body) {
  filter_request_ = std::make_unique<MqttFilterRequest>(*this, stored_, type, body);
  if (!accepts(filter_request_->fault()) ||
      !client_accepts("the reply to its filters", 3 + filter_request_->entries().size()))
    return;
  for (const mqtt::FilterList::Entry& entry : filter_request_->entries()) {
    if (type != PacketType::kSubscribe) break;
    const std::string_view filter = entry.filter;
    pending_.begin(id(), vhost(), mqtt::is_shared(filter) ? *mqtt::shared_filter(filter) : filter);
  }
  filter_request_->add_steps();
  steps().add([this] {
    const std::unique_ptr<MqttFilterRequest> request = std::move(filter_request_);
    pending_.end(id());
    for (const PermittedFilter& filter : request->fetches()) fetch_retained(filter);
  });
}

void MqttConnection::fetch_retained(const PermittedFilter& filter) {
  if (find_queue(cluster::metadata::kRetainedQueue) == nullptr) return;
  if (helpers_.retained == nullptr)
    helpers_.retained = std::make_unique<MqttRetainedFetch>(*this, stored_);
  helpers_.retained->add(filter);
}

void MqttConnection::on_disconnect(std::string_view body) {
  mqtt::Disconnect packet;
  if (!accepts(mqtt::read_disconnect(body, version(), packet))) return;
  if (packet.session_expiry_s.value_or(0) != 0 && terms().session_expiry_s == 0) {
    return disconnect(Reason::kProtocolError,
                      "DISCONNECT sets a session expiry interval, but CONNECT had none");
  }
  if (packet.session_expiry_s) terms().session_expiry_s = limited_expiry(*packet.session_expiry_s);
  if (packet.discards_will) will_.reset();
  log(runtime::LogLevel::kInfo, "closed by the client");
  end();
}

// --- opening ------------------------------------------------------------------------------------

void MqttConnection::on_connect(std::string_view body) {
  mqtt::Connect packet;
  const mqtt::Fault fault = mqtt::read_connect(body, packet);
  terms().version = packet.version.value_or(Version::kV311);
  // Before MQTT 5.0, only some faults have a return code.
  const bool has_code = fault.reason == Reason::kUnsupportedProtocolVersion ||
                        fault.reason == Reason::kClientIdentifierNotValid;
  if (!fault || has_code || version() == Version::kV5) stage_ = Stage::kConnecting;
  if (!accepts(fault)) return;
  opening_ = std::make_unique<Opening>();
  agree_on_terms(packet);
  if (mqtt::find_property(packet.properties, PropertyId::kAuthenticationMethod)) {
    return disconnect(Reason::kBadAuthenticationMethod, "extended authentication is not supported");
  }
  if (packet.client_id.empty() && version() != Version::kV5 &&
      (!packet.clean_start || version() == Version::kV31)) {
    return disconnect(Reason::kClientIdentifierNotValid,
                      "an empty client id needs MQTT 3.1.1 and a clean session");
  }
  if (services().view.feature_level() < runtime::kContainerLevel) {
    return disconnect(
        Reason::kServerUnavailable,
        "MQTT needs the feature flag message_containers: run enable_feature_flag all");
  }
  MqttLogin login = read_mqtt_login(services(), packet, stream());
  if (login.refusal == Reason::kBadUserNameOrPassword)
    return refuse_login(login.request.user, login.reason);
  if (login.refusal != Reason::kSuccess) return disconnect(login.refusal, login.reason);
  login.request.client_id = packet.client_id;
  if (packet.client_id.empty()) {
    login.request.client_id = generate_name(services().shard.env().rng(), "");
    mqtt::append_property(opening_->properties, PropertyId::kAssignedClientId,
                          login.request.client_id);
  }
  // The session expiry interval may still be added.
  if (!client_accepts("CONNACK", 3 + opening_->properties.size() + 5)) return;
  if (packet.will) will_ = std::make_unique<MqttWill>(*this, *packet.will);
  opening_->vhost = login.request.vhost;
  opening_->mechanism = login.mechanism;
  opening_->clean_start = packet.clean_start;
  log_in(std::move(login.request));
}

std::uint32_t MqttConnection::limited_expiry(std::uint32_t wanted_s) const {
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(wanted_s, config().max_session_expiry_s));
}

void MqttConnection::agree_on_terms(const mqtt::Connect& packet) {
  const auto asked = [&packet](PropertyId id, std::uint32_t otherwise) {
    return mqtt::number_property(packet.properties, id).value_or(otherwise);
  };
  const auto announce = [this](PropertyId id, std::uint64_t value) {
    mqtt::append_property(opening_->properties, id, static_cast<std::uint32_t>(value));
  };
  Terms& agreed = terms();
  const std::uint32_t expiry_s = asked(
      PropertyId::kSessionExpiry, version() == Version::kV5 || packet.clean_start ? 0 : UINT32_MAX);
  agreed.session_expiry_s = limited_expiry(expiry_s);
  opening_->asked_expiry_s = expiry_s;
  agreed.keep_alive_s = packet.keep_alive_s;
  const auto longest_s = static_cast<std::uint16_t>(config().max_keep_alive_s);
  if (version() == Version::kV5 && longest_s != 0 &&
      (packet.keep_alive_s == 0 || packet.keep_alive_s > longest_s)) {
    agreed.keep_alive_s = longest_s;
    announce(PropertyId::kServerKeepAlive, longest_s);
  }
  agreed.receive_maximum =
      static_cast<std::uint16_t>(asked(PropertyId::kReceiveMaximum, UINT16_MAX));
  agreed.packet_size_max =
      std::min(asked(PropertyId::kMaximumPacketSize, UINT32_MAX), mqtt::kVarintMax);
  agreed.topic_alias_maximum = static_cast<std::uint16_t>(std::min<std::uint64_t>(
      asked(PropertyId::kTopicAliasMaximum, 0), config().topic_alias_maximum));
  announce(PropertyId::kReceiveMaximum, config().receive_maximum);
  announce(PropertyId::kTopicAliasMaximum, config().topic_alias_maximum);
  announce(PropertyId::kMaximumPacketSize, config().max_packet_size_authenticated);
}

void MqttConnection::on_login_refused(const std::string& /*user*/) {
  const Reason reason =
      client_login().backend_failed() ? Reason::kServerUnavailable : Reason::kBadUserNameOrPassword;
  mqtt::write_connack(out(), version(), reason, false, {});
}

void MqttConnection::on_admission(Refusal refusal) {
  if (refusal) {
    // Clients retry after this code, or try their next server, and many give up after the others.
    if (refusal->cause == amqp::AmqpError::Cause::kNotServing) {
      return disconnect(Reason::kServerUnavailable, refusal->text);
    }
    const bool limited = refusal->cause == amqp::AmqpError::Cause::kLimit;
    return disconnect(limited ? Reason::kQuotaExceeded : Reason::kNotAuthorized, refusal->text);
  }
  if (was_declared_down()) return own_node_changed();
  open(opening_->mechanism);
  SessionEvents& events = *this;
  session_.emplace(*this, events, 1);
  queues_.emplace(*this, *session_);
  session_->publisher().excuse_lost_transient_queues();
  const std::uint64_t prefetch =
      std::min<std::uint64_t>(terms().receive_maximum, config().prefetch);
  session_->subscriptions().set_consumer_prefetch(static_cast<std::uint16_t>(prefetch), false);
  // A user who is refused must not end the connection that has the client id.
  stored_.check_access(opening_->clean_start);
  steps().add([this] {
    claimed_ = opening_->claiming = true;
    post_client_id(kClaimClientId);
  });
  steps().add([this] { stored_.open(opening_->clean_start); });
  steps().add([this] {
    if (will_ != nullptr && !will_->is_permitted()) will_.reset();
  });
  steps().add([this] { queues().end_delayed_will(!cancels_delayed_will()); });
  steps().add([this] { open_log(); });
  steps().add([this] { register_will(); });
  steps().add([this] { accept(); });
}

void MqttConnection::open_log() {
  if (!terms().stored || find_queue(mqtt_log_queue(client_id())) == nullptr) return;
  helpers_.log = std::make_unique<MqttSessionLog>(*this);
  helpers_.log->open(stored_.is_resumed());
}

// The session of a client that may only publish leaves no queue. Its new will, which it is allowed
// to publish, then replaces the earlier one.
bool MqttConnection::cancels_delayed_will() const {
  return stored_.is_resumed() || (!opening_->clean_start && !terms().stored &&
                                  !stored_.found_earlier_session() && will_ != nullptr);
}

void MqttConnection::register_will() {
  if (!WillRegistration::is_needed(*this, will_ != nullptr)) return;
  checked(queues().refuse_ending_will());  // only the keeper knows whether this matters
  if (interrupted()) return;
  WillRegistration::Events& events = *this;
  registration_ = std::make_unique<WillRegistration>(
      *this, queues(), events, will_ == nullptr ? AuthorisedMessage() : will_->authorised(),
      will_ == nullptr ? 0 : will_->effective_delay_s(), cancels_delayed_will());
}

void MqttConnection::on_will_unprotected(std::string_view reason) {
  log(runtime::LogLevel::kWarning,
      fmt::format("the will is not stored, and would be lost with this node: {}", for_log(reason)));
}

void MqttConnection::accept() {
  if (registration_ != nullptr && registration_->is_denied()) {
    return disconnect(
        Reason::kNotAuthorized,
        amqp::access_refused("queue", vhost(), mqtt_will_resource(client_id()), user()).text);
  }
  if (registration_ != nullptr && registration_->refuses()) {
    return disconnect(Reason::kServerUnavailable,
                      "this node cannot store the will at present: connect to another node");
  }
  if (terms().session_expiry_s != opening_->asked_expiry_s)
    mqtt::append_property(opening_->properties, PropertyId::kSessionExpiry,
                          terms().session_expiry_s);
  mqtt::write_connack(out(), version(), Reason::kSuccess, stored_.is_resumed(),
                      opening_->properties);
  opening_.reset();
  stage_ = Stage::kConnected;
  set_timeouts(std::uint64_t{terms().keep_alive_s} * 1500, 0);
  if (const QueueRecordPtr queue = helpers_.log == nullptr ? nullptr : stored_.queue(true)) {
    MqttExactlyOnce& state = helpers_.log->state();
    state.follow_queue(queue->qid.value);
    for (const std::uint16_t id : state.releasing)
      mqtt::write_acknowledgement(out(), version(), PacketType::kPubrel, id);
  }
  stored_.start_deliveries();
}

// --- events -------------------------------------------------------------------------------------

bool MqttConnection::is_busy() const {
  return session_ &&
         (session_->busy() || awaits_subscription_ || (opening_ != nullptr && opening_->claiming) ||
          (helpers_.log != nullptr && helpers_.log->delays_input()) ||
          (inbound_ != nullptr && inbound_->delays_input()) ||
          (registration_ != nullptr && registration_->delays_connack()));
}

void MqttConnection::do_work() {
  if (!session_) return;
  if (inbound_ != nullptr) inbound_->acknowledge(helpers_.log.get());
  if (outbound_ != nullptr) outbound_->do_work();
  if (helpers_.log != nullptr) helpers_.log->do_work();
  if (helpers_.retained != nullptr) helpers_.retained->do_work();
  if (helpers_.retained != nullptr && helpers_.retained->idle()) helpers_.retained.reset();
  if (registration_ != nullptr && will_ == nullptr && registration_->is_idle() &&
      !registration_->is_denied())
    registration_.reset();
}

void MqttConnection::on_letter(runtime::Letter& letter) {
  if (letter.kind == kEvictClientId) return on_taken_over();
  if (ending()) return;
  if (letter.kind == kSubscriptionSettled) awaits_subscription_ = false;
  if (letter.kind == kClientIdFree && opening_ != nullptr) opening_->claiming = false;
  if (letter.kind == kRetainedPage && helpers_.retained != nullptr)
    helpers_.retained->on_page(runtime::letter_cast<RetainedPage>(letter));
  resume();
}

void MqttConnection::on_deliveries(std::string_view tag,
                                   std::span<const queue::Delivery> deliveries, DeliveryId first) {
  if (ending()) return;
  if (helpers_.retained != nullptr) helpers_.retained->on_deliveries(tag, deliveries);
  tag == kMqttLogTag ? helpers_.log->on_deliveries(deliveries, first)
                     : outbound().on_deliveries(tag, deliveries, first);
}

void MqttConnection::on_confirm(PublishId id, bool multiple, bool accepted) {
  inbound().on_confirm(id, multiple, accepted);
  if (helpers_.log != nullptr) helpers_.log->on_confirm(id, multiple, accepted);
}

void MqttConnection::on_consumer_cancelled(std::string_view tag) {
  disconnect(Reason::kUnspecifiedError,
             fmt::format("the session's queue for '{}' was deleted or is down", tag));
}

void MqttConnection::on_error(amqp::AmqpError error, ErrorCause /*cause*/) {
  if (leaving_) {
    log(runtime::LogLevel::kWarning,
        fmt::format("the will or the end of the session was not stored: {}", for_log(error.text)));
    return close_session_now();
  }
  if (error.cause == amqp::AmqpError::Cause::kLimit)
    return disconnect(Reason::kQuotaExceeded, error.text);
  // The consumer of an earlier connection is still there if its node is unreachable.
  const bool in_use = error.cause == amqp::AmqpError::Cause::kExclusiveUse;
  disconnect(error.code == amqp::ReplyCode::kAccessRefused && !in_use ? Reason::kNotAuthorized
             : stage_ == Stage::kConnecting                           ? Reason::kServerUnavailable
                                                                      : Reason::kUnspecifiedError,
             error.text);
}

void MqttConnection::describe(ConnectionInfo& info) const {
  StreamConnection::describe(info);
  info.protocol = fmt::format("{}MQTT {}", stream().is_websocket() ? "Web " : "",
                              version() == Version::kV5     ? "5-0"
                              : version() == Version::kV311 ? "3-1-1"
                                                            : "3-1-0");
  info.timeout_s = terms().keep_alive_s;
  info.user_provided_name = client_id();
  amqp::FieldTable properties;
  properties.set("client_id", client_id())
      .set("session_expiry_interval", std::int64_t{terms().session_expiry_s});
  properties.set("subscriptions", static_cast<std::int64_t>(stored_.filters().size()))
      .set("will", will_ != nullptr);
  info.client_properties = properties.encode();
}

// --- ending -------------------------------------------------------------------------------------

void MqttConnection::close_forced(const std::string& reason) {
  disconnect(Reason::kAdministrativeAction, reason);
}

void MqttConnection::on_taken_over() {
  if (taken_over_ms_ == 0) taken_over_ms_ = services().shard.env().clock().monotonic_ms();
  disconnect(Reason::kSessionTakenOver, "another connection has taken over the client id");
}

// The will could arrive after what the client has published on its new connection.
bool MqttConnection::is_will_overtaken() const {
  return taken_over_ms_ != 0 &&
         services().shard.env().clock().monotonic_ms() >= taken_over_ms_ + kWillOvertakenMs;
}

// The majority publishes a stored will, so its client must not believe that it is connected.
void MqttConnection::node_cut_off() {
  if (registration_ == nullptr || !registration_->is_stored()) return MqttClient::node_cut_off();
  close_forced(
      fmt::format("node {} is cut off from the majority of its cluster: connect to another node",
                  services().config.node_name));
}

// A node that is down is not asked for its client ids, so another connection may have this one.
void MqttConnection::own_node_changed() {
  if (was_declared_down()) close_forced("the cluster has declared this node down: connect again");
}

void MqttConnection::disconnect(Reason reason, std::string_view text) {
  if (ending()) return;
  StreamConnection::log(reason == Reason::kServerShuttingDown ? runtime::LogLevel::kInfo
                                                              : runtime::LogLevel::kWarning,
                        fmt::format("closing the connection: {}", for_log(text)));
  std::string properties;
  text = amqp::utf8_prefix(text, kReasonStringMax);
  if (mqtt::is_mqtt_text(text) && text.size() + kReasonPacketOverhead <= terms().packet_size_max) {
    mqtt::append_property(properties, PropertyId::kReasonString, text);
  }
  if (stage_ == Stage::kConnecting) {
    const bool is_connack_code =
        reason != Reason::kServerShuttingDown && reason != Reason::kSessionTakenOver &&
        reason != Reason::kAdministrativeAction && reason != Reason::kMaximumConnectTime;
    mqtt::write_connack(out(), version(), is_connack_code ? reason : Reason::kServerUnavailable,
                        false, properties);
  } else if (stage_ == Stage::kConnected && version() == Version::kV5) {
    mqtt::write_disconnect(out(), reason, properties);
  }
  end();
  const bool floods = reason == Reason::kReceiveMaximumExceeded ||
                      reason == Reason::kPacketTooLarge ||
                      (reason == Reason::kQuotaExceeded && stage_ == Stage::kConnected);
  if (floods && version() == Version::kV5) linger();
}

void MqttConnection::on_ending() {
  if (!session_) return;
  session_->publisher().abandon_kept();
  if (std::exchange(filter_request_, nullptr) != nullptr) pending_.end(id());
  if (stage_ != Stage::kConnected) return void(close_session(*session_, true));
  if (outbound_ != nullptr) outbound_->settle_pending();
  leaving_ = true;
  steps().hold();
  settle_will();
}

// Without a lease, the node cannot tell whether the client has reconnected to another one.
void MqttConnection::settle_will() {
  if (!leaving_) return;
  if (will_ == nullptr) return store_session_end();
  const bool leased = services().holds_lease();
  const bool stored = registration_ != nullptr && registration_->is_stored();
  keeper_publishes_will_ = stored && (!leased || registration_->is_keeper_available());
  if (keeper_publishes_will_) return store_session_end();
  if (was_declared_down() || is_will_overtaken() || lease_awaited_ms_ >= kWillLeaseWaitMaxMs ||
      (!leased && services().connections.shutting_down())) {
    log(runtime::LogLevel::kWarning,
        "this node does not publish the will: it has lost contact with the cluster, and the client "
        "may have reconnected to another node");
    return store_session_end();
  }
  if (leased) return will_->publish([this] { store_session_end(); });
  linger();
  if (lease_timer_ == nullptr)
    lease_timer_ = services().shard.env().timers().make([this] { settle_will(); });
  lease_timer_->start(kWillLeaseCheckMs);
  lease_awaited_ms_ += kWillLeaseCheckMs;
}

void MqttConnection::store_session_end() {
  if (!leaving_) return;
  if (was_declared_down()) return close_session_now();
  if (helpers_.log != nullptr) helpers_.log->close();
  stored_.close([this] { close_session_now(); });
}

void MqttConnection::close_session_now() {
  if (!std::exchange(leaving_, false)) return;
  close_session(*session_, true);
  steps().release();
  resume();
}

// Only now is the will certain to follow all that the client has published.
bool MqttConnection::is_finished() {
  if (registration_ == nullptr) return true;
  if (is_will_overtaken()) keeper_publishes_will_ = false;
  registration_->finish(keeper_publishes_will_ ? std::optional(will_->effective_delay_s())
                                               : std::nullopt);
  return registration_->is_idle();
}

void MqttConnection::on_finish_delayed() {
  linger();
  if (!is_will_overtaken()) return;
  release_client_id();
  resume();
}

void MqttConnection::release_client_id() {
  if (std::exchange(claimed_, false)) post_client_id(kReleaseClientId);
}

void MqttConnection::post_client_id(runtime::LetterKind kind) {
  services().shard.post(address(), ClientIds::address_for(address()),
                        std::make_unique<ClientIdLetter>(kind, client_id_key()));
}

}  // namespace ringtail::broker
