#include "broker/protocol/websocket/websocket_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/stomp/frame.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kUpgradeRequestMax = 16 * 1024;
constexpr std::size_t kBinaryMessageMax = 1024 * 1024;
// Answers to pings that the client does not read.
constexpr std::size_t kUnreadPongsMax = 64 * 1024;

}  // namespace

void WebSocketStream::start(runtime::StreamEvents& events) {
  events_ = &events;
  inner_->start(*this);
}

// Returns how much of `data` belongs to the request.
std::size_t WebSocketStream::read_request(std::string_view data) {
  const std::size_t before = request_.size();
  request_ += data.substr(0, kUpgradeRequestMax - before);
  const std::size_t blank = request_.find("\r\n\r\n", before < 3 ? 0 : before - 3);
  const bool may_be_http =
      std::string_view("GET ").starts_with(std::string_view(request_).substr(0, 4));
  if (blank == std::string::npos && request_.size() < kUpgradeRequestMax && may_be_http)
    return data.size();
  if (blank != std::string::npos) request_.resize(blank + 4);
  const std::size_t used = request_.size() - before;
  const WebSocketAnswer answer = answer_websocket_request(std::exchange(request_, {}), endpoint_);
  request_.shrink_to_fit();
  out_.append_copy(answer.response.data(), answer.response.size());
  answer.refusal.empty() ? begin_frames() : end({runtime::Code::kInvalid, answer.refusal});
  return used;
}

void WebSocketStream::begin_frames() {
  wslay_event_callbacks callbacks = {};
  callbacks.recv_callback = [](wslay_event_context_ptr context, std::uint8_t* to, std::size_t room,
                               int, void* user) -> ssize_t {
    std::span<const std::uint8_t>& unread = static_cast<WebSocketStream*>(user)->unread_;
    if (unread.empty()) {
      wslay_event_set_error(context, WSLAY_ERR_WOULDBLOCK);
      return -1;
    }
    const std::size_t size = std::min(room, unread.size());
    std::memcpy(to, unread.data(), size);
    unread = unread.subspan(size);
    return static_cast<ssize_t>(size);
  };
  callbacks.send_callback = [](wslay_event_context_ptr, const std::uint8_t* data, std::size_t size,
                               int, void* user) {
    static_cast<WebSocketStream*>(user)->out_.append_copy(data, size);
    return static_cast<ssize_t>(size);
  };
  callbacks.on_frame_recv_start_callback = [](wslay_event_context_ptr,
                                              const wslay_event_on_frame_recv_start_arg* frame,
                                              void* user) {
    static_cast<WebSocketStream*>(user)->in_data_frame_ = wslay_is_ctrl_frame(frame->opcode) == 0;
  };
  callbacks.on_frame_recv_chunk_callback =
      [](wslay_event_context_ptr, const wslay_event_on_frame_recv_chunk_arg* chunk, void* user) {
        auto& self = *static_cast<WebSocketStream*>(user);
        if (self.in_data_frame_)
          self.payload_end_ = std::copy_n(chunk->data, chunk->data_length, self.payload_end_);
      };
  const int failure = wslay_event_context_server_init(&context_, &callbacks, this);
  RT_CHECK(failure == 0, "out of memory");
  wslay_event_config_set_no_buffering(context_, 1);
}

void WebSocketStream::on_read(std::span<std::uint8_t> data) noexcept {
  if (context_ == nullptr && !closed_) data = data.subspan(read_request(runtime::as_text(data)));
  if (context_ == nullptr || closed_) return;
  unread_ = data;
  payload_end_ = data.data();
  const bool failed = wslay_event_recv(context_) != 0;
  flush();
  if (wslay_event_get_close_received(context_) != 0) {
    end({runtime::Code::kClosed, "closed by the peer"});
  } else if (failed || wslay_event_want_read(context_) == 0) {
    end({runtime::Code::kInvalid, "the client has sent an invalid WebSocket frame"});
  } else if (wslay_event_get_queued_msg_length(context_) +
                 wslay_event_get_queued_msg_count(context_) >
             kUnreadPongsMax) {
    end({runtime::Code::kInvalid, "the client sends WebSocket pings and does not read"});
  }
  if (payload_end_ != data.data()) events_->on_read({data.data(), payload_end_});
}

void WebSocketStream::queue_message(std::string_view payload) {
  const bool text = framing_ == Framing::kStompText && amqp::valid_utf8(payload);
  const wslay_event_msg message = {
      static_cast<std::uint8_t>(text ? WSLAY_TEXT_FRAME : WSLAY_BINARY_FRAME),
      runtime::as_bytes(payload).data(), payload.size()};
  if (wslay_event_queue_msg(context_, &message) == 0) wslay_event_send(context_);
}

bool WebSocketStream::write(runtime::OutChain& chain) {
  std::string all;
  all.reserve(chain.size());
  while (!chain.empty()) all += runtime::as_text(chain.take_front(chain.size()).span());
  chain.clear();
  for (std::string_view rest = all; !rest.empty() && context_ != nullptr && !closed_;) {
    const std::string_view message = rest.substr(
        0, framing_ == Framing::kBinary ? kBinaryMessageMax : stomp::first_frame_size(rest));
    queue_message(message);
    rest.remove_prefix(message.size());
  }
  owner_waits_ = !flush();
  return !owner_waits_;
}

// Returns whether all is written.
bool WebSocketStream::flush() {
  if (closed_) return true;
  if (inner_->pending_write()) return false;
  if (context_ != nullptr) wslay_event_send(context_);
  return out_.empty() || inner_->write(out_);
}

void WebSocketStream::on_written() noexcept {
  if (flush() && std::exchange(owner_waits_, false)) events_->on_written();
}

void WebSocketStream::close() {
  if (context_ != nullptr && !closed_)
    wslay_event_queue_close(context_, WSLAY_CODE_NORMAL_CLOSURE, nullptr, 0);
  end({});
}

void WebSocketStream::end(runtime::Status reason) {
  if (closed_) return;
  flush();
  closed_ = true;
  reason_ = std::move(reason);
  inner_->close();
}

// The owner may destroy this stream, and `reason_` with it.
void WebSocketStream::on_closed(const runtime::Status& status) noexcept {
  const runtime::Status reason = std::exchange(closed_, true) ? reason_ : status;
  events_->on_closed(reason);
}

}  // namespace ringtail::broker
