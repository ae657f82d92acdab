// From the protocol header to an open connection (AMQP 0-9-1, 1.4.2), and channel 0 from there on.
#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/codec/amqp091/errors.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/protocol/amqp091/channel.h"
#include "broker/protocol/amqp091/connection.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/version.h"
#include "broker/topology/cluster_name.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;

namespace {

constexpr std::size_t kClusterNameShownMax = 255;

std::string_view reported_version(const runtime::Config& config) {
  if (config.product_version.empty()) return runtime::kRabbitVersion;
  return config.product_version;
}

std::string server_properties(const runtime::Config& config, std::string cluster_name) {
  amqp::FieldTable capabilities;
  for (const char* name : {"publisher_confirms", "exchange_exchange_bindings", "basic.nack",
                           "consumer_cancel_notify", "connection.blocked", "consumer_priorities",
                           "authentication_failure_close", "per_consumer_qos", "direct_reply_to"}) {
    capabilities.set(name, true);
  }
  amqp::FieldTable table;
  table.set("capabilities", std::move(capabilities));
  table.set("cluster_name", std::move(cluster_name));
  table.set("copyright", "The Ringtail developers");
  table.set("information", "Licensed under the Apache License 2.0");
  table.set("platform", "C++20");
  table.set("product", config.product);
  table.set("ringtail_version", runtime::kVersion);
  table.set("version", reported_version(config));
  return table.encode();
}

// kombu, which uses py-amqp, assumes the specification's basic.qos unless the broker calls
// itself RabbitMQ 3.3 or later.
bool expects_spec_qos(const runtime::Config& config, std::span<const std::uint8_t> properties) {
  const auto product = amqp::find_in_table(properties, "product");
  const std::string_view library = product ? product->as_text().value_or("") : "";
  if (library != "py-amqp") return false;
  std::pair<unsigned, unsigned> version;
  const std::string_view text = reported_version(config);
  const char* const end = text.data() + text.size();
  const char* const dot = std::from_chars(text.data(), end, version.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, version.second);
  return config.product != "RabbitMQ" || version < std::pair(3U, 3U);
}

bool capability(std::span<const std::uint8_t> properties, std::string_view name) {
  const auto capabilities = amqp::find_in_table(properties, "capabilities");
  if (!capabilities) return false;
  const auto table = capabilities->as_table();
  if (!table) return false;
  const auto value = amqp::find_in_table(*table, name);
  return value && value->as_bool().value_or(false);
}

}  // namespace

void Connection::send_start() {
  std::string cluster = cluster_name(services().view, services().config);
  // An operator may give it any length; the frame has to fit into what every client takes.
  if (cluster.size() > kClusterNameShownMax) cluster.resize(kClusterNameShownMax);
  const std::string properties = server_properties(services().config, std::move(cluster));
  const std::string mechanisms =
      offered_mechanisms(services().config, socket_.stream().tls() != nullptr);
  send(0, amqp::ConnectionStart{.version_major = 0,
                                .version_minor = 9,
                                .server_properties = runtime::as_bytes(properties),
                                .mechanisms = mechanisms,
                                .locales = "en_US"});
}

void Connection::handle_connection_method(const amqp::Frame& frame) {
  if (frame.type != amqp::FrameType::kMethod) {
    fail(amqp::unexpected_frame(
        fmt::format("frame of type {} on channel 0", static_cast<unsigned>(frame.type))));
    return;
  }
  if (frame.payload.size() < 4) {
    fail(amqp::frame_error("method frame on channel 0 without class and method"));
    return;
  }
  const std::uint32_t key = amqp::load_u32(frame.payload.data());
  const auto arguments = frame.payload.subspan(4);
  if (state_ == ConnectionState::kOpen) {
    handle_open_method(key, arguments);
  } else if (state_ < ConnectionState::kOpen) {
    handle_handshake_method(key, arguments);
  } else if (key == amqp::kMethodKey<amqp::ConnectionCloseOk>) {
    close_stream();
  } else if (key == amqp::kMethodKey<amqp::ConnectionClose> &&
             state_ == ConnectionState::kClosing) {
    both_close();
  }
}

void Connection::handle_handshake_method(std::uint32_t key,
                                         std::span<const std::uint8_t> arguments) {
  const auto unexpected = [&] { fail_method(key); };
  const auto decode = [&](auto method, auto handler) {
    if (method.decode(arguments)) {
      (this->*handler)(method);
    } else {
      fail(amqp::frame_error("malformed arguments of a connection method"));
    }
  };
  switch (key) {
    case amqp::kMethodKey<amqp::ConnectionStartOk>:
      if (state_ != ConnectionState::kAwaitStartOk) return unexpected();
      return decode(amqp::ConnectionStartOk{}, &Connection::handle_start_ok);
    case amqp::kMethodKey<amqp::ConnectionTuneOk>:
      if (state_ != ConnectionState::kAwaitTuneOk) return unexpected();
      return decode(amqp::ConnectionTuneOk{}, &Connection::handle_tune_ok);
    case amqp::kMethodKey<amqp::ConnectionOpen>:
      if (state_ != ConnectionState::kAwaitOpen) return unexpected();
      return decode(amqp::ConnectionOpen{}, &Connection::handle_open);
    case amqp::kMethodKey<amqp::ConnectionClose>:
      if (state_ != ConnectionState::kAwaitOpen) return close_stream();
      return begin_client_close();
    default:
      return unexpected();
  }
}

void Connection::handle_open_method(std::uint32_t key, std::span<const std::uint8_t> arguments) {
  switch (key) {
    case amqp::kMethodKey<amqp::ConnectionClose>: {
      amqp::ConnectionClose method;
      if (!method.decode(arguments)) {
        fail(amqp::frame_error("malformed arguments of connection.close"));
        return;
      }
      // Publishes that wait for an external back end were sent before it, and must not be lost.
      close_deferred_ = pending_frames_ > 0 && identity().external != nullptr;
      close_deferred_ ? count_pending(0) : begin_client_close();
      return;
    }
    case amqp::kMethodKey<amqp::ConnectionUpdateSecret>: {
      amqp::ConnectionUpdateSecret method;
      if (!method.decode(arguments)) {
        fail(amqp::frame_error("malformed arguments of connection.update-secret"));
        return;
      }
      update_secret(std::string(method.new_secret),
                    [this](const AuthVerdict& verdict) { on_secret_checked(verdict); });
      return;
    }
    default:
      fail_method(key);
  }
}

// A method on channel 0 that does not belong there, or not yet.
void Connection::fail_method(std::uint32_t key) {
  const auto state_name = [this]() -> std::string_view {
    switch (state_) {
      case ConnectionState::kAwaitTuneOk:
        return "tuning";
      case ConnectionState::kAwaitOpen:
        return "opening";
      case ConnectionState::kOpen:
        return "running";
      default:
        return "starting";
    }
  };
  amqp::AmqpError error = amqp::unexpected_method(state_name());
  error.class_id = static_cast<std::uint16_t>(key >> 16);
  error.method_id = static_cast<std::uint16_t>(key);
  fail(error);
}

void Connection::read_client_properties(std::span<const std::uint8_t> table) {
  client_.authentication_failure_close = capability(table, "authentication_failure_close");
  client_.consumer_cancel_notify = capability(table, "consumer_cancel_notify");
  client_.connection_blocked = capability(table, "connection.blocked");
  if (capability(table, kStandbyCapability))
    tunnel_ = std::make_unique<Tunnel>(*this, open_tunnel_);
  client_.spec_qos = expects_spec_qos(services().config, table);
}

void Connection::handle_start_ok(const amqp::ConnectionStartOk& method) {
  read_client_properties(method.client_properties);
  auto read =
      read_sasl(services().config, {method.mechanism, method.response, socket_.stream().tls()});
  if (read.status().code() == runtime::Code::kUnsupported) {
    login_.count_attempt("", false);
    log(LogLevel::kError, "connection", "{}: unknown authentication mechanism '{}'", peer_name(),
        for_log(method.mechanism));
    return refuse_silently();
  }
  auth_mechanism_ = method.mechanism;
  if (!read.ok()) return refuse_login("", read.status().text());
  client_properties_ = runtime::as_text(method.client_properties);
  const LoginRequest& request = read.value();
  transition(ConnectionState::kAwaitLogin);
  login_.authenticate(request, [&connections = services().connections, own = id(),
                                name = request.user](LoginOutcome outcome) {
    // The connection may have ended while a back end was asked.
    if (auto* connection = connections.find(own))
      static_cast<Connection*>(connection)->on_login(name, std::move(outcome));
  });
  if (state_ != ConnectionState::kAwaitLogin) return;
  timer_->stop();  // the back ends have timeouts of their own
  update_reading();
}

void Connection::on_login(const std::string& name, LoginOutcome outcome) {
  if (state_ != ConnectionState::kAwaitLogin) return;
  if (!login_.accept(outcome)) return refuse_login(name, outcome.refusals());
  set_principal(std::move(*outcome.principal));
  transition(ConnectionState::kAwaitTuneOk);
  const runtime::Config& config = services().config;
  send(0, amqp::ConnectionTune{.channel_max = config.channel_max,
                               .frame_max = config.frame_max,
                               .heartbeat = config.heartbeat_s});
  if (socket_.reading()) return;  // the answer came at once, inside parse()
  set_timer(config.handshake_timeout_ms, 0, &Connection::handshake_timed_out);
  update_reading();
  parse(std::exchange(leftover_, {}));
}

void Connection::on_secret_checked(const AuthVerdict& verdict) {
  if (state_ != ConnectionState::kOpen) return;
  if (verdict.allowed()) return send(0, amqp::ConnectionUpdateSecretOk{});
  log(LogLevel::kError, "connection", "{}: new token refused: {}{}", peer_name(),
      for_log(verdict.reason), identity_note());
  fail({amqp::ReplyCode::kNotAllowed, "New secret was refused by one of the backends",
        amqp::ConnectionUpdateSecret::kClassId, amqp::ConnectionUpdateSecret::kMethodId});
}

void Connection::refuse_login(const std::string& name, const std::string& reason) {
  const std::string refusal = login_.refuse(name, reason);
  log(LogLevel::kError, "connection", "{}: {}", peer_name(), refusal);
  std::string().swap(client_properties_);
  if (!client_.authentication_failure_close) return refuse_silently();
  refuse(runtime::kLoginPauseMs, &Connection::explain_refusal);
}

void Connection::refuse_silently() { refuse(runtime::kRefusalPauseMs, &Connection::close_stream); }

// The client waits, and meanwhile costs a timer: nothing of it is read or kept.
void Connection::refuse(std::uint64_t pause_ms, void (Connection::*then)()) {
  transition(ConnectionState::kRefusing);
  std::vector<std::uint8_t>().swap(leftover_);
  const bool pausing = login_.begin_pause();
  update_reading();
  set_timer(pausing ? pause_ms : 0, 0, then);
}

void Connection::explain_refusal() {
  transition(ConnectionState::kClosing);
  const amqp::AmqpError error = amqp::login_refused(auth_mechanism_);
  send(0, amqp::ConnectionClose{.reply_code = static_cast<std::uint16_t>(error.code),
                                .reply_text = amqp::reply_text(error)});
  set_timer(runtime::kCloseTimeoutMs, 0, &Connection::close_stream);
  update_reading();
}

// A tuned value of 0 means no limit, which is above any limit of ours.
bool Connection::check_tuned(std::uint32_t wanted, std::uint32_t minimum, std::uint32_t maximum,
                             const char* name) {
  if (wanted != 0 && wanted < minimum) {
    fail(amqp::tuned_too_low(name, wanted, minimum));
    return false;
  }
  if (maximum != 0 && (wanted == 0 || wanted > maximum)) {
    fail(amqp::tuned_too_high(name, wanted, maximum));
    return false;
  }
  return true;
}

void Connection::handle_tune_ok(const amqp::ConnectionTuneOk& method) {
  const runtime::Config& config = services().config;
  if (!check_tuned(method.frame_max, runtime::kFrameMinSize, config.frame_max, "frame_max") ||
      !check_tuned(method.channel_max, 0, config.channel_max, "channel_max")) {
    return;
  }
  frame_max_ = method.frame_max;
  channel_max_ = method.channel_max;
  // RabbitMQ counts the payload alone, so clients may send frames that are 8 octets longer than
  // frame_max allows.
  reader_.set_payload_max(frame_max_ == 0 ? UINT32_MAX : frame_max_);
  heartbeat_s_ = method.heartbeat;
  transition(ConnectionState::kAwaitOpen);
}

void Connection::handle_open(const amqp::ConnectionOpen& method) {
  transition(ConnectionState::kAwaitAdmission);
  request_admission(std::string(method.virtual_host), tunnel_ != nullptr);
  update_reading();
}

void Connection::on_admission(Refusal refusal) {
  if (!refusal && tunnel_ != nullptr) refusal = tunnel_->refusal();
  if (!refusal) return opened();
  refusal->class_id = amqp::ConnectionOpen::kClassId;
  refusal->method_id = amqp::ConnectionOpen::kMethodId;
  fail(*refusal);
}

void Connection::opened() {
  transition(ConnectionState::kOpen);
  mark_open();
  if (runtime::log_enabled(LogLevel::kInfo)) {
    log(LogLevel::kInfo, "connection", "{}: logged in with {}{}", peer_name(), auth_mechanism_,
        identity_note());
  }
  send(0, amqp::ConnectionOpenOk{});
  if (heartbeat_s_ == 0) {
    timer_->stop();
  } else {
    const std::uint64_t half_ms = std::uint64_t{heartbeat_s_} * 500;
    set_timer(half_ms, half_ms, &Connection::heartbeat_tick);
  }
  update_reading();
  // What came behind connection.open.
  const std::vector<std::uint8_t> kept = std::exchange(leftover_, {});
  if (!kept.empty()) parse(kept);
}

}  // namespace ringtail::broker
