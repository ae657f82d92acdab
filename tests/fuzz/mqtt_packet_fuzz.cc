// MQTT packets of every version. An accepted PUBLISH converts to valid AMQP 0-9-1 and AMQP 1.0, and
// the same bytes are tried as a record of the session log.
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/codec/amqp10/sections.h"
#include "broker/codec/mqtt/packets.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/message/amqp10_delivery.h"
#include "broker/message/container.h"
#include "broker/message/header_text.h"
#include "broker/message/mqtt_message.h"
#include "broker/protocol/mqtt/exactly_once.h"
#include "broker/runtime/check.h"

namespace {

using namespace ringtail;

void convert(const mqtt::Publish& packet) {
  const queue::MessageRef message = broker::make_mqtt_message("amq.topic", packet);
  RT_CHECK(broker::read_mqtt(*message).topic == packet.topic, "the topic has changed");
  RT_CHECK(amqp::BasicProperties::decode(broker::to_basic(*message)->properties()).has_value(),
           "invalid properties");
  std::string bytes;
  mqtt::PropertyWalk walk(packet.properties);
  for (mqtt::Property property; walk.next(property);) {
    if (property.id != mqtt::PropertyId::kUserProperty) continue;
    RT_CHECK(broker::header_text(*message, property.name, bytes) == property.text, "another key");
    break;
  }
  broker::append_amqp10_head(bytes, {.message = message}, "amq.topic");
  amqp10::Sections sections;
  RT_CHECK(amqp10::read_message(bytes.append(packet.payload), sections) == nullptr,
           "an invalid AMQP 1.0 message");
}

void read(const mqtt::FixedHeader& header, std::string_view body, mqtt::Version version) {
  using mqtt::PacketType;
  if (mqtt::Connect packet; header.type == PacketType::kConnect) mqtt::read_connect(body, packet);
  if (mqtt::Disconnect packet; header.type == PacketType::kDisconnect)
    mqtt::read_disconnect(body, version, packet);
  if (mqtt::Acknowledgement packet;
      header.type >= PacketType::kPuback && header.type <= PacketType::kPubcomp) {
    mqtt::read_acknowledgement(header.type, body, version, packet);
  }
  if (mqtt::Publish packet; header.type == PacketType::kPublish &&
                            !mqtt::read_publish(header.flags, body, version, packet) &&
                            !packet.topic.empty()) {
    convert(packet);
  }
  mqtt::FilterList list;
  if ((header.type != PacketType::kSubscribe && header.type != PacketType::kUnsubscribe) ||
      mqtt::read_filters(header.type, body, version, list))
    return;
  for (const mqtt::FilterList::Entry& entry : list.entries) {
    RT_CHECK(mqtt::binding_key_of(entry.filter).size() <= 255, "a binding key is too long");
    RT_CHECK(mqtt::has_wildcard(entry.filter) || mqtt::matches(entry.filter, entry.filter),
             "a topic does not match itself");
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto state = broker::MqttExactlyOnce::decode(input)) {
    RT_CHECK(broker::MqttExactlyOnce::decode(state->encode())->held == state->held,
             "a record has changed");
  }
  for (const mqtt::Version version :
       {mqtt::Version::kV31, mqtt::Version::kV311, mqtt::Version::kV5}) {
    mqtt::FixedHeader header;
    if (input.empty() || mqtt::read_fixed_header(input, version, header) || header.header_size == 0)
      continue;
    read(header, input.substr(header.header_size, header.packet_size - header.header_size),
         version);
  }
  return 0;
}
