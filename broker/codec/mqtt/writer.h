// Writes the packets that a server sends. Properties are dropped below MQTT 5.0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "broker/codec/mqtt/wire.h"
#include "broker/runtime/bytes.h"

namespace ringtail::mqtt {

struct PublishHead {
  std::string_view topic;
  std::string_view properties;
  std::size_t payload_size = 0;
  std::uint16_t packet_id = 0;
  std::uint8_t qos = 0;
  bool retain = false;
  bool duplicate = false;
};

// Of the whole packet. It may be more than the protocol can express.
std::size_t packet_size(const PublishHead& head, Version version);
// The payload follows.
void write_publish_head(runtime::OutChain& out, const PublishHead& head, Version version);

// Below MQTT 5.0, `reason` becomes the nearest return code.
void write_connack(runtime::OutChain& out, Version version, Reason reason, bool session_present,
                   std::string_view properties);
// PUBACK, PUBREC, PUBREL or PUBCOMP.
void write_acknowledgement(runtime::OutChain& out, Version version, PacketType type,
                           std::uint16_t packet_id, Reason reason = Reason::kSuccess);
// SUBACK or UNSUBACK, with one reason code or granted QoS for each filter.
void write_filter_reply(runtime::OutChain& out, Version version, PacketType type,
                        std::uint16_t packet_id, std::string_view codes);
void write_pingresp(runtime::OutChain& out);
// MQTT 5.0 only.
void write_disconnect(runtime::OutChain& out, Reason reason, std::string_view properties);

}  // namespace ringtail::mqtt
