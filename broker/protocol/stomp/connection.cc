#include "broker/protocol/stomp/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "broker/auth/auth.h"
#include "broker/message/container.h"
#include "broker/protocol/stomp/headers.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/runtime/version.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

namespace {

constexpr std::array<std::string_view, 3> kStompVersions = {"1.0", "1.1", "1.2"};
constexpr std::size_t kTransactionFramesMax = 100'000;

// Whole seconds, as in RabbitMQ.
bool read_heartbeat(std::string_view text, std::uint32_t& interval_ms) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  if (!runtime::parse_number(text, interval_ms)) return false;
  if (interval_ms != 0) interval_ms = std::max(interval_ms / 1000, 1U) * 1000;
  return true;
}

}  // namespace

std::size_t StompConnection::handle_next(std::string_view input) {
  if (const std::size_t blanks = stomp::FrameReader::leading_blanks(input)) return blanks;
  thread_local stomp::Frame frame;  // for the room of its list of headers
  receipt_.reset();
  const std::size_t limit =
      session_ || config().implicit_connect
          ? config().max_frame_size
          : std::min<std::size_t>(config().max_frame_size, stomp::kConnectSizeMax);
  const stomp::FrameReader::Result read = reader_.read(
      input, version_, limit, frame, session_ ? stomp::kHeadSizeMax : stomp::kConnectSizeMax);
  if (!read.fault.empty()) {
    fail({"Invalid frame", read.fault + "\n"});
    if (input.size() >= stomp::kHeadSizeMax || input.find('\0') == std::string_view::npos) linger();
  }
  if (ending() ||
      (session_ && input.starts_with("SEND") && !admit_send(read.size != 0 ? &frame : nullptr)) ||
      read.size == 0)
    return 0;
  if (const auto receipt = frame.find("receipt")) receipt_.emplace(*receipt);
  const bool handled = handle(frame);
  // A later error must not name the receipt of a frame that has been answered.
  if (steps().empty()) {
    receipt_.reset();
  } else if (receipt_) {
    steps().add([this] { receipt_.reset(); });
  }
  return handled ? read.size : 0;
}

bool StompConnection::handle(stomp::Frame& frame) {
  const std::string_view command = frame.command;
  const bool connects = command == "CONNECT" || command == "STOMP";
  if (!session_) {
    implicit_ = !connects;
    if (implicit_ && !config().implicit_connect) {
      fail({"Illegal command", "You must log in using CONNECT first"});
    } else {
      implicit_ ? connect({}) : connect(frame);
    }
    return connects;
  }
  if (command == "SEND") return send(frame);
  if (command == "ACK" || command == "NACK") {
    acknowledge(frame);
  } else if (command == "SUBSCRIBE") {
    if (read_destination(frame)) subscriptions_.subscribe(frame, destination_);
  } else if (command == "UNSUBSCRIBE") {
    subscriptions_.unsubscribe(frame);
  } else if (command == "BEGIN" || command == "COMMIT" || command == "ABORT") {
    control_transaction(frame);
  } else if (command == "DISCONNECT") {
    draining_receipts_ = true;
    steps().add([this] {
      disconnected_ = true;
      log(runtime::LogLevel::kInfo, "closed by the client");
      end();
    });
  } else if (connects) {
    fail({"Illegal command", "The connection is open already"});
  } else {
    fail({"Bad command", fmt::format("Could not interpret command \"{}\"\n", command)});
  }
  return true;
}

// --- logging in ---------------------------------------------------------------------------------

bool StompConnection::negotiate(const stomp::Frame& frame) {
  const std::string offered = fmt::format(",{},", frame.find("accept-version").value_or("1.0"));
  const auto best = std::find_if(
      kStompVersions.rbegin(), kStompVersions.rend(), [&offered](std::string_view one) {
        return offered.find(fmt::format(",{},", one)) != std::string::npos ||
               offered.find(fmt::format(", {},", one)) != std::string::npos;
      });
  if (best == kStompVersions.rend())
    return accepts(StompError{"Version mismatch", "Supported versions are 1.0,1.1,1.2\n"});
  version_ = static_cast<stomp::Version>(kStompVersions.rend() - best - 1);
  const std::string_view heartbeat = frame.find("heart-beat").value_or("0,0");
  const std::size_t comma = heartbeat.find(',');
  if (comma != std::string_view::npos &&
      read_heartbeat(heartbeat.substr(0, comma), receive_interval_ms_) &&
      read_heartbeat(heartbeat.substr(comma + 1), send_interval_ms_)) {
    return true;
  }
  return accepts(StompError{
      "Bad CONNECT",
      fmt::format("'heart-beat' must be two numbers of milliseconds, not '{}'\n", heartbeat)});
}

void StompConnection::connect(const stomp::Frame& frame) {
  if (!negotiate(frame)) return;
  wanted_vhost_ = frame.find("host").value_or(config().default_vhost);
  const runtime::TlsInfo* const tls = stream().tls();
  if (!frame.find("login") && config().cert_login && tls != nullptr && tls->has_peer_certificate) {
    mechanism_ = "EXTERNAL";
    runtime::Result<LoginRequest> named = login_by_certificate(services().config, *tls);
    return named.ok() ? log_in(std::move(named).value()) : refuse_login("", named.status().text());
  }
  // The default password goes with the default user only.
  const std::string_view user = frame.find("login").value_or(config().default_user);
  const std::string_view fallback =
      user == config().default_user ? std::string_view(config().default_pass) : "";
  log_in({std::string(user), std::string(frame.find("passcode").value_or(fallback))});
}

void StompConnection::on_login_refused(const std::string& user) {
  write_frame(
      "ERROR",
      {{"message", "Bad CONNECT"}, {"content-type", "text/plain"}, {"version", "1.0,1.1,1.2"}},
      fmt::format("Access refused for user '{}'", user));
}

void StompConnection::on_admission(Refusal refusal) {
  if (refusal) {
    const bool explained = refusal->cause != amqp::AmqpError::Cause::kOther;
    return fail({"Bad CONNECT", explained
                                    ? refusal->text
                                    : fmt::format("Virtual host '{}' access denied", vhost())});
  }
  open(mechanism_);
  SessionEvents& events = *this;
  session_.emplace(*this, events, 1);
  session_->publisher().excuse_lost_transient_queues();
  session_id_ = generate_name(services().shard.env().rng(), "session-");
  set_timeouts(2 * std::uint64_t{receive_interval_ms_}, send_interval_ms_);
  if (implicit_) return;
  const runtime::Config& node = services().config;
  // The header has no room for two versions, so it gives that of the product that it names.
  std::string_view version =
      node.product == "RabbitMQ" ? runtime::kRabbitVersion : runtime::kVersion;
  if (!node.product_version.empty()) version = node.product_version;
  const std::string server = fmt::format("{}/{}", node.product, version);
  write_frame("CONNECTED",
              {{config().hide_server_info ? "" : "server", server},
               {"session", session_id_},
               {"heart-beat", fmt::format("{},{}", send_interval_ms_, receive_interval_ms_)},
               {"version", kStompVersions.at(static_cast<std::size_t>(version_))}});
}

// --- publishing ---------------------------------------------------------------------------------

bool StompConnection::read_destination(const stomp::Frame& frame) {
  const std::optional<std::string_view> text = frame.find("destination");
  if (!text)
    return accepts(
        StompError{"Missing destination",
                   fmt::format("\"{}\" must include a 'destination' header\n", frame.command)});
  if (!text->empty() && *text == destination_text_) return true;
  if (!accepts(destination_.parse(*text, config().topic_exchange))) return false;
  if (destination_.kind == StompDestination::Kind::kTemporaryQueue) {
    return accepts(StompError{
        "Invalid destination",
        fmt::format("'{}' is not a valid destination for '{}'\n", *text, frame.command)});
  }
  destination_text_ = *text;
  route_ = encode_route(destination_.exchange, destination_.key);
  return true;
}

// False: the reply queue is being made.
bool StompConnection::replace_reply_to(stomp::Frame& frame) {
  for (auto& [name, value] : frame.headers) {
    if (name != "reply-to" || !value.starts_with(kTemporaryQueuePrefix)) continue;
    const std::string* const queue =
        subscriptions_.reply_queue(std::string(value.substr(kTemporaryQueuePrefix.size())));
    if (queue == nullptr) return false;
    value = *queue;
  }
  return true;
}

bool StompConnection::admit_send(const stomp::Frame* frame) {
  if (budget_.empty()) return admit_publish(frame != nullptr);
  bool continues = budget_.may_grow_in_alarm(services());
  if (continues && frame != nullptr) {
    const std::optional<std::string_view> name = frame->find("transaction");
    const auto found = name ? transactions_.find(*name) : transactions_.end();
    continues = found != transactions_.end() && found->second.has_message;
  }
  const bool admitted = continues ? admit_in_turn() : admit_publish(frame != nullptr);
  set_probing(!admitted);
  return admitted;
}

// See kBlockedProbeMs.
void StompConnection::set_probing(bool probing) {
  if (std::exchange(probing_, probing) == probing) return;
  set_timeouts(2 * std::uint64_t{receive_interval_ms_},
               probing ? kBlockedProbeMs : send_interval_ms_);
}

bool StompConnection::send(stomp::Frame& frame) {
  if (frame.find("message-id"))
    return !accepts(StompError{"Invalid header", "'message-id' is not allowed on 'SEND'.\n"});
  if (!read_destination(frame) || !subscriptions_.is_declared(frame, destination_) ||
      !replace_reply_to(frame))
    return false;
  thread_local std::string properties;
  if (!accepts(encode_stomp_properties(frame, properties))) return true;
  const AuthorisedMessage message = session_->begin_publish(
      {runtime::as_bytes(route_)}, runtime::as_bytes(properties), frame.body.size());
  if (!message) return false;
  if (!frame.body.empty()) message->append_body(runtime::as_bytes(frame.body));
  if (const auto transaction = frame.find("transaction")) {
    add_to_transaction(*transaction, {message.get(), receipt_});
    return true;
  }
  session_->publisher().set_confirming(receipt_.has_value());
  session_->publish(message, false);
  if (receipt_) add_receipt(receipt_, true);
  return true;
}

void StompConnection::on_confirm(PublishId id, bool multiple, bool accepted) {
  const bool waited = draining_receipts_ || has_receipt_backlog();
  confirm_receipts(id, multiple, accepted);
  if (waited) resume();
}

void StompConnection::acknowledge(const stomp::Frame& frame) {
  std::optional<StompAcknowledgement> read = subscriptions_.read_acknowledgement(frame);
  if (!read) return;
  if (const auto transaction = frame.find("transaction")) {
    add_to_transaction(*transaction, {.acknowledgement = std::move(*read)});
  } else {
    subscriptions_.settle(*read);
  }
  add_receipt(receipt_);
}

// --- transactions -------------------------------------------------------------------------------

StompConnection::Transaction* StompConnection::find_transaction(std::string_view name) {
  const auto found = transactions_.find(name);
  if (found != transactions_.end()) return &found->second;
  fail({"Bad transaction", fmt::format("Invalid transaction identifier: \"{}\"\n", name)});
  return nullptr;
}

void StompConnection::add_to_transaction(std::string_view name, Action action) {
  Transaction* const transaction = find_transaction(name);
  if (transaction == nullptr) return;
  const std::size_t own_size = sizeof(Action) + (action.receipt ? action.receipt->size() : 0) +
                               action.acknowledgement.tag.size();
  const std::size_t size = own_size + (action.message ? action.message->footprint() : 0);
  if (const auto reason = budget_.add(services(), size))
    return fail({"Transaction too large", *reason + "\n"});
  transaction->bytes += size;
  transaction->counted.set(transaction->counted.size() + own_size);
  if (action.message) transaction->has_message = true;
  transaction->actions.push_back(std::move(action));
  if (++actions_ > kTransactionFramesMax) {
    fail({"Bad transaction",
          fmt::format("The open transactions of a connection have at most {} frames\n",
                      kTransactionFramesMax)});
  }
}

void StompConnection::control_transaction(const stomp::Frame& frame) {
  const std::optional<std::string_view> name = frame.find("transaction");
  if (!name)
    return fail({"Missing transaction",
                 fmt::format("\"{}\" must include a 'transaction' header\n", frame.command)});
  if (frame.command == "BEGIN") {
    if (name->size() > runtime::kShortStringMax || transactions_.size() >= 1000 ||
        !transactions_.try_emplace(std::string(*name)).second) {
      return fail({"Bad transaction", fmt::format("Transaction \"{}\" is open already, has more "
                                                  "than 255 bytes, or is one more than 1000\n",
                                                  *name)});
    }
    return add_receipt(receipt_);
  }
  if (find_transaction(*name) == nullptr) return;
  Transaction ended = std::move(transactions_.extract(std::string(*name)).mapped());
  actions_ -= ended.actions.size();
  budget_.release(ended.bytes);
  end_turn();
  if (frame.command == "COMMIT") commit(std::move(ended.actions));
  steps().add([this] { add_receipt(receipt_); });
}

// The acknowledgements and the receipt of COMMIT wait for all its messages. A refused message ends
// the connection before that, which requeues what the transaction would have acknowledged.
void StompConnection::commit(std::vector<Action> actions) {
  std::vector<StompAcknowledgement> acknowledgements;
  steps().add([this] { committing_ = session_->publisher().begin_group(); });
  for (Action& one : actions) {
    if (!one.message) {
      acknowledgements.push_back(std::move(one.acknowledgement));
      continue;
    }
    steps().add([this, action = std::move(one)] {
      session_->publisher().set_confirming(true);
      session_->republish(action.message, false);
      if (!session_->awaits_permission()) add_receipt(action.receipt, true);
    });
  }
  steps().add([this] {
    committing_ = false;
    session_->publisher().release_kept();
  });
  if (acknowledgements.empty()) return;
  if (acknowledgements.size() < actions.size()) steps().add([this] { draining_receipts_ = true; });
  steps().add([this, all = std::move(acknowledgements)] {
    draining_receipts_ = false;
    for (const StompAcknowledgement& one : all) subscriptions_.settle(one);
  });
}

// --- ending -------------------------------------------------------------------------------------

void StompConnection::on_error(amqp::AmqpError error, ErrorCause cause) {
  std::string name = amqp::reply_code_name(error.code);
  std::ranges::transform(name, name.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (cause == ErrorCause::kBackground) receipt_.reset();
  fail({name, amqp::reply_text(error)});
}

void StompConnection::on_ending() {
  transactions_.clear();
  if (session_) close_session(*session_, true);
}

void StompConnection::on_ended() {
  if (disconnected_ && receipt_) write_frame("RECEIPT", {{"receipt-id", *receipt_}});
}

void StompConnection::describe(ConnectionInfo& info) const {
  StreamConnection::describe(info);
  info.protocol = fmt::format("{}STOMP {}", stream().is_websocket() ? "Web " : "",
                              kStompVersions.at(static_cast<std::size_t>(version_)));
  info.timeout_s =
      static_cast<std::uint16_t>(std::min<std::uint32_t>(receive_interval_ms_ / 1000, UINT16_MAX));
  info.client_properties = amqp::FieldTable().set("session_id", session_id_).encode();
}

}  // namespace ringtail::broker
