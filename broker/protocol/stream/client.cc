#include "broker/protocol/stream/client.h"

#include <fmt/format.h>

#include "broker/auth/auth.h"

namespace ringtail::broker {

namespace {

// The streams for which a connection has a session. Its publishers and subscriptions need 512.
constexpr std::size_t kStreamsInUseMax = 1024;
// From this many on, those that nothing uses are closed.
constexpr std::size_t kStreamsKept = 64;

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
  const bool tells = is_open();
  if (tells) send(stream::Writer::command(stream::Key::kClose).u32(1).code(code).string(reason));
  end();
  if (tells) linger();
}

// --- the request --------------------------------------------------------------------------------

void StreamClient::begin_request(const stream::Command& command) {
  request_ = Request{command.key, command.correlation};
  awaited_ = nullptr;
}

stream::Writer StreamClient::response(stream::Code code) {
  const Request request = std::exchange(request_, std::nullopt).value_or(Request());
  stream::Writer frame = stream::Writer::response(request.key);
  frame.u32(request.correlation);
  if (request.key != stream::Key::kMetadata) frame.code(code);
  return frame;
}

void StreamClient::answer(stream::Code code) {
  if (!request_) return;
  const stream::Key key = request_->key;
  if (key == stream::Key::kStoreOffset) return request_.reset();
  send(response(code).no_result(key));
}

void StreamClient::on_request_failure(std::function<void(stream::Code)> handler) {
  if (request_) request_->on_failure = std::move(handler);
}

void StreamClient::fail_request(stream::Code code) {
  if (!request_ || !request_->on_failure) return answer(code);
  std::exchange(request_->on_failure, nullptr)(code);
}

// Clients ask for a missing stream to find out whether it exists, which needs no log line.
bool StreamClient::refuse(stream::Code code, std::string_view reason) {
  const bool unanswered = request_ && request_->key == stream::Key::kStoreOffset;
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

StreamSession* StreamClient::session_for(const QueueRecordPtr& queue) {
  if (!is_available(*queue)) {
    refuse(stream::Code::kStreamUnavailable, fmt::format("stream '{}' is down", queue->name));
    return nullptr;
  }
  if (const auto found = by_stream_.find(queue->qid); found != by_stream_.end())
    return awaited_ = found->second.get();
  if (by_stream_.size() >= kStreamsKept) retire_unused();
  Refusal refusal = refuse_session();
  if (by_stream_.size() >= kStreamsInUseMax) {
    refusal = amqp::precondition_failed(
        fmt::format("a connection may use {} streams at a time", kStreamsInUseMax));
  }
  if (!accepts(refusal)) return nullptr;
  return awaited_ = by_stream_.emplace(queue->qid, make_session(queue)).first->second.get();
}

void StreamClient::retire(SessionPtr session) {
  if (awaited_ == session.get()) awaited_ = nullptr;
  numbers_.erase(session->session().number());
  close_session(session->session(), ending());
  retired_.push_back(std::move(session));
  resume();
}

void StreamClient::retire_unused() {
  for (auto at = by_stream_.begin(); at != by_stream_.end();) {
    StreamSession& one = *at->second;
    if (one.users > 0 || !one.unconfirmed.frames.empty() ||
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
  if (const std::optional<stream::Code> code = control_->failure()) {
    retire(std::exchange(control_, make_session(nullptr)));
    fail_request(*code);
  }
  for (auto at = by_stream_.begin(); at != by_stream_.end();) {
    StreamSession& one = *at->second;
    const std::optional<stream::Code> code = one.failure();
    if (!code) {
      ++at;
      continue;
    }
    const bool has_request = awaited_ == &one;
    retire(std::move(at->second));  // it reports its last confirms
    at = by_stream_.erase(at);
    if (has_request) fail_request(*code);
    on_stream_lost(one);
  }
}

bool StreamClient::is_busy() const {
  return has_failed_sessions_ || (control_ != nullptr && control_->session().busy()) ||
         (awaited_ != nullptr && awaited_->session().busy());
}

bool StreamClient::awaits_permission() const {
  return control_ != nullptr && control_->session().awaits_permission();
}

void StreamClient::on_ending() {
  for (auto& [qid, session] : std::exchange(by_stream_, {})) retire(std::move(session));
  if (control_ != nullptr) retire(std::move(control_));
}

}  // namespace ringtail::broker
