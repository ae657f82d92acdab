#include "broker/protocol/amqp091/tunnel.h"

#include <algorithm>

#include "broker/auth/external_permissions.h"
#include "broker/codec/amqp091/errors.h"
#include "broker/codec/amqp091/frame_writer.h"
#include "broker/protocol/amqp091/connection.h"

namespace ringtail::broker {

void write_tunnel_bytes(runtime::OutChain& out, std::uint16_t channel, std::uint32_t frame_max,
                        std::string_view bytes) {
  amqp::write_body(out, channel, runtime::as_bytes(bytes), frame_max);
}

std::optional<amqp::AmqpError> Tunnel::refusal() const {
  constexpr std::string_view kTag = "administrator";
  if (const ExternalPermissions* const external = connection_.identity().external) {
    if (!external->expired() && external->principal().has_tag(kTag)) return std::nullopt;
  } else if (const auto user = connection_.services().view.user(connection_.user())) {
    if (std::ranges::count(user->tags, kTag) != 0) return std::nullopt;
  }
  return amqp::AmqpError{amqp::ReplyCode::kAccessRefused,
                         "user '" + connection_.user() +
                             "' may not open a standby link, which needs the administrator tag"};
}

void Tunnel::handle_frame(const amqp::Frame& frame) {
  // The user may have lost the tag since the connection was opened.
  if (const auto refused = refusal()) return connection_.fail(*refused);
  if (end_ != nullptr && frame.type == amqp::FrameType::kBody && frame.channel == channel_) {
    const runtime::Status status = end_->received(frame.payload);
    if (!status.ok()) connection_.fail(amqp::frame_error(status.text()));
    return;
  }
  if (end_ != nullptr || frame.type != amqp::FrameType::kMethod || frame.payload.size() < 4 ||
      amqp::load_u32(frame.payload.data()) != amqp::kMethodKey<amqp::ChannelOpen>) {
    return connection_.fail(
        amqp::unexpected_frame("a standby link has one channel, with body frames only"));
  }
  channel_ = frame.channel;
  end_ = open_(connection_.vhost(), [this](std::string_view bytes) {
    if (!connection_.is_open()) return;
    write_tunnel_bytes(connection_.out(), channel_, connection_.frame_max(), bytes);
    connection_.output_added();
  });
  connection_.send(channel_, amqp::ChannelOpenOk{});
}

}  // namespace ringtail::broker
