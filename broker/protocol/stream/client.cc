#include "broker/protocol/stream/client.h"

#include <fmt/format.h>

#include "broker/auth/auth.h"
#include "broker/runtime/check.h"

namespace ringtail::broker {

namespace {

// The streams for which a connection has a session. Its publishers and subscriptions need 512.
constexpr std::size_t kStreamsInUseMax = 1024;
// From this many on, those that nothing uses are closed.
constexpr std::size_t kStreamsKept = 64;

// A node knows this seconds before it counts as cut off. A lease alone also lapses in an election.
bool is_in_minority(const SessionServices& services) {
  if (services.queues.peers.is_cut_off()) return true;
  if (services.holds_lease()) return false;
  int lead = 0;
  services.view.for_each_node(
      [&](const auto& node) { lead += services.queues.peers.is_up(node->id) ? 1 : -1; });
  return lead <= 0;
}

}  // namespace

stream::Code stream_code_of(const amqp::AmqpError& error, stream::Code not_found) {
  switch (error.code) {
    case amqp::ReplyCode::kAccessRefused:
      return stream::Code::kAccessRefused;
    case amqp::ReplyCode::kNotFound:
    case amqp::ReplyCode::kResourceLocked:
      return not_found;
    case amqp::ReplyCode::kInternalError:
      return stream::Code::kInternalError;
    default:
      return stream::Code::kPreconditionFailed;
  }
}

// The address that the client has connected to is known to work if it is local, or if a PROXY
// header gives it. Over TLS, a client needs a name to verify.
StreamEndpoint StreamClient::advertised() const {
  const bool secure = stream().tls() != nullptr;
  const HostPort dialled = split_host_port(local_name());
  const std::uint64_t port = secure ? config().advertised_tls_port : config().advertised_port;
  StreamEndpoint endpoint{secure ? config().advertised_tls_host : std::string(),
                          port != 0 ? static_cast<std::uint16_t>(port) : dialled.port};
  if (endpoint.host.empty()) endpoint.host = config().advertised_host;
  if (!endpoint.host.empty()) return endpoint;
  const runtime::Config& node = services().config;
  const bool proxied =
      node.services.at(index_of(*runtime::service_of_plugin("rabbitmq_stream"))).proxy_protocol;
  endpoint.host = !secure && (proxied || stream().peer_is_loopback())
                      ? dialled.host
                      : node.node_name.substr(node.node_name.find('@') + 1);
  return endpoint;
}

void StreamClient::send(stream::Writer& frame) {
  const std::string_view bytes = frame.finish();
  out().append_copy(bytes.data(), bytes.size());
}

void StreamClient::warn(std::string_view text) {
  if (warnings_.admit(now_ms()))
    log(runtime::LogLevel::kWarning, fmt::format("{}{}", for_log(text), warnings_.note()));
}

void StreamClient::fail(stream::Code code, std::string_view reason) {
  if (ending()) return;
  log(runtime::LogLevel::kWarning, fmt::format("closing the connection: {}", for_log(reason)));
  count_error(code);
  const bool tells = is_open();
  if (tells) send(stream::Writer::command(stream::Key::kClose).u32(1).code(code).string(reason));
  end();
  if (tells) linger();
}

void StreamClient::drop(std::string_view reason) {
  if (ending()) return;
  log(runtime::LogLevel::kWarning, fmt::format("closing the connection: {}", for_log(reason)));
  end();
}

void StreamClient::dismiss(std::string_view reason) {
  drop(reason);
  end(true);
}

void StreamClient::count_error(stream::Code code) {
  const std::size_t index =
      static_cast<std::size_t>(code) - static_cast<std::size_t>(stream::Code::kNoStream);
  if (index < kStreamErrorNames.size()) ++services().traffic.stream_errors.at(index);
}

bool StreamClient::require_service() {
  if (!is_in_minority(services())) return true;
  drop(fmt::format("node {} is cut off from the majority of its cluster: connect to another node",
                   services().config.node_name));
  return false;
}

bool StreamClient::require_current_metadata() {
  if (services().holds_lease()) return true;
  std::size_t nodes = 0;
  services().view.for_each_node([&nodes](const auto&) { ++nodes; });
  if (nodes < 2) return true;
  drop(fmt::format(
      "node {} holds no lease, so it cannot tell whether a stream exists: connect again",
      services().config.node_name));
  return false;
}

// --- requests -----------------------------------------------------------------------------------

void StreamClient::begin_request(const stream::Command& command, RequestOrder::Number number) {
  requests_[current_ = number] = {command.key, command.correlation};
}

StreamClient::Request* StreamClient::request() {
  const auto found = requests_.find(current_);
  return found == requests_.end() ? nullptr : &found->second;
}

void StreamClient::end_request() {
  auto ended = requests_.extract(current_);
  if (ended && ended.mapped().own != nullptr) retire(std::move(ended.mapped().own));
  if (order_.empty()) return;
  // A deferred frame that is being handled is still in use, and its handler releases it.
  order_.finish_if_started(current_);
  resume();
}

stream::Writer StreamClient::response(stream::Code code) {
  const Request* const answered = request();
  RT_CHECK(answered != nullptr, "a request is answered twice");
  stream::Writer frame = stream::Writer::response(answered->key);
  frame.u32(answered->correlation);
  if (answered->key != stream::Key::kMetadata) frame.code(code);
  count_error(code);
  end_request();
  return frame;
}

void StreamClient::answer(stream::Code code) {
  if (request() == nullptr) return;
  const stream::Key key = request()->key;
  if (key == stream::Key::kStoreOffset) {
    count_error(code);
    return end_request();
  }
  const bool is_doubtful =
      (code == stream::Code::kNoStream && !require_current_metadata()) ||
      ((code == stream::Code::kStreamUnavailable || code == stream::Code::kInternalError) &&
       !require_service());
  is_doubtful ? end_request() : send(response(code).no_result(key));
}

void StreamClient::on_request_failure(std::function<void(stream::Code)> handler) {
  if (request() != nullptr) request()->on_failure = std::move(handler);
}

void StreamClient::fail_request(stream::Code code) {
  if (request() == nullptr || !request()->on_failure) return answer(code);
  std::exchange(request()->on_failure, nullptr)(code);
}

void StreamClient::fail_requests_of(const StreamSession& session, stream::Code code) {
  const RequestOrder::Number interrupted = current_;
  for (auto at = requests_.begin(); at != requests_.end();) {
    current_ = at->first;
    if (at->second.session == &session) fail_request(code);
    at = requests_.upper_bound(current_);
  }
  current_ = interrupted;
}

// Clients ask for a missing stream to find out whether it exists, which needs no log line.
bool StreamClient::refuse(stream::Code code, std::string_view reason) {
  const bool unanswered = request() != nullptr && request()->key == stream::Key::kStoreOffset;
  if (unanswered) {
    warn(fmt::format("an offset is not stored: {}", reason));
  } else if (code != stream::Code::kNoStream) {
    warn(reason);
  }
  fail_request(code);
  return false;
}

bool StreamClient::accepts(const Refusal& refusal, stream::Code not_found) {
  return !refusal || refuse(stream_code_of(*refusal, not_found), refusal->text);
}

// It keeps long names away from permission patterns and back ends.
bool StreamClient::is_stream_name(std::string_view name) {
  return name.size() <= runtime::kShortStringMax ||
         refuse(stream::Code::kNoStream, "the name of a stream has at most 255 bytes");
}

ReadableQueue StreamClient::readable(std::string_view name) {
  ReadableQueue found;
  if (is_stream_name(name))
    attempt([&] { found = StreamAccess(control()).readable(std::string(name)); });
  return found;
}

WritableStream StreamClient::writable(std::string_view name) {
  WritableStream found;
  if (is_stream_name(name))
    attempt([&] { found = StreamAccess(control()).writable(std::string(name)); });
  return found;
}

// --- sessions -----------------------------------------------------------------------------------

bool StreamClient::is_available(const cluster::metadata::QueueRecord& queue) const {
  const Peers& peers = services().queues.peers;
  if (queue.view == nullptr) return peers.is_up(queue.home);
  return !queue.vacant() && !peers.is_unreached(queue.home);
}

StreamClient::SessionPtr StreamClient::make_session(QueueRecordPtr queue) {
  do {
    ++last_number_;
  } while (last_number_ == 0 || !numbers_.insert(last_number_).second);
  return std::make_unique<StreamSession>(*this, last_number_, std::move(queue));
}

void StreamClient::open_control() { control_ = make_session(nullptr); }

void StreamClient::continue_on(StreamSession& session) {
  if (request() != nullptr) request()->session = &session;
}

Session& StreamClient::own_session() {
  Request& change = requests_.at(current_);
  if (change.own == nullptr) change.own = make_session(nullptr);
  change.session = change.own.get();
  return change.own->session();
}

StreamSession* StreamClient::find_session(std::string_view stream) {
  const QueueRecordPtr queue = services().view.queue(vhost(), stream);
  const auto found = queue == nullptr ? by_stream_.end() : by_stream_.find(queue->qid);
  return found == by_stream_.end() ? nullptr : found->second.get();
}

// The Java client never repeats a DeclarePublisher that was refused, but it recovers from a publish
// that fails and from a lost connection. So a publisher is accepted while another replica may take
// over, and otherwise that client loses its connection. Other clients get RabbitMQ's code.
StreamSession* StreamClient::session_for(const QueueRecordPtr& queue) {
  const bool declares = request() != nullptr && request()->key == stream::Key::kDeclarePublisher;
  if (!is_available(*queue) && !(declares && !queue->vacant() && queue->has_in_sync_mirror())) {
    if (declares && is_java_client_) {
      count_error(stream::Code::kStreamUnavailable);
      drop(fmt::format("stream '{}' is down: declare the publisher on a new connection",
                       queue->name));
      end_request();
    } else {
      refuse(stream::Code::kStreamUnavailable, fmt::format("stream '{}' is down", queue->name));
    }
    return nullptr;
  }
  if (const auto found = by_stream_.find(queue->qid); found != by_stream_.end()) {
    continue_on(*found->second);
    return found->second.get();
  }
  if (by_stream_.size() >= kStreamsKept) retire_unused();
  Refusal refusal = refuse_session();
  if (by_stream_.size() >= kStreamsInUseMax) {
    refusal = amqp::precondition_failed(
        fmt::format("a connection may use {} streams at a time", kStreamsInUseMax));
  }
  if (!accepts(refusal)) return nullptr;
  StreamSession& added = *by_stream_.emplace(queue->qid, make_session(queue)).first->second;
  continue_on(added);
  return &added;
}

void StreamClient::retire(SessionPtr session) {
  if (asking_ == session.get()) asking_ = nullptr;
  numbers_.erase(session->session().number());
  close_session(session->session(), ending());
  retired_.push_back(std::move(session));
  resume();
}

void StreamClient::retire_unused() {
  for (auto at = by_stream_.begin(); at != by_stream_.end();) {
    StreamSession& one = *at->second;
    if (one.users > 0 || one.session().busy() || !one.unconfirmed.frames.empty() ||
        StreamAccess(one.session()).has_unsettled()) {
      ++at;
    } else {
      retire(std::move(at->second));
      at = by_stream_.erase(at);
    }
  }
}

void StreamClient::session_failed() {
  has_failed_sessions_ = true;
  resume();
}

void StreamClient::close_failed_sessions() {
  retired_.clear();
  if (!std::exchange(has_failed_sessions_, false)) return;
  if (control_->failure()) retire(std::exchange(control_, make_session(nullptr)));
  std::vector<std::pair<const StreamSession*, stream::Code>> changes;
  for (const auto& [number, one] : requests_) {
    if (one.own == nullptr) continue;
    if (const auto code = one.own->failure()) changes.emplace_back(one.own.get(), *code);
  }
  for (const auto& [session, code] : changes) fail_requests_of(*session, code);
  for (auto at = by_stream_.begin(); at != by_stream_.end();) {
    StreamSession& one = *at->second;
    const std::optional<stream::Code> code = one.failure();
    if (!code) {
      ++at;
      continue;
    }
    retire(std::move(at->second));  // it reports its last confirms
    at = by_stream_.erase(at);
    fail_requests_of(one, *code);
    on_stream_lost(one);
  }
}

void StreamClient::on_ending() {
  for (auto& [qid, session] : std::exchange(by_stream_, {})) retire(std::move(session));
  for (auto& [number, one] : requests_) {
    if (one.own != nullptr) retire(std::move(one.own));
  }
  if (control_ != nullptr) retire(std::move(control_));
}

}  // namespace ringtail::broker
