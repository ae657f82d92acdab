#include "broker/shard/inner_client.h"

#include <utility>

#include "broker/runtime/check.h"

namespace ringtail::broker {

namespace {

// For the answer to everything; what is not confirmed by then may be later.
constexpr std::uint64_t kInnerPatienceMs = 8000;

}  // namespace

void InnerClient::run(BrokerShard& shard, const Who& who, std::function<void()> done,
                      InnerStream::Client client) {
  done_ = std::move(done);
  const bool six = who.peer.find(':') != std::string::npos;
  auto stream = std::make_unique<InnerStream>(
      shard.shard(), six ? "[" + who.peer + "]:0" : who.peer + ":0", std::move(client));
  stream_ = stream.get();
  if (!shard.add_inner(std::move(stream), who.user)) {
    stream_ = nullptr;
    refuse(static_cast<std::uint16_t>(amqp::ReplyCode::kConnectionForced),
           "CONNECTION_FORCED - the node takes no clients at present");
    return std::exchange(done_, nullptr)();
  }
  patience_ = shard.shard().env().timers().make([this] {
    refuse(static_cast<std::uint16_t>(amqp::ReplyCode::kInternalError),
           "INTERNAL_ERROR - no answer in time");
    stream_->close();
  });
  patience_->start(kInnerPatienceMs);
  frames_.set_payload_max(UINT32_MAX);
  amqp::write_method(out_, 0, amqp::ConnectionOpen{.virtual_host = who.vhost});
  amqp::write_method(out_, 1, amqp::ChannelOpen{});
  begin();
}

void InnerClient::flush() {
  if (stream_ != nullptr) stream_->send(out_);
}

void InnerClient::send_content(std::string_view properties, std::string_view body) {
  amqp::write_content(
      out_, 1, {.properties = runtime::as_bytes(properties), .body = runtime::as_bytes(body)},
      runtime::kFrameMinSize);
  flush();
}

void InnerClient::finish() {
  if (std::exchange(finishing_, true)) return;
  amqp::write_method(out_, 0, amqp::ConnectionClose{.reply_code = 200, .reply_text = "done"});
  flush();
}

void InnerClient::ended() {
  stream_ = nullptr;
  patience_.reset();
  std::exchange(done_, nullptr)();
}

void InnerClient::refuse(std::uint16_t code, std::string_view text) {
  if (refusal_) return;
  refusal_ = amqp::AmqpError{static_cast<amqp::ReplyCode>(code), std::string(text)};
}

void InnerClient::read(std::span<const std::uint8_t> bytes) {
  amqp::Frame frame{};
  // The node writes whole frames.
  while (!bytes.empty() && frames_.next(bytes, frame) == amqp::FrameReader::Outcome::kFrame) {
    handle(frame);
  }
}

void InnerClient::handle(const amqp::Frame& frame) {
  if (frame.type == amqp::FrameType::kMethod) {
    coming_ = {};
    coming_.key = amqp::load_u32(frame.payload.data());
    coming_.arguments = runtime::as_text(frame.payload.subspan(4));
    channel_ = frame.channel;
    const amqp::MethodInfo* const info = amqp::find_method(
        static_cast<std::uint16_t>(coming_.key >> 16), static_cast<std::uint16_t>(coming_.key));
    RT_CHECK(info != nullptr, "the node sends an unknown method");
    if (!info->has_content) complete();
  } else if (frame.type == amqp::FrameType::kHeader) {
    amqp::ContentHeader header;
    RT_CHECK(header.parse(frame.payload), "the node sends a bad content header");
    coming_.properties = runtime::as_text(header.properties);
    missing_ = header.body_size;
    if (missing_ == 0) complete();
  } else if (frame.type == amqp::FrameType::kBody) {
    coming_.body += runtime::as_text(frame.payload);
    missing_ -= frame.payload.size();
    if (missing_ == 0) complete();
  }
}

void InnerClient::complete() {
  if (coming_.is<amqp::ChannelClose>()) {
    const auto close = coming_.as<amqp::ChannelClose>();
    refuse(close.reply_code, close.reply_text);
    return finish();
  }
  if (coming_.is<amqp::ConnectionClose>()) {
    const auto close = coming_.as<amqp::ConnectionClose>();
    refuse(close.reply_code, close.reply_text);
    amqp::write_method(out_, 0, amqp::ConnectionCloseOk{});
    return flush();
  }
  if (channel_ == 1 && !finishing_) received(coming_);
}

}  // namespace ringtail::broker
