#include "broker/protocol/amqp091/connection.h"

#include <algorithm>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/auth/external_permissions.h"
#include "broker/codec/amqp091/errors.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/protocol/amqp091/channel.h"
#include "broker/runtime/copy_bytes.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;

namespace {

constexpr std::uint8_t kProtocolHeader[8] = {'A', 'M', 'Q', 'P', 0, 0, 9, 1};
// That of 0-9, which RabbitMQ answers with 0-9-1.
constexpr std::uint8_t kOlderProtocolHeader[8] = {'A', 'M', 'Q', 'P', 1, 1, 0, 9};
constexpr std::uint8_t kAmqp10Header[8] = {'A', 'M', 'Q', 'P', 0, 1, 0, 0};
constexpr std::uint8_t kAmqp10SaslHeader[8] = {'A', 'M', 'Q', 'P', 3, 1, 0, 0};

// The first byte of a TLS client.
constexpr std::uint8_t kTlsHandshakeRecord = 22;

// What a leftover may keep allocated while it is empty.
constexpr std::size_t kLeftoverKept = 1024;

// A client that has turned heartbeats off may not expect one, so a short hold sends it none.
constexpr std::uint64_t kUnaskedProbeDelayMs = 15'000;

bool is_publish(const amqp::Frame& frame) {
  return frame.type == amqp::FrameType::kMethod && frame.payload.size() >= 4 &&
         amqp::load_u32(frame.payload.data()) == amqp::kMethodKey<amqp::BasicPublish>;
}

}  // namespace

Connection::Connection(const SessionServices& services, std::unique_ptr<runtime::Stream> stream,
                       Amqp10Intake& amqp10, const TunnelEnd::Open& open_tunnel)
    : ClientConnection(services, &socket_),
      shard_(services.shard),
      amqp10_(amqp10),
      open_tunnel_(open_tunnel),
      socket_(std::move(stream), services.traffic),
      frame_max_(services.config.frame_max),
      channel_max_(services.config.channel_max) {
  const auto payload_max =
      static_cast<std::uint32_t>(services.config.initial_frame_max - amqp::kFrameEnvelope);
  reader_.set_payload_max(payload_max);
  reader_.set_connection_method_max(payload_max);
}

Connection::~Connection() = default;

void Connection::start() {
  timer_ = shard_.env().timers().make([this] { (this->*timer_fired_)(); });
  set_timer(services().config.handshake_timeout_ms, 0, &Connection::handshake_timed_out);
  socket_.stream().start(*this);
}

void Connection::transition(ConnectionState to) {
  if (state_ == to) return;
  RT_CHECK(may_move(state_, to), "illegal move of a connection");
  login_.end_pause();
  state_ = to;
  login_input_.hold(0);
  if (to >= ConnectionState::kClosing) begin_close();
}

// --- for listings and the log -------------------------------------------------------------------

const char* Connection::state_name() const {
  switch (state_) {
    case ConnectionState::kAwaitHeader:
    case ConnectionState::kAwaitStartOk:
    case ConnectionState::kAwaitLogin:
    case ConnectionState::kRefusing:
      return "starting";
    case ConnectionState::kAwaitTuneOk:
      return "tuning";
    case ConnectionState::kAwaitOpen:
    case ConnectionState::kAwaitAdmission:
      return "opening";
    case ConnectionState::kOpen:
      if (blocked_) return "blocked";
      if (services().alarms.any()) return "blocking";
      return is_throttled() ? "flow" : "running";
    case ConnectionState::kClosing:
    case ConnectionState::kDraining:
      return "closing";
    case ConnectionState::kClosed:
      return "closed";
  }
  return "closed";
}

void Connection::describe(ConnectionInfo& info) const {
  info.state = state_name();
  info.frame_max = frame_max_;
  info.channel_max = channel_max_;
  info.timeout_s = heartbeat_s_;
  info.auth_mechanism = auth_mechanism_;
  info.client_properties = client_properties_;
  const auto given = amqp::find_in_table(runtime::as_bytes(client_properties_), "connection_name");
  if (given && given->as_text()) info.user_provided_name = *given->as_text();
}

std::string Connection::identity_note() const {
  if (user().empty()) return {};
  std::string label = fmt::format(" (user '{}'", user());
  if (!vhost().empty()) label += fmt::format(", vhost '{}'", vhost());
  const auto name = amqp::find_in_table(runtime::as_bytes(client_properties_), "connection_name");
  if (name && name->as_text()) label += fmt::format(", name '{}'", for_log(*name->as_text()));
  return label + ')';
}

// --- input --------------------------------------------------------------------------------------

void Connection::on_read(std::span<std::uint8_t> data) noexcept {
  read_clock();
  received_since_tick_ = true;
  socket_.on_read(data.size(), now_ms());
  services().alarms.check_memory();
  if (leftover_.size() > runtime::kReadHeadroom) {
    // A method or header frame larger than the headroom (frame_max above the default).
    std::vector<std::uint8_t> gathered = std::move(leftover_);
    gathered.insert(gathered.end(), data.begin(), data.end());
    leftover_.clear();
    parse(gathered);
    return;
  }
  std::span<const std::uint8_t> input = data;
  if (!leftover_.empty()) {
    std::uint8_t* begin = data.data() - leftover_.size();
    runtime::copy_bytes(begin, leftover_.data(), leftover_.size());
    input = {begin, data.size() + leftover_.size()};
    leftover_.clear();
  }
  parse(input);
}

void Connection::parse(std::span<const std::uint8_t> input) {
  if (state_ == ConnectionState::kAwaitHeader && !take_protocol_header(input)) return;
  const bool alarm = services().alarms.any();
  amqp::Frame frame;
  while (state_ < ConnectionState::kRefusing && !awaits_verdict(state_)) {
    if (hold.active()) [[unlikely]] {
      block_input();
      break;
    }
    const std::span<const std::uint8_t> unread = input;
    const auto outcome = reader_.next(input, frame);
    if (outcome == amqp::FrameReader::Outcome::kFrame) {
      if (alarm && state_ == ConnectionState::kOpen && is_publish(frame) &&
          !continues_transaction(frame.channel)) [[unlikely]] {
        input = unread;  // it waits, with all that follows it, for the alarm to end
        block_input();
        break;
      }
      if (last_channel_ != nullptr && frame.channel == last_number_ &&
          frame.type != amqp::FrameType::kHeartbeat) [[likely]] {
        if (state_ == ConnectionState::kOpen) last_channel_->handle_frame(frame);
      } else {
        handle_frame(frame);
      }
    } else if (outcome == amqp::FrameReader::Outcome::kNeedMore) {
      break;
    } else {
      frame_fault();
      return;
    }
  }
  if (state_ >= ConnectionState::kRefusing) input = {};
  leftover_.assign(input.begin(), input.end());
  if (leftover_.empty() && leftover_.capacity() > kLeftoverKept) {
    std::vector<std::uint8_t>().swap(leftover_);
  }
  if (state_ == ConnectionState::kAwaitStartOk) count_login_input();
  count_input();
}

// What a blocked connection has left waits for the alarm to end, so it must not prolong the alarm.
void Connection::count_input() {
  input_bytes_.set(pending_frames_ + (blocked_ ? 0 : leftover_.size()));
  hold.count_input(pending_frames_ + leftover_.size());
}

void Connection::count_login_input() {
  if (login_input_.hold(leftover_.size())) return;
  log(LogLevel::kWarning, "connection", "{}: {}", peer_name(), LoginInput::kRefusal);
  close_stream();
}

bool Connection::take_protocol_header(std::span<const std::uint8_t>& input) {
  const std::size_t seen = std::min(input.size(), sizeof kProtocolHeader);
  const bool amqp10 = std::memcmp(input.data(), kAmqp10SaslHeader, seen) == 0 ||
                      std::memcmp(input.data(), kAmqp10Header, seen) == 0;
  if (amqp10 && seen == sizeof kProtocolHeader) {
    transition(ConnectionState::kClosed);
    timer_->stop();
    amqp10_.start_amqp10(socket_.release_stream(), runtime::as_text(input));
    remove();
    return false;
  }
  if (!amqp10 && std::memcmp(input.data(), kProtocolHeader, seen) != 0 &&
      std::memcmp(input.data(), kOlderProtocolHeader, seen) != 0) {
    // 4.2.2: anything else is answered with the header we speak, and the end.
    log(LogLevel::kError, "connection", "{}: no AMQP 0-9-1 protocol header{}", peer_name(),
        input.front() == kTlsHandshakeRecord && socket_.stream().tls() == nullptr
            ? ", but a TLS handshake on a port without TLS"
            : "");
    out().append_copy(kProtocolHeader, sizeof kProtocolHeader);
    write_output();
    close_stream();
    return false;
  }
  if (seen < sizeof kProtocolHeader) {
    leftover_.assign(input.begin(), input.end());
    return false;
  }
  input = input.subspan(seen);
  transition(ConnectionState::kAwaitStartOk);
  send_start();
  return true;
}

void Connection::handle_frame(const amqp::Frame& frame) {
  if (frame.type == amqp::FrameType::kHeartbeat) {
    if (!frame.payload.empty()) {
      fail(amqp::frame_error("heartbeat frame with a payload"));
    } else if (frame.channel != 0) {
      fail(amqp::unexpected_frame(fmt::format("heartbeat frame on channel {}", frame.channel)));
    }
    return;
  }
  if (frame.channel == 0) {
    handle_connection_method(frame);
  } else {
    handle_channel_frame(frame);
  }
}

void Connection::handle_channel_frame(const amqp::Frame& frame) {
  if (state_ == ConnectionState::kClosing || state_ == ConnectionState::kDraining) return;
  if (state_ != ConnectionState::kOpen) {
    fail({amqp::ReplyCode::kUnexpectedFrame, "frame on a channel before the connection is open"});
    return;
  }
  if (tunnel_ != nullptr) return tunnel_->handle_frame(frame);
  const auto slot = channels_.find(frame.channel);
  if (slot == channels_.end()) {
    open_channel(frame);
  } else if (slot->second.channel == nullptr) {
    handle_closing_channel(slot, frame);
  } else {
    last_number_ = frame.channel;
    last_channel_ = slot->second.channel.get();
    last_channel_->handle_frame(frame);
  }
}

void Connection::open_channel(const amqp::Frame& frame) {
  const auto payload = frame.payload;
  amqp::ChannelOpen method;
  const bool is_open = frame.type == amqp::FrameType::kMethod && payload.size() >= 4 &&
                       amqp::load_u32(payload.data()) == amqp::kMethodKey<amqp::ChannelOpen>;
  if (frame.type != amqp::FrameType::kMethod) {
    fail(amqp::unexpected_frame("expected method frame, got non method frame instead"));
    return;
  }
  if (!is_open) {
    amqp::AmqpError error = amqp::expected_channel_open();
    if (payload.size() >= 4) {
      error.class_id = amqp::load_u16(payload.data());
      error.method_id = amqp::load_u16(payload.data() + 2);
    }
    fail(error);
    return;
  }
  if (!method.decode(payload.subspan(4))) {
    amqp::AmqpError error = amqp::frame_error("malformed arguments of channel.open");
    error.class_id = amqp::ChannelOpen::kClassId;
    error.method_id = amqp::ChannelOpen::kMethodId;
    fail(error);
    return;
  }
  if (channel_max_ != 0 && channels_.size() >= channel_max_) {
    fail(amqp::too_many_channels(channels_.size(), channel_max_));
    return;
  }
  if (Refusal refusal = refuse_session()) {
    refusal->class_id = amqp::ChannelOpen::kClassId;
    refusal->method_id = amqp::ChannelOpen::kMethodId;
    fail(*refusal);
    return;
  }
  auto& slot = channels_[frame.channel];
  slot.channel = std::make_unique<Channel>(*this, frame.channel);
  slot.channel->open();
}

// We have sent channel.close: everything is ignored but the handshake's own two methods.
void Connection::handle_closing_channel(std::map<std::uint16_t, Slot>::iterator slot,
                                        const amqp::Frame& frame) {
  if (frame.type != amqp::FrameType::kMethod || frame.payload.size() < 4) return;
  switch (amqp::load_u32(frame.payload.data())) {
    case amqp::kMethodKey<amqp::ChannelClose>:
      if (slot->second.farewell == 0) send(frame.channel, amqp::ChannelCloseOk{});
      break;
    case amqp::kMethodKey<amqp::ChannelOpen>: {
      // A client that does not wait for close-ok does not wait for what it stands for.
      const std::uint64_t farewell = slot->second.farewell;
      if (farewell == 0) break;
      stop_waiting(farewell);
      close_channel_ok(frame.channel);
      open_channel(frame);
      break;
    }
    case amqp::kMethodKey<amqp::ChannelCloseOk>:
      if (slot->second.farewell == 0) channels_.erase(slot);
      break;
    default:
      break;
  }
}

void Connection::frame_fault() {
  switch (reader_.fault()) {
    case amqp::FrameFault::kNone:
      break;
    case amqp::FrameFault::kUnknownType:
      fail({amqp::ReplyCode::kFrameError,
            fmt::format("frame type {} is not one of 1, 2, 3 and 8", reader_.fault_value())});
      break;
    case amqp::FrameFault::kTooLarge:
      fail({amqp::ReplyCode::kFrameError,
            state_ < ConnectionState::kAwaitOpen
                ? fmt::format("frame with a payload of {} bytes exceeds initial_frame_max of {}",
                              reader_.fault_value(), services().config.initial_frame_max)
                : fmt::format("frame with a payload of {} bytes is larger than the negotiated "
                              "maximum frame size of {}",
                              reader_.fault_value(), frame_max_)});
      break;
    case amqp::FrameFault::kBadEnd:
      fail({amqp::ReplyCode::kFrameError,
            fmt::format("frame ends with byte {} instead of 206", reader_.fault_value())});
      break;
  }
  // Where the next frame begins is not known any more: what follows is not looked at, not even for
  // close-ok.
  leftover_.clear();
  if (state_ == ConnectionState::kClosing) {
    send_owed_close();
    write_output();
    close_stream();
  }
}

// --- reading on or not
// ----------------------------------------------------------------------------

void Connection::update_reading() {
  const bool waits = awaits_verdict(state_) || state_ == ConnectionState::kRefusing;
  const bool stop = waits || (state_ == ConnectionState::kOpen &&
                              (is_throttled() || pending_frames_ > runtime::kPendingFramesMax ||
                               blocked_ || socket_.overflows() || close_deferred_));
  socket_.set_reading(!stop);
  // Output that the client does not read is the client's own fault.
  input_clock().set_paused(is_throttled() || blocked_ ||
                           (pending_frames_ > 0 && !socket_.overflows()));
}

void Connection::count_pending(std::ptrdiff_t change) {
  pending_frames_ = static_cast<std::size_t>(static_cast<std::ptrdiff_t>(pending_frames_) + change);
  count_input();
  if (close_deferred_ && state_ == ConnectionState::kOpen) [[unlikely]] {
    // Each step of the channels may take a back end's whole timeout.
    const std::uint64_t step_ms =
        runtime::kCloseTimeoutMs +
        services().config.auth.timeout_ms(identity().external->principal().authorised_by.kind);
    set_timer(pending_frames_ == 0 ? 0 : step_ms, 0, &Connection::begin_client_close);
  }
  update_reading();
}

void Connection::block_input() {
  if (hold.active() && !std::exchange(was_held_, true)) probe_while_blocked();
  if (blocked_) return;
  blocked_ = true;
  count_input();
  if (client_.connection_blocked && !told_blocked_) {
    const std::string_view reason = hold.active() ? hold.reason() : services().alarms.reason();
    send(0, amqp::ConnectionBlocked{.reason = reason});
    told_blocked_ = true;
  }
  update_reading();
  const bool holds_messages = std::ranges::any_of(channels_, [](const auto& one) {
    return one.second.channel != nullptr && one.second.channel->unfinished_bytes() > 0;
  });
  if (holds_messages || !transactions_.empty()) probe_while_blocked();
}

void Connection::probe_while_blocked() {
  if (probe_timer_ == nullptr) {
    probe_timer_ = shard_.env().timers().make([this] {
      if (!blocked_ || state_ != ConnectionState::kOpen) return probe_timer_->stop();
      if (socket_.writing()) return;
      amqp::write_heartbeat(out());
      output_added();
    });
  }
  const bool is_patient = hold.active() && heartbeat_s_ == 0;
  probe_timer_->start(is_patient ? kUnaskedProbeDelayMs : kBlockedProbeMs, kBlockedProbeMs);
}

bool Connection::continues_transaction(std::uint16_t channel) {
  if (!transactions_.may_grow_in_alarm(services())) return false;
  const auto slot = channels_.find(channel);
  return slot != channels_.end() && slot->second.channel != nullptr &&
         slot->second.channel->has_uncommitted() && services().body_turns.may_continue(*this);
}

Refusal Connection::refuse_unfinished() const {
  std::uint64_t total = 0;
  std::uint64_t largest = 0;
  for (const auto& [number, slot] : channels_) {
    const std::uint64_t size = slot.channel == nullptr ? 0 : slot.channel->unfinished_bytes();
    total += size;
    largest = std::max(largest, size);
  }
  if (total == largest || total <= unfinished_bytes_max(services())) return std::nullopt;
  return too_much_unfinished(services());
}

void Connection::body_under_alarm() {
  if (!services().alarms.memory() || !services().body_turns.may_continue(*this)) {
    block_input();
  }
}

// It is still blocked as far as its client knows: its next publish waits.
void Connection::body_turn_came() noexcept {
  if (!std::exchange(blocked_, false)) return;
  read_clock();
  if (state_ == ConnectionState::kOpen) parse(std::exchange(leftover_, {}));
  update_reading();
}

void Connection::alarm_changed() {
  if (hold.active()) return block_input();
  // An alarm does not stop the acknowledgements behind a publish that has been released.
  if (std::exchange(was_held_, false) && services().alarms.any()) return body_turn_came();
  // Open transactions continue during a memory alarm, which may have followed a disk alarm.
  if (services().alarms.memory() && !transactions_.empty()) return body_turn_came();
  if (services().alarms.any() || !(blocked_ || told_blocked_)) return;
  blocked_ = false;
  if (told_blocked_ && state_ == ConnectionState::kOpen) {
    send(0, amqp::ConnectionUnblocked{});
    told_blocked_ = false;
  }
  read_clock();
  if (state_ == ConnectionState::kOpen) parse(std::exchange(leftover_, {}));
  update_reading();
}

// --- output -----------------------------------------------------------------------------------

void Connection::write_output() {
  if (socket_.write(now_ms())) sent_since_tick_ = true;
  if (!socket_.closed()) output_written();
}

void Connection::on_written() noexcept {
  socket_.on_written();
  written_since_tick_ = true;
  write_output();
}

void Connection::output_written() {
  grant_credit();
  if (overflowed_ && !socket_.overflows()) {
    overflowed_ = false;
    std::vector<Channel*> channels;  // one that ends below leaves the map, but not yet the world
    for (auto& [number, slot] : channels_) {
      if (slot.channel) channels.push_back(slot.channel.get());
    }
    for (Channel* channel : channels) channel->handle_kept();
  }
  update_reading();
  end_if_done();
}

// --- time -------------------------------------------------------------------------------------

void Connection::set_timer(std::uint64_t delay_ms, std::uint64_t repeat_ms,
                           void (Connection::*fired)()) {
  timer_fired_ = fired;
  timer_->start(delay_ms, repeat_ms);
}

void Connection::handshake_timed_out() {
  log(LogLevel::kWarning, "connection", "{}: handshake not done within {} ms", peer_name(),
      services().config.handshake_timeout_ms);
  close_stream();
}

// Fires twice per heartbeat interval (4.2.7): something has gone out since, or a heartbeat does; a
// peer that was silent for two intervals is gone. While we do not read, its silence is ours, unless
// we stopped because it takes nothing.
void Connection::heartbeat_tick() {
  if (!sent_since_tick_ && !socket_.writing()) {
    amqp::write_heartbeat(out());
    output_added();
  }
  sent_since_tick_ = false;
  const bool alive =
      received_since_tick_ || (socket_.overflows() ? written_since_tick_ : !socket_.reading());
  silent_ticks_ = alive ? 0 : silent_ticks_ + 1;
  received_since_tick_ = false;
  written_since_tick_ = false;
  if (silent_ticks_ < 4) return;
  log(LogLevel::kError, "connection", "{}: missed heartbeats from client, timeout: {}s{}",
      peer_name(), heartbeat_s_, identity_note());
  close_stream();
}

void Connection::BuryTask::turn_end() noexcept { owner.ended_channels_.clear(); }

}  // namespace ringtail::broker
