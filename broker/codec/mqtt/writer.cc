#include "broker/codec/mqtt/writer.h"

#include <string>

#include "broker/codec/amqp091/wire.h"

namespace ringtail::mqtt {

namespace {

constexpr std::size_t kFixedHeaderMax = 5;

std::uint8_t first_byte(PacketType type) {
  return static_cast<std::uint8_t>(static_cast<unsigned>(type) << 4 |
                                   (type == PacketType::kPubrel ? 2U : 0U));
}

void write_packet(runtime::OutChain& out, PacketType type, std::string_view body) {
  std::uint8_t* const begin = out.reserve(kFixedHeaderMax + body.size());
  std::uint8_t* at = store_varint(amqp::store_u8(begin, first_byte(type)), body.size());
  at = amqp::store_bytes(at, body.data(), body.size());
  out.advance(static_cast<std::size_t>(at - begin));
}

void append_properties(std::string& out, std::string_view properties) {
  append_varint(out, properties.size());
  out += properties;
}

std::size_t remaining_length(const PublishHead& head, Version version) {
  const std::size_t properties =
      version == Version::kV5 ? varint_size(head.properties.size()) + head.properties.size() : 0;
  return 2 + head.topic.size() + (head.qos == 0 ? 0 : 2) + properties + head.payload_size;
}

char return_code_of(Reason reason) {
  switch (reason) {
    case Reason::kSuccess:
      return 0;
    case Reason::kUnsupportedProtocolVersion:
      return 1;
    case Reason::kClientIdentifierNotValid:
      return 2;
    case Reason::kBadUserNameOrPassword:
      return 4;
    case Reason::kNotAuthorized:
      return 5;
    default:
      return 3;  // server unavailable
  }
}

}  // namespace

std::size_t packet_size(const PublishHead& head, Version version) {
  const std::size_t remaining = remaining_length(head, version);
  return 1 + varint_size(remaining) + remaining;
}

void write_publish_head(runtime::OutChain& out, const PublishHead& head, Version version) {
  const std::size_t remaining = remaining_length(head, version);
  std::uint8_t* const begin = out.reserve(kFixedHeaderMax + remaining - head.payload_size);
  *begin = static_cast<std::uint8_t>(first_byte(PacketType::kPublish) | (head.duplicate ? 8 : 0) |
                                     head.qos << 1 | (head.retain ? 1 : 0));
  std::uint8_t* at = store_varint(begin + 1, remaining);
  at = amqp::store_u16(at, static_cast<std::uint16_t>(head.topic.size()));
  at = amqp::store_bytes(at, head.topic.data(), head.topic.size());
  if (head.qos != 0) at = amqp::store_u16(at, head.packet_id);
  if (version == Version::kV5) {
    at = store_varint(at, head.properties.size());
    at = amqp::store_bytes(at, head.properties.data(), head.properties.size());
  }
  out.advance(static_cast<std::size_t>(at - begin));
}

void write_connack(runtime::OutChain& out, Version version, Reason reason, bool session_present,
                   std::string_view properties) {
  std::string body(1, session_present && version != Version::kV31 ? '\1' : '\0');
  body += version == Version::kV5 ? static_cast<char>(reason) : return_code_of(reason);
  if (version == Version::kV5) append_properties(body, properties);
  write_packet(out, PacketType::kConnack, body);
}

void write_acknowledgement(runtime::OutChain& out, Version version, PacketType type,
                           std::uint16_t packet_id, Reason reason) {
  const char body[] = {static_cast<char>(packet_id >> 8), static_cast<char>(packet_id),
                       static_cast<char>(reason)};
  write_packet(out, type, {body, version == Version::kV5 && reason != Reason::kSuccess ? 3U : 2U});
}

void write_filter_reply(runtime::OutChain& out, Version version, PacketType type,
                        std::uint16_t packet_id, std::string_view codes) {
  std::string body;
  append_number(body, packet_id, 2);
  if (version == Version::kV5) {
    append_properties(body, {});
    body += codes;
  } else if (type == PacketType::kSuback) {
    for (const char code : codes) body += (code & 0x80) != 0 ? '\x80' : code;
  }
  write_packet(out, type, body);
}

void write_pingresp(runtime::OutChain& out) { write_packet(out, PacketType::kPingresp, {}); }

void write_disconnect(runtime::OutChain& out, Reason reason, std::string_view properties) {
  std::string body(1, static_cast<char>(reason));
  append_properties(body, properties);
  write_packet(out, PacketType::kDisconnect, body);
}

}  // namespace ringtail::mqtt
