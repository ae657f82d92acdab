// Messages of each format, for the tests of filters and of the stream codec.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <string_view>

#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/amqp10_values.h"
#include "broker/message/container.h"
#include "broker/message/mqtt_message.h"

namespace stream_messages {

using namespace ringtail;

inline queue::MessageRef basic_message(std::string_view properties, std::string_view body = "b") {
  queue::MessageRef message(
      queue::Message::create(runtime::as_bytes(broker::encode_route("x", "k")),
                             runtime::as_bytes(properties), body.size(), {}));
  message->append_body(runtime::as_bytes(body));
  return message;
}

inline queue::MessageRef with_headers(const amqp::FieldTable& headers) {
  amqp::BasicProperties properties;
  properties.headers = headers;
  return basic_message(properties.encode());
}

// A section or a filter whose value is a map.
inline std::string described_map(std::uint64_t descriptor, const amqp::FieldTable& entries) {
  std::string out;
  amqp10::Encoder encoder(out);
  broker::put_field(encoder.descriptor(descriptor), entries);
  return out;
}

inline std::string data_section(std::string_view body = "b") {
  std::string out;
  amqp10::Encoder(out).descriptor(amqp10::kData).put(amqp10::Binary{body});
  return out;
}

inline queue::MessageRef amqp10_message(const std::string& head) {
  const std::string bytes = head + data_section();
  amqp10::Sections sections;
  REQUIRE(amqp10::read_message(bytes, sections) == nullptr);
  return broker::make_amqp10_message(runtime::as_bytes(broker::encode_route("x", "k")), bytes,
                                     sections);
}

inline queue::MessageRef mqtt_message(std::string_view name, std::string_view value) {
  std::string properties;
  mqtt::append_property(properties, mqtt::PropertyId::kContentType, "text/plain");
  mqtt::append_property(properties, mqtt::PropertyId::kResponseTopic, "re/ply");
  mqtt::append_user_property(properties, name, value);
  mqtt::ApplicationMessage given;
  given.topic = "a/b";
  given.properties = properties;
  given.payload = "b";
  return broker::make_mqtt_message("amq.topic", given);
}

}  // namespace stream_messages
