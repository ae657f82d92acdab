// How a connection ends: by the client, by an error, by the node, by the network.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/codec/amqp091/errors.h"
#include "broker/protocol/amqp091/channel.h"
#include "broker/protocol/amqp091/connection.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;

// --- channels -----------------------------------------------------------------------------------

void Connection::channel_failed(Channel& channel, const amqp::AmqpError& error) {
  if (amqp::is_hard(error.code)) {
    fail(error);
    return;
  }
  const std::uint16_t number = channel.number();
  const std::string text = amqp::reply_text(error);
  if (warnings_.admit(now_ms())) {
    log(LogLevel::kWarning, "channel", "{} channel {}: {} {}{}{}", peer_name(), number,
        static_cast<unsigned>(error.code), for_log(text), identity_note(), warnings_.note());
  }
  const auto slot = channels_.find(number);
  RT_CHECK(slot != channels_.end(), "a channel failed that its connection does not know");
  // First, because its end sends the confirms that are due: nothing may follow channel.close.
  bury_channel(std::move(slot->second.channel), false);
  send(number, amqp::ChannelClose{.reply_code = static_cast<std::uint16_t>(error.code),
                                  .reply_text = text,
                                  .class_id = error.class_id,
                                  .method_id = error.method_id});
}

void Connection::channel_closed(Channel& channel) {
  const std::uint16_t number = channel.number();
  const auto slot = channels_.find(number);
  RT_CHECK(slot != channels_.end(), "a channel closed that its connection does not know");
  slot->second.farewell = bury_channel(std::move(slot->second.channel), true);
  if (slot->second.farewell == 0) close_channel_ok(number);
}

// A connection that is closing answers only connection.close.
void Connection::on_session_closed(std::uint16_t number) {
  if (channels_.contains(number)) close_channel_ok(number);
}

void Connection::close_channel_ok(std::uint16_t number) {
  channels_.erase(number);
  send(number, amqp::ChannelCloseOk{});
}

// The channel may be on the stack: it is destroyed later, but over now.
std::uint64_t Connection::bury_channel(std::unique_ptr<Channel> channel, bool wait) {
  if (last_channel_ == channel.get()) last_channel_ = nullptr;
  const std::uint64_t ticket = close_session(channel->session(), wait);
  channel->discard_kept();
  channel->release_uncommitted();
  ended_channels_.push_back(std::move(channel));
  shard_.flush_batches_at_turn_end(bury_task_);
  return ticket;
}

void Connection::end_channels() {
  const bool last_wish = state_ == ConnectionState::kDraining && !socket_.closed();
  if (!last_wish) stop_waiting();
  for (auto& [number, slot] : channels_) {
    if (slot.channel) bury_channel(std::move(slot.channel), last_wish);
  }
  channels_.clear();
}

void Connection::on_released() {
  if (state_ == ConnectionState::kDraining && !close_ok_sent_) client_close_done();
  if (state_ == ConnectionState::kClosing) send_owed_close();
  end_if_done();
}

// --- the end ------------------------------------------------------------------------------------

// A client's mistake that ends the connection.
void Connection::fail(const amqp::AmqpError& error) {
  if (state_ >= ConnectionState::kClosing) return;
  const std::string text = amqp::reply_text(error);
  // The node's own stop is one line of its log, not one for each of ten thousand clients.
  const bool quiet = services().connections.shutting_down();
  log(quiet ? LogLevel::kDebug : LogLevel::kError, "connection", "{}: {} {}{}", peer_name(),
      static_cast<unsigned>(error.code), for_log(text), identity_note());
  if (state_ == ConnectionState::kAwaitStartOk || state_ == ConnectionState::kAwaitHeader) {
    // Before it is known who speaks nothing is explained.
    refuse_silently();
    return;
  }
  transition(ConnectionState::kClosing);
  end_channels();
  delete_exclusive_queues();
  owed_close_ = error;
  // Who has made a mistake may connect again at once and declare what he had. Who is told to go
  // elsewhere is not to wait until others agree.
  const bool by_node = error.code == amqp::ReplyCode::kConnectionForced ||
                       error.code == amqp::ReplyCode::kInternalError;
  if (!is_deleting_queues() || by_node) return send_owed_close();
  set_timer(runtime::kCloseTimeoutMs, 0, &Connection::send_owed_close);
}

void Connection::send_owed_close() {
  if (!owed_close_) return;
  const amqp::AmqpError error = *std::exchange(owed_close_, std::nullopt);
  send(0, amqp::ConnectionClose{.reply_code = static_cast<std::uint16_t>(error.code),
                                .reply_text = amqp::reply_text(error),
                                .class_id = error.class_id,
                                .method_id = error.method_id});
  set_timer(runtime::kCloseTimeoutMs, 0, &Connection::close_stream);
  update_reading();
  if (client_closes_too_) both_close();
}

void Connection::both_close() {
  client_closes_too_ = true;
  if (owed_close_) return;
  send(0, amqp::ConnectionCloseOk{});
  close_when_written_ = true;
}

void Connection::begin_client_close() {
  // A publish that the close was deferred for has met a held queue since.
  if (hold.active()) return set_timer(kBlockedProbeMs, 0, &Connection::begin_client_close);
  transition(ConnectionState::kDraining);
  if (close_deferred_) update_reading();
  end_channels();
  delete_exclusive_queues();
  timer_->stop();
  if (is_released()) client_close_done();
}

// The client closes the socket: some take an end of file before they have read close-ok for an
// error.
void Connection::client_close_done() {
  send(0, amqp::ConnectionCloseOk{});
  close_ok_sent_ = true;
  close_when_written_ = services().connections.shutting_down();
  // Output that is still being written gets the longer time.
  const bool writes = close_when_written_ || socket_.writing();
  set_timer(writes ? runtime::kCloseTimeoutMs : runtime::kCloseLingerMs, 0,
            &Connection::close_stream);
}

void Connection::shut_down() {
  if (close_ok_sent_) {
    close_when_written_ = true;
    return output_added();
  }
  ClientConnection::shut_down();
}

void Connection::close_forced(const std::string& text) {
  if (state_ >= ConnectionState::kClosing) return;
  if (state_ < ConnectionState::kAwaitOpen) {
    close_stream();
    return;
  }
  fail(amqp::connection_forced(text));
}

void Connection::close_stream() {
  if (state_ == ConnectionState::kClosed) return;
  transition(ConnectionState::kClosed);
  timer_->stop();
  socket_.stream().close();
}

void Connection::on_closed(const runtime::Status& status) noexcept {
  if (close_ok_sent_) transition(ConnectionState::kClosed);
  if (state_ != ConnectionState::kClosed) {
    const bool by_client =
        status.code() == runtime::Code::kClosed || status.code() == runtime::Code::kIo;
    // Load balancers and Kubernetes look every few seconds whether the port is open.
    const bool probe = by_client && socket_.figures().recv_octets == 0;
    log(probe ? LogLevel::kDebug : LogLevel::kWarning, "connection", "{}: {}{}{}", peer_name(),
        by_client ? "client unexpectedly closed the connection: " : "", status.text(),
        identity_note());
    transition(ConnectionState::kClosed);
  }
  socket_.on_closed();
  timer_->stop();
  end_channels();
  delete_exclusive_queues();
  end_if_done();
}

// The object goes when the stream is closed and the exclusive queues have been told.
void Connection::end_if_done() {
  if (close_when_written_ && !socket_.closed() && socket_.unwritten() == 0) {
    close_stream();
    return;
  }
  if (socket_.closed()) remove();
}

}  // namespace ringtail::broker
