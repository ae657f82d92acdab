#include "broker/protocol/stream/connection.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/auth/auth.h"
#include "broker/auth/external_permissions.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/protocol/stream/queries.h"
#include "broker/protocol/stream/super_stream.h"
#include "broker/runtime/version.h"
#include "broker/topology/cluster_name.h"

namespace ringtail::broker {

namespace {

// Of a frame other than Publish.
constexpr std::uint32_t kStreamRequestBytesMax = 1024 * 1024;
// Consumers may store about 10,000 offsets on each shard during one disk alarm. All count the same,
// so that a later offset cannot pass where an earlier one waits.
constexpr std::uint64_t kOffsetsExemptBytes = 1024 * 1024;
constexpr std::uint64_t kOffsetCountedBytes = 100;

std::uint32_t offered_stream_frame_max(const runtime::Config& config) {
  constexpr std::uint64_t kRoomAroundMessage = std::uint64_t{64} * 1024;
  const std::uint64_t useful = std::clamp<std::uint64_t>(
      config.max_message_size + kRoomAroundMessage, kStreamRequestBytesMax, INT32_MAX);
  const std::uint64_t wanted = config.stream.frame_max;
  return static_cast<std::uint32_t>(wanted == 0 ? useful : std::min(wanted, useful));
}

}  // namespace

// --- frames -------------------------------------------------------------------------------------

std::uint32_t StreamProtocolConnection::size_limit(std::optional<stream::Key> key) const {
  if (stage_ != Stage::kOpen) return static_cast<std::uint32_t>(config().initial_frame_max);
  if (!key || key == stream::Key::kPublish) return frame_max_;
  return std::min(frame_max_, kStreamRequestBytesMax);
}

std::size_t StreamProtocolConnection::handle_frame(std::string_view input, bool ahead) {
  const std::optional<std::uint32_t> size = stream::peek_size(input);
  if (!size || order().is_full()) return 0;
  const std::optional<stream::Key> key = stream::peek_key(input);
  if (const std::uint32_t limit = size_limit(key); *size > limit) {
    fail(stream::Code::kFrameTooLarge,
         fmt::format("a frame has {} bytes; the limit is {}", *size, limit));
    return 0;
  }
  const std::size_t whole = stream::kSizeFieldBytes + *size;
  const bool complete = input.size() >= whole;
  incomplete_size_ = complete ? 0 : whole;
  const bool publishes = stage_ == Stage::kOpen && key == stream::Key::kPublish;
  if ((publishes && !admit_publish(complete)) || !complete) return 0;
  const bool stores = stage_ == Stage::kOpen && key == stream::Key::kStoreOffset;
  if (stores && !ahead && !may_store_offset() && !admit_publish(true)) return 0;
  stream::Command command;
  const std::string_view frame = input.substr(stream::kSizeFieldBytes, *size);
  if (const char* fault = read_command(frame, command)) {
    fail(stream::Code::kUnknownFrame,
         fmt::format("invalid frame with key {} and version {}: {}",
                     static_cast<unsigned>(command.key), command.version, fault));
    return 0;
  }
  stage_ == Stage::kOpen ? dispatch(command, frame) : handle_handshake(command);
  if (awaits_permission()) return 0;
  if (stores && !ahead && waiting_offsets_ > 0) --waiting_offsets_;
  return whole;
}

bool StreamProtocolConnection::may_store_offset() {
  Alarms& alarms = services().alarms;
  return !alarms.any_disk() || alarms.exempt(kOffsetCountedBytes, kOffsetsExemptBytes);
}

// What a consumer needs to continue may pass a publish that waits. Behind a hold, that publish has
// been accepted, so an offset, which may stand for it, keeps its place.
bool StreamProtocolConnection::overtakes(stream::Key key) {
  switch (static_cast<stream::Key>(static_cast<std::uint16_t>(key) & ~stream::kResponseBit)) {
    case stream::Key::kCredit:
    case stream::Key::kHeartbeat:
    case stream::Key::kConsumerUpdate:
      return true;
    case stream::Key::kStoreOffset:
      return !is_held() && may_store_offset();
    case stream::Key::kQueryOffset:
    case stream::Key::kSubscribe:
    case stream::Key::kUnsubscribe:
      return !is_held();
    default:
      return key == stream::Key::kClose && !is_held() && !exempt_last_input();
  }
}

// Whether the frame lets another member of a group start, at the offset that is stored then.
bool StreamProtocolConnection::hands_over(stream::Key key, std::string_view frame) const {
  const auto plain =
      static_cast<stream::Key>(static_cast<std::uint16_t>(key) & ~stream::kResponseBit);
  if (plain != stream::Key::kConsumerUpdate && plain != stream::Key::kUnsubscribe) return false;
  stream::Command command;
  return read_command(frame, command) == nullptr && subscriptions_.ends_turn_in_group(command);
}

StreamProtocolConnection::Ahead StreamProtocolConnection::handle_ahead(std::string_view input) {
  const std::optional<std::uint32_t> size = stream::peek_size(input);
  const std::optional<stream::Key> key = stream::peek_key(input);
  if (!size || !key || input.size() - stream::kSizeFieldBytes < *size || is_busy()) return {};
  if (looked_ahead_ == 0) waiting_offsets_ = 0;
  const bool follows_offset =
      waiting_offsets_ > 0 && hands_over(*key, input.substr(stream::kSizeFieldBytes, *size));
  if (!follows_offset && overtakes(*key)) return {handle_frame(input, true), true};
  if (key == stream::Key::kStoreOffset) ++waiting_offsets_;
  return {stream::kSizeFieldBytes + *size, false};
}

RequestOrder::Claim StreamProtocolConnection::claim_of(const stream::Command& command) const {
  using Kind = RequestOrder::Kind;
  using stream::Key;
  const auto named = [](std::string_view name) { return fmt::format("n{}", name); };
  const std::string publisher = fmt::format("p{}", command.id);
  const std::string subscription = fmt::format("s{}", command.id);
  RequestOrder::Claim claim{Kind::kRequest};
  std::string_view stream = command.stream;
  switch (command.key) {
    case Key::kPublish:
    case Key::kDeletePublisher:
      stream = publishers_.stream_of(command.id);
      [[fallthrough]];
    case Key::kDeclarePublisher:
      claim = {Kind::kOneWay, {publisher}};
      break;
    case Key::kUnsubscribe:
      stream = subscriptions_.stream_of(command.id);
      [[fallthrough]];
    case Key::kSubscribe:
      claim.subjects = {subscription};
      break;
    case Key::kCredit:
      return {Kind::kOneWay, {subscription}};
    case Key::kConsumerUpdate:
      stream = subscriptions_.stream_of_update(command.correlation);
      [[fallthrough]];
    case Key::kStoreOffset:
      claim.kind = Kind::kOneWay;
      break;
    case Key::kDeleteSuperStream:
      for (const std::string& name : partitions_of(services().view, vhost(), stream))
        claim.subjects.push_back(named(name));
      [[fallthrough]];
    case Key::kCreate:
    case Key::kDelete:
    case Key::kCreateSuperStream:
      claim.kind = Kind::kChange;
      break;
    case Key::kMetadata:
    case Key::kRoute:
    case Key::kPartitions:
      claim.kind = Kind::kLookup;
      break;
    case Key::kClose:
      return {Kind::kClose};
    default:
      break;
  }
  if (!stream.empty()) claim.subjects.push_back(named(stream));
  for (const std::string_view name : command.streams) claim.subjects.push_back(named(name));
  return claim;
}

void StreamProtocolConnection::dispatch(const stream::Command& command, std::string_view frame) {
  const RequestOrder::Number number = new_number();
  if (!order().empty()) [[unlikely]] {
    if (RequestOrder::Claim claim = claim_of(command); order().must_wait(number, claim))
      return order().defer(number, std::move(claim), frame);
  }
  handle(command, number);
}

// A step, so it is repeated once a permission is known.
void StreamProtocolConnection::handle_deferred() {
  const std::optional<RequestOrder::Number> number = order().next_ready();
  has_deferred_step_ = number.has_value();
  if (!number) return;
  stream::Command command;
  read_command(order().frame(*number), command);
  handle(command, *number);
  if (awaits_permission()) return;
  if (!is_in_progress(*number)) order().finish(*number);
  steps().add([this] { handle_deferred(); });
}

void StreamProtocolConnection::handle(const stream::Command& command, RequestOrder::Number number) {
  switch (command.key) {
    case stream::Key::kPublish:
      return publishers_.publish(command);
    case stream::Key::kCredit:
      return subscriptions_.add_credit(command);
    case stream::Key::kConsumerUpdate:
      return subscriptions_.take_update(command);
    case stream::Key::kHeartbeat:
      return;
    default:
      break;
  }
  // Unsubscribe forgets its stream, so this comes first. StoreOffset never stays in progress.
  RequestOrder::Claim claim =
      command.key == stream::Key::kStoreOffset ? RequestOrder::Claim() : claim_of(command);
  begin_request(command, number);
  handle_request(command);
  if (awaits_permission()) return end_request();  // its frame is repeated
  if (is_in_progress(number)) order().start(number, std::move(claim));
}

void StreamProtocolConnection::handle_request(const stream::Command& command) {
  using stream::Key;
  switch (command.key) {
    case Key::kDeclarePublisher:
      return publishers_.declare(command);
    case Key::kDeletePublisher:
      return publishers_.remove(command);
    case Key::kSubscribe:
      return subscriptions_.subscribe(command);
    case Key::kUnsubscribe:
      return subscriptions_.unsubscribe(command);
    case Key::kStoreOffset:
      return store_stream_offset(*this, subscriptions_, command);
    case Key::kQueryOffset:
    case Key::kQuerySequence:
      return query_stream_name(*this, command);
    case Key::kStats:
      return query_stream_stats(*this, command);
    case Key::kResolveOffset:
      return resolve_stream_offset(*this, command);
    case Key::kCreate:
      return topology_.create(command);
    case Key::kDelete:
      return topology_.remove(command);
    case Key::kCreateSuperStream:
      return topology_.create_super_stream(command);
    case Key::kDeleteSuperStream:
      return topology_.remove_super_stream(command);
    case Key::kMetadata:
      return topology_.metadata(command);
    case Key::kRoute:
      return topology_.route(command);
    case Key::kPartitions:
      return topology_.partitions(command);
    case Key::kCommandVersions:
      if (command.accepts_deliver_2) subscriptions_.use_deliver_2();
      return send(response().command_versions());
    case Key::kSaslHandshake:
      return offer_mechanisms();
    case Key::kSaslAuthenticate:
      return renew_login(command);
    case Key::kClose:
      return close(command);
    default:
      fail(stream::Code::kUnknownFrame,
           fmt::format("command {} is not allowed after Open", static_cast<unsigned>(command.key)));
  }
}

void StreamProtocolConnection::do_work() {
  close_failed_sessions();
  subscriptions_.pass_on_credit();
  if (!order().empty() && !std::exchange(has_deferred_step_, true))
    steps().add([this] { handle_deferred(); });
}

void StreamProtocolConnection::on_stream_lost(StreamSession& session) {
  publishers_.on_stream_lost(session);
  subscriptions_.on_stream_lost(session);
  if (session.users == 0) return;
  count_error(stream::Code::kStreamUnavailable);
  send(stream::Writer::command(stream::Key::kMetadataUpdate)
           .code(stream::Code::kStreamUnavailable)
           .string(session.stream()->name));
}

// --- the handshake ------------------------------------------------------------------------------

void StreamProtocolConnection::handle_handshake(const stream::Command& command) {
  using stream::Key;
  const Key key = command.key;
  if (key == Key::kHeartbeat) return;
  const Stage next = key == Key::kPeerProperties     ? Stage::kIntroduced
                     : key == Key::kSaslHandshake    ? Stage::kOffered
                     : key == Key::kSaslAuthenticate ? Stage::kLoggedIn
                     : key == Key::kTune             ? Stage::kTuned
                     : key == Key::kOpen             ? Stage::kOpen
                                                     : Stage::kNew;
  if (next <= stage_ || (next > Stage::kLoggedIn && stage_ < Stage::kLoggedIn)) {
    return fail(stream::Code::kUnknownFrame,
                fmt::format("command {} is not allowed at this point of the handshake",
                            static_cast<unsigned>(key)));
  }
  stage_ = next;  // later frames wait for the outcome, and a refusal ends the connection
  // The Java client awaits Tune without a request that a closed socket would end.
  if (key != Key::kTune && !require_service()) return;
  if (key != Key::kTune) begin_request(command, new_number());
  if (key == Key::kPeerProperties) return introduce(command);
  if (key == Key::kSaslHandshake) return offer_mechanisms();
  if (key == Key::kSaslAuthenticate) return authenticate(command);
  if (key == Key::kOpen) return admit_to(std::string(command.stream));
  if (command.frame_max != 0) frame_max_ = std::min(frame_max_, command.frame_max);
  heartbeat_s_ = command.heartbeat_s;
}

void StreamProtocolConnection::introduce(const stream::Command& command) {
  amqp::FieldTable given;
  for (const auto& [key, value] : command.properties) {
    given.entries().push_back({std::string(key.substr(0, runtime::kShortStringMax)), value});
    if (key == "connection_name") connection_name_ = value;
  }
  const auto has = [&command](std::string_view key, std::string_view value) {
    return std::ranges::any_of(command.properties, [&](const auto& one) {
      return one.first == key && one.second == value;
    });
  };
  is_java_client_ = has("product", "RabbitMQ Stream") && has("platform", "Java");
  client_properties_ = given.encode();
  const runtime::Config& node = services().config;
  const std::string cluster = cluster_name(services().view, node);
  const std::string_view version = node.product_version.empty()
                                       ? std::string_view(runtime::kRabbitVersionOfStreams)
                                       : node.product_version;
  send(response().properties({{"cluster_name", cluster},
                              {"product", node.product},
                              {"version", version},
                              {"platform", "C++"},
                              {"ringtail_version", runtime::kVersion}}));
}

void StreamProtocolConnection::offer_mechanisms() {
  const std::string offered = offered_mechanisms(services().config, stream().tls() != nullptr);
  std::vector<std::string_view> names;
  for (std::string_view rest = offered; !rest.empty();) {
    names.push_back(rest.substr(0, rest.find(' ')));
    rest.remove_prefix(std::min(rest.size(), names.back().size() + 1));
  }
  stream::Writer frame = response();
  frame.count(names.size());
  for (const std::string_view name : names) frame.string(name);
  send(frame);
}

// None: it has been refused.
std::optional<LoginRequest> StreamProtocolConnection::read_login(const stream::Command& command) {
  runtime::Result<LoginRequest> login =
      read_sasl(services().config, {command.name, command.data, stream().tls()});
  if (login.ok()) return std::move(login).value();
  const runtime::Code code = login.status().code();
  if (code == runtime::Code::kUnsupported) answer(stream::Code::kMechanismUnsupported);
  if (code == runtime::Code::kInvalid) answer(stream::Code::kSaslError);
  refuse_login(user(), for_log(login.status().text()));
  return std::nullopt;
}

void StreamProtocolConnection::authenticate(const stream::Command& command) {
  std::optional<LoginRequest> login = read_login(command);
  if (!login) return;
  sasl_mechanism_ = command.name;
  log_in(std::move(*login));
}

void StreamProtocolConnection::on_logged_in() {
  answer();
  frame_max_ = offered_stream_frame_max(services().config);
  heartbeat_s_ = static_cast<std::uint32_t>(config().heartbeat_s);
  send(stream::Writer::command(stream::Key::kTune).u32(frame_max_).u32(heartbeat_s_));
  open_deadline_ = services().shard.env().timers().make(
      [this] { drop("the client has not opened a virtual host within the time limit"); });
  open_deadline_->start(services().config.handshake_timeout_ms);
}

void StreamProtocolConnection::on_login_refused(const std::string& /*user*/) {
  answer(client_login().needs_loopback() ? stream::Code::kLoopbackOnly
                                         : stream::Code::kAuthenticationFailed);
}

void StreamProtocolConnection::on_admission(Refusal refusal) {
  if (!require_service()) return;
  if (refusal) {
    answer(stream::Code::kVhostRefused);
    return drop(refusal->text);
  }
  open_deadline_.reset();
  open(sasl_mechanism_);
  open_control();
  const std::uint64_t heartbeat_ms = std::uint64_t{heartbeat_s_} * 1000;
  set_timeouts(2 * heartbeat_ms, heartbeat_ms);
  const StreamEndpoint own = advertised();
  const std::string port = std::to_string(own.port);
  send(response().properties({{"advertised_host", own.host}, {"advertised_port", port}}));
}

// A token names its user itself, so the name beside it does not count.
void StreamProtocolConnection::renew_login(const stream::Command& command) {
  if (command.name != sasl_mechanism_) {
    answer(stream::Code::kMechanismChanged);
    return drop(fmt::format("the SASL mechanism cannot change from {}", sasl_mechanism_));
  }
  std::optional<LoginRequest> login = read_login(command);
  if (!login) return;
  if (!login->password) return recheck_access();  // the certificate is the same
  if (identity().external != nullptr && identity().external->has_token()) {
    steps().hold();
    return update_secret(std::move(*login->password), [this](const AuthVerdict& verdict) {
      if (!ending()) verdict.allowed() ? answer() : refuse_login(user(), verdict.reason);
      steps().release();
      resume();
    });
  }
  if (login->user == user())
    return log_in_again(std::move(*login->password), [this] { recheck_access(); });
  answer(stream::Code::kUserChanged);
  drop(fmt::format("the user cannot change to '{}'", shown_user(login->user)));
}

// As in RabbitMQ, a repeated login ends what the user may no longer do. Each check is a step,
// because it may have to wait for a back end.
void StreamProtocolConnection::recheck_access() {
  if (ExternalPermissions* const known = identity().external)
    *known = ExternalPermissions(known->principal());
  steps().add(later([this] {
    ExternalPermissions* const external = identity().external;
    if (external == nullptr ? services().access.may_enter(user(), vhost())
                            : external->allows({.vhost = vhost()}))
      return;
    const Refusal refusal = control().attempt(
        [this] { control().require(amqp::vhost_access_refused(vhost(), user())); });
    if (!refusal) return;
    answer(stream::Code::kVhostRefused);
    drop(refusal->text);
  }));
  for (const StreamSubscriptionInfo& one : subscriptions_.infos())
    steps().add([this, name = one.stream] { recheck_stream(name, amqp::Permission::kRead); });
  for (const StreamPublisherInfo& one : publishers_.infos())
    steps().add([this, name = one.stream] { recheck_stream(name, amqp::Permission::kWrite); });
  steps().add(later([this] { answer(); }));
}

void StreamProtocolConnection::recheck_stream(const std::string& name,
                                              amqp::Permission permission) {
  const Refusal refusal = control().attempt([&] {
    control().require(refuse_permission(control().declarer(), permission, "queue", name));
  });
  StreamSession* const session = find_session(name);
  if (refusal && session != nullptr) session->fail(stream::Code::kAccessRefused, refusal->text);
}

// --- ending -------------------------------------------------------------------------------------

void StreamProtocolConnection::send_heartbeat() {
  stream::Writer frame = stream::Writer::command(stream::Key::kHeartbeat);
  send(frame);
}

void StreamProtocolConnection::on_idle_timeout() {
  drop("the client has sent nothing for two heartbeat intervals");
}

// A client that is shaking hands is refused at its next request.
void StreamProtocolConnection::node_cut_off() {
  if (is_open()) require_service();
}

void StreamProtocolConnection::close(const stream::Command& command) {
  log(runtime::LogLevel::kInfo, fmt::format("closed by the client: {}", for_log(command.name)));
  closed_by_client_ = true;
  end();
}

// The streams now have all that the client has sent, such as its last offsets.
void StreamProtocolConnection::on_ended() {
  if (closed_by_client_) answer();
}

void StreamProtocolConnection::describe(ConnectionInfo& info) const {
  StreamConnection::describe(info);
  info.protocol = "stream";
  info.frame_max = frame_max_;
  info.timeout_s = static_cast<std::uint16_t>(std::min<std::uint32_t>(heartbeat_s_, UINT16_MAX));
  info.client_properties = client_properties_;
  info.user_provided_name = connection_name_;
  if (publishers_.is_out_of_credit() && is_open() && !is_held()) info.state = "flow";
}

}  // namespace ringtail::broker
