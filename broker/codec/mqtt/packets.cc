#include "broker/codec/mqtt/packets.h"

#include <algorithm>
#include <initializer_list>

#include "broker/codec/mqtt/properties.h"
#include "broker/codec/mqtt/topics.h"

namespace ringtail::mqtt {

namespace {

Fault check_flags(PacketType type, std::uint8_t flags, Version version) {
  switch (type) {
    case PacketType::kPublish:
      if ((flags & 6) == 6) return malformed("a PUBLISH has QoS 3");
      return (flags & 14) == 8 ? malformed("a QoS 0 PUBLISH has the DUP flag") : Fault();
    case PacketType::kPubrel:
    case PacketType::kSubscribe:
    case PacketType::kUnsubscribe:
      // MQTT 3.1 sets DUP when it sends one again.
      return (flags & (version == Version::kV31 ? 7 : 15)) == 2
                 ? Fault()
                 : malformed("the reserved flags of the fixed header are not 0010");
    case PacketType::kConnect:
    case PacketType::kPuback:
    case PacketType::kPubrec:
    case PacketType::kPubcomp:
    case PacketType::kPingreq:
    case PacketType::kDisconnect:
      return flags == 0 ? Fault() : malformed("the reserved flags of the fixed header are not 0");
    case PacketType::kAuth:
      return protocol_error("AUTH was sent without an authentication method");
    case PacketType::kConnack:
    case PacketType::kSuback:
    case PacketType::kUnsuback:
    case PacketType::kPingresp:
      return protocol_error("only a server sends packets of this type");
    case PacketType::kReserved:
      break;
  }
  return malformed("packet type 0 is reserved");
}

std::string_view read_properties(Reader& in, Version version, PropertyPlace place) {
  if (version != Version::kV5) return {};
  const std::string_view properties = in.take(in.varint());
  if (properties.empty()) return properties;
  if (const Fault fault = check_properties(properties, place)) in.fail(fault);
  return properties;
}

std::uint16_t read_packet_id(Reader& in) {
  const std::uint16_t id = in.u16();
  if (id == 0) in.fail(protocol_error("the packet identifier is 0"));
  return id;
}

Fault finish(Reader& in) {
  if (!in.at_end()) in.fail(malformed("bytes follow the last field"));
  return in.fault();
}

bool is_one_of(std::uint8_t code, std::initializer_list<std::uint8_t> codes) {
  return std::find(codes.begin(), codes.end(), code) != codes.end();
}

constexpr Fault kBadTopic = {Reason::kTopicNameInvalid,
                             "the topic name is empty or contains a wildcard"};

Fault read_protocol(Reader& in, Connect& packet) {
  const std::string_view name = in.binary();
  // Mosquitto's bridges set the top bit, and try again without it if they are refused.
  const std::uint8_t level = in.u8();
  if (in.fault()) return in.fault();
  if (name != "MQTT" && name != "MQIsdp") return malformed("the protocol name is not MQTT");
  if (name == "MQTT" ? level != 4 && level != 5 : level != 3) {
    return {Reason::kUnsupportedProtocolVersion, "the protocol version is not 3.1, 3.1.1 or 5.0"};
  }
  packet.version = static_cast<Version>(level);
  return {};
}

void read_options(Reader& in, Version version, FilterList::Entry& entry) {
  const std::uint8_t bits = in.u8();
  const Fault bad_qos = version == Version::kV5 ? protocol_error("a subscription has QoS 3")
                                                : malformed("a subscription has QoS 3");
  if ((bits & (version == Version::kV5 ? 0xC0 : 0xFC)) != 0) {
    in.fail(malformed("reserved bits of the subscription options are set"));
  }
  if ((bits & 3) == 3) in.fail(bad_qos);
  if ((bits & 0x30) == 0x30) in.fail(protocol_error("the retain handling is 3"));
  entry.options.qos = bits & 3;
  entry.options.no_local = (bits & 4) != 0;
  entry.options.retain_as_published = (bits & 8) != 0;
  entry.retained = static_cast<SubscriptionOptions::Retained>(bits >> 4 & 3);
  if (entry.options.no_local && is_shared(entry.filter)) {
    in.fail(protocol_error("a shared subscription has the No Local option"));
  }
}

}  // namespace

Fault read_fixed_header(std::string_view input, Version version, FixedHeader& header) {
  const auto first = static_cast<std::uint8_t>(input.front());
  header = {static_cast<PacketType>(first >> 4), static_cast<std::uint8_t>(first & 15)};
  if (const Fault fault = check_flags(header.type, header.flags, version)) return fault;
  std::size_t remaining = 0;
  for (std::size_t at = 1; at < input.size(); ++at) {
    const auto byte = static_cast<std::uint8_t>(input[at]);
    remaining |= std::size_t{byte & 0x7FU} << (7 * (at - 1));
    // Only MQTT 5.0 requires the shortest encoding.
    const bool padded = byte == 0 && at > 1 && version == Version::kV5;
    if (padded || (at == 4 && byte >= 0x80)) return malformed("the remaining length is too long");
    if (byte >= 0x80) continue;
    header.header_size = at + 1;
    header.packet_size = header.header_size + remaining;
    break;
  }
  return {};
}

Fault read_connect(std::string_view body, Connect& packet) {
  Reader in(body);
  if (const Fault fault = read_protocol(in, packet)) return fault;
  const Version version = *packet.version;
  const std::uint8_t flags = in.u8();
  const bool has_will = (flags & 4) != 0;
  if ((flags & 1) != 0) return malformed("the reserved connect flag is set");
  if ((flags & 0x18) == 0x18) return malformed("the will has QoS 3");
  if (!has_will && (flags & 0x38) != 0)
    return malformed("will QoS or retain is set without a will");
  if ((flags & 0xC0) == 0x40 && version != Version::kV5) {
    return malformed("there is a password without a user name");
  }
  packet.clean_start = (flags & 2) != 0;
  packet.keep_alive_s = in.u16();
  packet.properties = read_properties(in, version, PropertyPlace::kConnect);
  packet.client_id = in.text();
  if (has_will) {
    ApplicationMessage& will = packet.will.emplace();
    will.properties = read_properties(in, version, PropertyPlace::kWill);
    will.topic = in.text();
    will.payload = in.binary();
    will.qos = flags >> 3 & 3;
    will.retain = (flags & 0x20) != 0;
    if (!is_topic_name(will.topic)) in.fail(kBadTopic);
  }
  if ((flags & 0x80) != 0) packet.user = in.text();
  if ((flags & 0x40) != 0) packet.password = in.binary();
  if (find_property(packet.properties, PropertyId::kAuthenticationData) &&
      !find_property(packet.properties, PropertyId::kAuthenticationMethod)) {
    in.fail(protocol_error("there is authentication data without a method"));
  }
  return finish(in);
}

Fault read_publish(std::uint8_t flags, std::string_view body, Version version, Publish& packet) {
  Reader in(body);
  packet.qos = flags >> 1 & 3;
  packet.retain = (flags & 1) != 0;
  packet.topic = in.text();
  if (packet.qos != 0) packet.packet_id = read_packet_id(in);
  packet.properties = read_properties(in, version, PropertyPlace::kPublish);
  packet.payload = in.rest();
  if (in.fault()) return in.fault();
  packet.alias = number_property(packet.properties, PropertyId::kTopicAlias);
  if (!packet.topic.empty()) return is_topic_name(packet.topic) ? Fault() : kBadTopic;
  return packet.alias ? Fault() : protocol_error("there is neither a topic name nor an alias");
}

Fault read_acknowledgement(PacketType type, std::string_view body, Version version,
                           Acknowledgement& packet) {
  Reader in(body);
  packet.packet_id = read_packet_id(in);
  if (version == Version::kV5 && !in.at_end()) {
    const std::uint8_t code = in.u8();
    const bool first_reply = type == PacketType::kPuback || type == PacketType::kPubrec;
    if (first_reply ? !is_one_of(code, {0, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99})
                    : !is_one_of(code, {0, 0x92})) {
      return protocol_error("the reason code is not valid in this packet");
    }
    packet.failed = code >= 0x80;
    if (!in.at_end()) read_properties(in, version, PropertyPlace::kAcknowledgement);
  }
  return finish(in);
}

Fault read_filters(PacketType type, std::string_view body, Version version, FilterList& packet) {
  const bool subscribe = type == PacketType::kSubscribe;
  Reader in(body);
  packet.packet_id = read_packet_id(in);
  const std::string_view properties = read_properties(
      in, version, subscribe ? PropertyPlace::kSubscribe : PropertyPlace::kUnsubscribe);
  const auto identifier = number_property(properties, PropertyId::kSubscriptionIdentifier);
  while (!in.at_end()) {
    FilterList::Entry& entry = packet.entries.emplace_back(FilterList::Entry{in.text()});
    entry.options.identifier = identifier.value_or(0);
    if (subscribe) read_options(in, version, entry);
    if (is_shared(entry.filter) ? !shared_filter(entry.filter) : !is_topic_filter(entry.filter)) {
      in.fail(malformed("a topic filter or share name is empty or misuses a wildcard"));
    }
    if (packet.entries.size() > kStringMax)
      in.fail({Reason::kQuotaExceeded, "more than 65535 filters"});
  }
  if (packet.entries.empty()) in.fail(protocol_error("there is no topic filter"));
  return in.fault();
}

Fault read_disconnect(std::string_view body, Version version, Disconnect& packet) {
  Reader in(body);
  if (version == Version::kV5 && !in.at_end()) {
    const std::uint8_t code = in.u8();
    if (!is_one_of(
            code, {0, 4, 0x80, 0x81, 0x82, 0x83, 0x90, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99})) {
      return protocol_error("the reason code is not one that a client may send");
    }
    packet.discards_will = code == 0;
    if (!in.at_end()) {
      packet.session_expiry_s = number_property(
          read_properties(in, version, PropertyPlace::kDisconnect), PropertyId::kSessionExpiry);
    }
  }
  return finish(in);
}

}  // namespace ringtail::mqtt
