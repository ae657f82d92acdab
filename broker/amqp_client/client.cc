#include "broker/amqp_client/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace ringtail::amqp {

namespace {

constexpr std::uint32_t kFrameMaxWanted = 131072;
constexpr std::uint32_t kFrameMaxLeast = 4096;
// Federation copies the name into every message.
constexpr std::size_t kClusterNameBytesMax = 1024;

// Both close methods begin with a code and a text.
template <typename Close>
std::string close_text(std::span<const std::uint8_t> arguments) {
  Close close;
  if (!close.decode(arguments)) return "malformed close";
  return fmt::format("{} {}", close.reply_code, close.reply_text);
}

// What this client understands; brokers keep some answers from those that do not say so.
std::string client_properties(const ClientOptions& options) {
  FieldTable capabilities;
  for (const char* name :
       {"publisher_confirms", "consumer_cancel_notify", "basic.nack", "connection.blocked",
        "exchange_exchange_bindings", "authentication_failure_close"}) {
    capabilities.set(name, true);
  }
  if (!options.capability.empty()) capabilities.set(options.capability, true);
  FieldTable properties;
  properties.set("product", options.product);
  if (!options.connection_name.empty()) properties.set("connection_name", options.connection_name);
  properties.set("capabilities", std::move(capabilities));
  return properties.encode();
}

// If the broker offers none, it gets the first, and says why it refuses that.
std::string choose_mechanism(const std::vector<std::string>& wanted, std::string_view offered) {
  RT_CHECK(!wanted.empty(), "a client needs a login mechanism");
  const std::string words = fmt::format(" {} ", offered);
  const auto found = std::find_if(wanted.begin(), wanted.end(), [&words](const std::string& one) {
    return words.find(' ' + one + ' ') != std::string::npos;
  });
  return found == wanted.end() ? wanted.front() : *found;
}

std::string login_response(const ClientOptions& options, std::string_view mechanism) {
  if (mechanism == "EXTERNAL") return {};
  if (mechanism == "PLAIN") return '\0' + options.user + '\0' + options.password;
  return FieldTable().set("LOGIN", options.user).set("PASSWORD", options.password).encode();
}

ChannelError read_channel_error(std::span<const std::uint8_t> arguments) {
  ChannelClose close;
  if (!close.decode(arguments)) return {};
  return {close.reply_code, std::uint32_t{close.class_id} << 16 | close.method_id};
}

}  // namespace

Client::Client(runtime::Env& env, ClientOptions options)
    : env_(env), options_(std::move(options)) {}

void Client::open(ClientUser& user, std::function<void()> opened) {
  RT_CHECK(state_ == State::kIdle, "a client is opened once");
  user_ = &user;
  opened_ = std::move(opened);
  state_ = State::kConnecting;
  options_.connect(
      lifeline_.guard([this](runtime::Result<std::unique_ptr<runtime::Stream>> result) {
        connected(std::move(result));
      }));
}

void Client::connected(runtime::Result<std::unique_ptr<runtime::Stream>> result) {
  const bool aborted = state_ != State::kConnecting;
  if (!result.ok()) {
    if (aborted) {
      on_closed(runtime::Status());
    } else {
      lose(result.status().text());
    }
    return;
  }
  stream_ = std::move(result).value();
  if (aborted) {
    stream_->start(*this);
    stream_->close();
    return;
  }
  state_ = State::kStart;
  reader_.set_payload_max(kFrameMaxWanted);
  stream_->start(*this);
  write_protocol_header(out_);
  flush();
}

void Client::flush() {
  if (out_.empty() || stream_ == nullptr || stream_->pending_write()) return;
  wrote_since_beat_ = true;
  static_cast<void>(stream_->write(out_));
}

void Client::pause_reading(bool pause) {
  if (state_ != State::kOpen || std::exchange(paused_, pause) == pause) return;
  pause ? stream_->pause_reading() : stream_->resume_reading();
}

void Client::reopen(std::function<void()> opened) {
  if (state_ != State::kOpen) return;
  call<ChannelOpenOk>(ChannelOpen{},
                      [done = std::move(opened)](std::span<const std::uint8_t>) { done(); });
  flush();
}

void Client::close(std::function<void()> closed) {
  closed_ = std::move(closed);
  if (is_over()) {
    state_ = State::kOver;
    std::exchange(closed_, nullptr)();
    return;
  }
  if (state_ != State::kOpen) {
    abort();
    return;
  }
  pause_reading(false);
  state_ = State::kClosing;
  calls_.clear();
  ConnectionClose method;
  method.reply_code = 200;
  method.reply_text = "Goodbye";
  write_method(out_, 0, method);
  flush();
}

void Client::abort() {
  if (is_over()) return;
  state_ = State::kEnding;
  calls_.clear();
  if (stream_ != nullptr) stream_->close();
}

// --- events of the stream ---

void Client::on_read(std::span<std::uint8_t> data) noexcept {
  read_ns_ = env_.clock().monotonic_ns();
  silent_beats_ = 0;
  std::span<const std::uint8_t> input = data;
  if (!kept_.empty()) {
    // The space in front of the read is ours (net.h); the frame becomes whole there.
    std::uint8_t* front = data.data() - kept_.size();
    std::copy(kept_.begin(), kept_.end(), front);
    input = {front, kept_.size() + data.size()};
    kept_.clear();
  }
  parse(input);
  if (state_ == State::kEnding || state_ == State::kOver) return;
  kept_.assign(input.begin(), input.end());
  if (state_ == State::kOpen) user_->on_read_done();
  flush();
}

void Client::on_written() noexcept {
  flush();
  if (state_ == State::kOpen && idle()) user_->on_writable();
}

void Client::on_closed(const runtime::Status& status) noexcept {
  if (heartbeat_timer_ != nullptr) heartbeat_timer_->stop();
  const State was = std::exchange(state_, State::kOver);
  if (closed_ != nullptr) {
    std::exchange(closed_, nullptr)();
  } else if (was != State::kEnding && was != State::kOver) {
    user_->on_lost(status.ok() ? "closed by the broker" : status.text());
  }
}

// --- frames ---

void Client::parse(std::span<const std::uint8_t>& input) {
  Frame frame;
  while (true) {
    switch (reader_.next(input, frame)) {
      case FrameReader::Outcome::kNeedMore:
        return;
      case FrameReader::Outcome::kFault:
        lose("the broker sent what is not an AMQP 0-9-1 frame");
        return;
      case FrameReader::Outcome::kFrame:
        break;
    }
    if (frame.channel == kChannel && state_ == State::kOpen && user_->on_frame(frame)) continue;
    if (frame.type == FrameType::kMethod) on_method(frame.channel, frame.payload);
    if (state_ == State::kEnding || state_ == State::kOver) return;
  }
}

void Client::on_method(std::uint16_t channel, std::span<const std::uint8_t> payload) {
  if (payload.size() < 4) {
    lose("the broker sent a method frame without a method");
    return;
  }
  const std::uint32_t method = load_u32(payload.data());
  const std::span<const std::uint8_t> arguments = payload.subspan(4);
  if (channel == 0 && (method == kMethodKey<ConnectionClose> || state_ == State::kOpen ||
                       state_ == State::kClosing)) {
    on_connection_method(method, arguments);
  } else if (state_ == State::kOpen) {
    on_channel_method(method, arguments);
  } else if (state_ != State::kClosing) {
    on_handshake(method, arguments);
  }
}

void Client::on_handshake(std::uint32_t method, std::span<const std::uint8_t> arguments) {
  if (state_ == State::kStart && method == kMethodKey<ConnectionStart>) {
    answer_start(arguments);
  } else if (state_ == State::kTune && method == kMethodKey<ConnectionTune>) {
    answer_tune(arguments);
  } else if (state_ == State::kOpening && method == kMethodKey<ConnectionOpenOk>) {
    state_ = State::kChannelOpening;
    write_method(out_, kChannel, ChannelOpen{});
  } else if (state_ == State::kChannelOpening && method == kMethodKey<ChannelOpenOk>) {
    state_ = State::kOpen;
    start_heartbeats();
    std::exchange(opened_, nullptr)();
  } else {
    lose("the broker sent an unexpected method during the handshake");
  }
}

void Client::answer_start(std::span<const std::uint8_t> arguments) {
  ConnectionStart start;
  if (!start.decode(arguments)) {
    lose("malformed connection.start");
    return;
  }
  if (const auto name = find_in_table(start.server_properties, "cluster_name")) {
    cluster_name_ = name->as_text().value_or("");
  }
  if (const auto version = find_in_table(start.server_properties, "ringtail_version")) {
    ringtail_version_ = version->as_text().value_or("");
  }
  if (cluster_name_.size() > kClusterNameBytesMax) {
    lose(fmt::format("the broker's cluster name has {} bytes; the maximum is {}",
                     cluster_name_.size(), kClusterNameBytesMax));
    return;
  }
  const std::string properties = client_properties(options_);
  const std::string mechanism = choose_mechanism(options_.mechanisms, start.mechanisms);
  const std::string response = login_response(options_, mechanism);
  ConnectionStartOk ok;
  ok.client_properties = runtime::as_bytes(properties);
  ok.mechanism = mechanism;
  ok.response = response;
  ok.locale = "en_US";
  state_ = State::kTune;
  write_method(out_, 0, ok);
}

void Client::answer_tune(std::span<const std::uint8_t> arguments) {
  ConnectionTune tune;
  if (!tune.decode(arguments)) {
    lose("malformed connection.tune");
    return;
  }
  frame_max_ = kFrameMaxWanted;
  for (const std::uint32_t limit : {tune.frame_max, options_.frame_max}) {
    if (limit != 0) frame_max_ = std::min(frame_max_, limit);
  }
  if (frame_max_ < kFrameMaxLeast) {
    lose(
        fmt::format("the broker's frame_max is {}; the minimum is {}", frame_max_, kFrameMaxLeast));
    return;
  }
  heartbeat_s_ =
      tune.heartbeat == 0 ? options_.heartbeat_s : std::min(tune.heartbeat, options_.heartbeat_s);
  ConnectionTuneOk ok;
  ok.channel_max = tune.channel_max;
  ok.frame_max = frame_max_;
  ok.heartbeat = heartbeat_s_;
  write_method(out_, 0, ok);
  ConnectionOpen open;
  open.virtual_host = options_.vhost;
  state_ = State::kOpening;
  write_method(out_, 0, open);
}

void Client::on_connection_method(std::uint32_t method, std::span<const std::uint8_t> arguments) {
  switch (method) {
    case kMethodKey<ConnectionClose>:
      write_method(out_, 0, ConnectionCloseOk{});
      flush();
      lose("connection closed: " + close_text<ConnectionClose>(arguments));
      break;
    case kMethodKey<ConnectionCloseOk>:
      state_ == State::kClosing ? abort()
                                : lose("the broker sent an unexpected connection.close-ok");
      break;
    case kMethodKey<ConnectionBlocked>: {
      ConnectionBlocked blocked;
      const bool valid = blocked.decode(arguments);
      user_->on_blocked(true, valid ? std::string(blocked.reason) : std::string());
      break;
    }
    case kMethodKey<ConnectionUnblocked>:
      user_->on_blocked(false, std::string());
      break;
    default:
      break;
  }
}

void Client::on_channel_method(std::uint32_t method, std::span<const std::uint8_t> arguments) {
  if (!calls_.empty() && calls_.front().reply == method) {
    const Answer answered = std::move(calls_.front().answered);
    calls_.pop_front();
    if (answered != nullptr) answered(arguments);
    return;
  }
  if (method == kMethodKey<ChannelFlow>) {
    ChannelFlow flow;
    ChannelFlowOk ok;
    ok.active = flow.decode(arguments) && flow.active;
    write_method(out_, kChannel, ok);
  } else if (method == kMethodKey<ChannelClose>) {
    const std::string reason = "channel closed: " + close_text<ChannelClose>(arguments);
    channel_error_ = read_channel_error(arguments);
    write_method(out_, kChannel, ChannelCloseOk{});
    flush();
    calls_.clear();
    if (!user_->on_channel_closed(reason)) lose(reason);
  }
}

// --- heartbeats and the end ---

void Client::start_heartbeats() {
  if (heartbeat_s_ == 0) return;
  heartbeat_timer_ = env_.timers().make([this] { beat(); });
  const std::uint64_t half_ms = std::uint64_t{heartbeat_s_} * 500;
  heartbeat_timer_->start(half_ms, half_ms);
}

void Client::beat() {
  // Two whole heartbeats of silence (AMQP 0-9-1, 4.2.7).
  if (paused_) silent_beats_ = 0;
  if (++silent_beats_ > 4) {
    lose("no heartbeat from the broker");
    return;
  }
  if (!std::exchange(wrote_since_beat_, false) && idle()) write_heartbeat(out_);
  flush();
}

void Client::lose(const std::string& reason) {
  if (is_over() || state_ == State::kEnding) return;
  state_ = stream_ == nullptr ? State::kOver : State::kEnding;
  calls_.clear();
  if (heartbeat_timer_ != nullptr) heartbeat_timer_->stop();
  if (stream_ != nullptr) stream_->close();
  // The user hears of it once: as the end of its close(), or as a loss.
  if (closed_ == nullptr) {
    user_->on_lost(reason);
  } else if (state_ == State::kOver) {
    std::exchange(closed_, nullptr)();
  }
}

}  // namespace ringtail::amqp
