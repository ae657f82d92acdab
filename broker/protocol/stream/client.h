// What the parts of a connection of the stream protocol share: its sessions, and the one request
// that is in progress. Later frames wait until that request has been answered.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "broker/codec/stream/writer.h"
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

  // --- the request in progress; a command without a response is one too ---
  // Ends the request. The caller adds the result and sends it.
  stream::Writer response(stream::Code code = stream::Code::kOk);
  // Ends the request without a result.
  void answer(stream::Code code = stream::Code::kOk);
  // The same for a failure, which is logged. Returns false.
  bool refuse(stream::Code code, std::string_view reason);
  // If the request fails, `handler` is called once instead of the answer.
  void on_request_failure(std::function<void(stream::Code)> handler);

  // For permissions and declarations.
  Session& control() { return control_->session(); }
  // Makes calls of control(). False: the request has been refused, or the frame or step is repeated
  // once a permission is known.
  template <typename Action>
  bool attempt(const Action& action, stream::Code not_found = stream::Code::kNoStream) {
    return accepts(control().attempt(action), not_found) && !control().awaits_permission();
  }
  bool accepts(const Refusal& refusal, stream::Code not_found = stream::Code::kNoStream);
  // Empty as for attempt().
  ReadableQueue readable(std::string_view name);
  WritableStream writable(std::string_view name);
  // Its master can be reached, or is being replaced.
  bool is_available(const cluster::metadata::QueueRecord& queue) const;
  // The session on which the request continues. Null: the request has been refused.
  StreamSession* session_for(const QueueRecordPtr& queue);
  void continue_on(StreamSession& session) { awaited_ = &session; }

  // --- for its sessions ---
  void session_failed();
  virtual void on_confirmed(StreamSession& session, PublishId up_to) = 0;
  virtual void on_chunks(std::string_view tag, std::span<const queue::Delivery> chunks) = 0;
  virtual void on_activity(std::string_view tag, bool active) = 0;

 protected:
  StreamClient(const SessionServices& services, std::unique_ptr<runtime::Stream> socket,
               StreamDeletionWatch& deletions)
      : StreamConnection(services, std::move(socket)), deletions_(deletions) {}

  // The session is about to be closed, so nothing may refer to it any more.
  virtual void on_stream_lost(StreamSession& session) = 0;

  void begin_request(const stream::Command& command);
  void open_control();
  void close_failed_sessions();
  // --- StreamConnection ---
  bool is_busy() const override;
  bool awaits_permission() const override;
  void on_ending() override;

  std::uint32_t frame_max_ = 0;

 private:
  using SessionPtr = std::unique_ptr<StreamSession>;
  struct Request {
    stream::Key key = {};
    std::uint32_t correlation = 0;
    std::function<void(stream::Code)> on_failure = nullptr;
  };

  bool is_stream_name(std::string_view name);
  void fail_request(stream::Code code);
  SessionPtr make_session(QueueRecordPtr queue);
  void retire(SessionPtr session);
  void retire_unused();

  StreamDeletionWatch& deletions_;
  std::optional<Request> request_;
  SessionPtr control_;
  std::map<runtime::Qid, SessionPtr> by_stream_;
  StreamSession* awaited_ = nullptr;  // by the request; null: only the control session
  std::vector<SessionPtr> retired_;   // closed in this turn
  std::set<std::uint16_t> numbers_;   // of the open sessions
  std::uint16_t last_number_ = 0;
  bool has_failed_sessions_ = false;
  WarningLimit warnings_;
};

}  // namespace ringtail::broker
