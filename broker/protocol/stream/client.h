// What the parts of a connection of the stream protocol share: its sessions, and its requests in
// progress. Each stream has at most one, and RequestOrder says which frames wait for it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/codec/stream/writer.h"
#include "broker/protocol/stream/request_order.h"
#include "broker/protocol/stream/stream_session.h"
#include "broker/session/connection/stream_connection.h"
#include "broker/session/stream_access.h"
#include "broker/session/warning_limit.h"

namespace ringtail::broker {

// `not_found` is for a queue or an exchange that is missing or down.
stream::Code stream_code_of(const amqp::AmqpError& error, stream::Code not_found);

// Where clients are told to connect to.
struct StreamEndpoint {
  std::string host;
  std::uint16_t port = 0;
};

class StreamClient : public StreamConnection {
 public:
  const runtime::StreamProtocolConfig& config() const { return services().config.stream; }
  StreamDeletionWatch& deletions() { return deletions_; }
  std::uint32_t frame_max() const { return frame_max_; }
  StreamEndpoint advertised() const;

  void send(stream::Writer& frame);
  // For an error that leaves the connection open.
  void warn(std::string_view text);
  // Ends the connection for a client's mistake. Once it is open, the client gets Close.
  void fail(stream::Code code, std::string_view reason);
  // Ends the connection without Close, after which the Java client would not reconnect.
  void drop(std::string_view reason);
  // For the metrics.
  void count_error(stream::Code code);
  // False: the node is cut off from the majority of its cluster, so the connection has been ended.
  // Clients retry a lost connection on another node, but give up after most error codes.
  bool require_service();
  // Call this before reporting a stream as missing. False: the node may only not know it yet, so
  // the connection has been ended.
  bool require_current_metadata();

  // --- the current request: that of the frame being handled, even if it has no response ---
  // Returns a function that calls `action` with this request as the current one, unless it has
  // ended by then. Whatever continues a request after its frame needs this.
  template <typename Action>
  auto later(Action action) {
    return [this, number = current_, action = std::move(action)](auto&&... results) mutable {
      if (!requests_.contains(number)) return;
      const RequestOrder::Number interrupted = std::exchange(current_, number);
      action(std::forward<decltype(results)>(results)...);
      current_ = interrupted;
    };
  }
  // Ends the request. The caller adds the result and sends it.
  stream::Writer response(stream::Code code = stream::Code::kOk);
  // Ends the request without a result.
  void answer(stream::Code code = stream::Code::kOk);
  // The same for a failure, which is logged. Returns false.
  bool refuse(stream::Code code, std::string_view reason);
  // If the request fails, `handler` is called once instead of the answer.
  void on_request_failure(std::function<void(stream::Code)> handler);

  // For permissions.
  Session& control() { return control_->session(); }
  // Makes calls of control(), or of another session. False: the request has been refused, or the
  // frame or step is repeated once a permission is known.
  template <typename Action>
  bool attempt(const Action& action, stream::Code not_found = stream::Code::kNoStream) {
    return attempt(control(), action, not_found);
  }
  template <typename Action>
  bool attempt(Session& session, const Action& action, stream::Code not_found) {
    return accepts(session.attempt(action), not_found) && !session.awaits_permission();
  }
  bool accepts(const Refusal& refusal, stream::Code not_found = stream::Code::kNoStream);
  // Empty as for attempt().
  ReadableQueue readable(std::string_view name);
  WritableStream writable(std::string_view name);
  // Its master can be reached, or is being replaced.
  bool is_available(const cluster::metadata::QueueRecord& queue) const;
  // The session on which the request continues. Null: the request has been refused.
  StreamSession* session_for(const QueueRecordPtr& queue);
  void continue_on(StreamSession& session);
  // For a request that creates or deletes streams. It is closed when the request ends.
  Session& own_session();

  // --- for its sessions ---
  void session_failed();
  void set_asking(const StreamSession* session) { asking_ = session; }
  // Closes the socket first, so that the client's successor in a group does not start before that.
  void dismiss(std::string_view reason);
  virtual void on_confirmed(StreamSession& session, PublishId up_to) = 0;
  virtual void on_chunks(std::string_view tag, std::span<const queue::Delivery> chunks) = 0;
  virtual void on_activity(std::string_view tag, bool active) = 0;

 protected:
  StreamClient(const SessionServices& services, std::unique_ptr<runtime::Stream> socket,
               StreamDeletionWatch& deletions)
      : StreamConnection(services, std::move(socket)), deletions_(deletions) {}

  // The session is about to be closed, so nothing may refer to it any more.
  virtual void on_stream_lost(StreamSession& session) = 0;

  RequestOrder& order() { return order_; }
  const RequestOrder& order() const { return order_; }
  RequestOrder::Number new_number() { return ++last_request_; }
  void begin_request(const stream::Command& command, RequestOrder::Number number);
  // Ends the current one without an answer.
  void end_request();
  bool is_in_progress(RequestOrder::Number number) const { return requests_.contains(number); }
  // Null: the connection has none for that stream.
  StreamSession* find_session(std::string_view stream);
  void open_control();
  void close_failed_sessions();
  // --- StreamConnection ---
  bool is_busy() const override { return has_failed_sessions_ || asking_ != nullptr; }
  bool awaits_permission() const override { return asking_ != nullptr; }
  void on_ending() override;

  std::uint32_t frame_max_ = 0;
  bool is_java_client_ = false;  // RabbitMQ's, by its peer properties

 private:
  using SessionPtr = std::unique_ptr<StreamSession>;
  struct Request {
    stream::Key key = {};
    std::uint32_t correlation = 0;
    std::function<void(stream::Code)> on_failure = nullptr;
    StreamSession* session = nullptr;  // that it waits for
    SessionPtr own = nullptr;
  };

  bool is_stream_name(std::string_view name);
  // Null: it has ended.
  Request* request();
  void fail_request(stream::Code code);
  void fail_requests_of(const StreamSession& session, stream::Code code);
  SessionPtr make_session(QueueRecordPtr queue);
  void retire(SessionPtr session);
  void retire_unused();

  StreamDeletionWatch& deletions_;
  std::map<RequestOrder::Number, Request> requests_;
  RequestOrder::Number current_ = 0;
  RequestOrder::Number last_request_ = 0;
  RequestOrder order_;
  SessionPtr control_;
  std::map<runtime::Qid, SessionPtr> by_stream_;
  const StreamSession* asking_ = nullptr;  // for a permission, which all frames wait for
  std::vector<SessionPtr> retired_;        // closed in this turn
  std::set<std::uint16_t> numbers_;        // of the open sessions
  std::uint16_t last_number_ = 0;
  bool has_failed_sessions_ = false;
  WarningLimit warnings_;
};

}  // namespace ringtail::broker
