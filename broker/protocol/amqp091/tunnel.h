// The link between two sites, inside an AMQP 0-9-1 connection (docs/FORMATS.md, "Standby"). A
// client that announces the capability opens one channel, whose body frames then carry a stream of
// bytes in both directions. Only an administrator may do that.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/reply_codes.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/status.h"

namespace ringtail::amqp {
struct Frame;
}

namespace ringtail::broker {

class Connection;

inline constexpr std::string_view kStandbyCapability = "ringtail_standby";

void write_tunnel_bytes(runtime::OutChain& out, std::uint16_t channel, std::uint32_t frame_max,
                        std::string_view bytes);

// What the bytes are for.
class TunnelEnd {
 public:
  using Send = std::function<void(std::string_view)>;
  using Open = std::function<std::unique_ptr<TunnelEnd>(const std::string& vhost, Send)>;

  virtual ~TunnelEnd() = default;
  // An error closes the connection.
  virtual runtime::Status received(std::span<const std::uint8_t> bytes) = 0;
};

// Owned by its connection, whose channel frames it handles.
class Tunnel {
 public:
  Tunnel(Connection& connection, const TunnelEnd::Open& open)
      : connection_(connection), open_(open) {}

  // Why the connection's user may not use a link; empty if they may.
  std::optional<amqp::AmqpError> refusal() const;
  void handle_frame(const amqp::Frame& frame);

 private:
  Connection& connection_;
  const TunnelEnd::Open& open_;
  std::uint16_t channel_ = 0;
  std::unique_ptr<TunnelEnd> end_;
};

}  // namespace ringtail::broker
