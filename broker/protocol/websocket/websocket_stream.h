// A stream that speaks WebSocket as a server. Its owner reads and writes the payload only.
#pragma once

#include <wslay/wslay.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/protocol/websocket/handshake.h"
#include "broker/runtime/net.h"

namespace ringtail::broker {

class WebSocketStream final : public runtime::Stream, private runtime::StreamEvents {
 public:
  // STOMP clients expect one frame in each message, as text unless it is not UTF-8.
  enum class Framing : std::uint8_t { kBinary, kStompText, kStompBinary };

  // What `endpoint` refers to outlives the stream.
  WebSocketStream(std::unique_ptr<runtime::Stream> inner, const WebSocketEndpoint& endpoint,
                  Framing framing)
      : inner_(std::move(inner)), endpoint_(endpoint), framing_(framing) {}
  ~WebSocketStream() override { wslay_event_context_free(context_); }

  void start(runtime::StreamEvents& events) override;
  void pause_reading() override { inner_->pause_reading(); }
  void resume_reading() override { inner_->resume_reading(); }
  bool write(runtime::OutChain& chain) override;
  bool pending_write() const override { return owner_waits_; }
  void close() override;
  std::unique_ptr<runtime::AcceptedSocket> detach() override { return nullptr; }
  std::string peer_name() const override { return inner_->peer_name(); }
  std::string local_name() const override { return inner_->local_name(); }
  bool peer_is_loopback() const override { return inner_->peer_is_loopback(); }
  const runtime::TlsInfo* tls() const override { return inner_->tls(); }
  bool is_websocket() const override { return true; }

 private:
  void on_read(std::span<std::uint8_t> data) noexcept override;
  void on_written() noexcept override;
  void on_closed(const runtime::Status& status) noexcept override;

  std::size_t read_request(std::string_view data);
  void begin_frames();
  void queue_message(std::string_view payload);
  bool flush();
  void end(runtime::Status reason);

  std::unique_ptr<runtime::Stream> inner_;
  const WebSocketEndpoint endpoint_;
  const Framing framing_;
  runtime::StreamEvents* events_ = nullptr;
  std::string request_;
  wslay_event_context_ptr context_ = nullptr;  // null until the handshake is done
  runtime::OutChain out_;
  // During on_read(). The payload is written over the input that has been read.
  std::span<const std::uint8_t> unread_;
  std::uint8_t* payload_end_ = nullptr;
  bool in_data_frame_ = false;
  bool owner_waits_ = false;
  bool closed_ = false;
  runtime::Status reason_;
};

}  // namespace ringtail::broker
