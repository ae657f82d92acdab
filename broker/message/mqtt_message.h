// Messages in MQTT's format, and their conversion by RabbitMQ's tables. What precedes the body is
//
//   flags:octet topic-size:short topic properties      ; flags = QoS | 4 if it is retained
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/mqtt/packets.h"
#include "broker/message/annotations.h"
#include "queue/common/message.h"

namespace ringtail::broker {

queue::Message::Traits traits_of_mqtt(const mqtt::ApplicationMessage& given);
// `given` is valid. `annotations` are encoded.
queue::MessageRef make_mqtt_message(std::string_view exchange,
                                    const mqtt::ApplicationMessage& given,
                                    std::string_view annotations = {});
// Null: `head` is invalid.
queue::MessageRef checked_mqtt(std::span<const std::uint8_t> route, std::string_view head,
                               std::string_view body);
// For a queue of MQTT state, in which it must not expire.
queue::MessageRef without_expiration(const queue::Message& message);
// For when it leaves such a queue.
queue::MessageRef with_remaining_expiry(const queue::Message& message,
                                        const Annotations& annotations, std::uint64_t now_ms);
// All but the payload of a message in this format.
mqtt::ApplicationMessage read_mqtt(const queue::Message& message);
amqp::BasicProperties basic_of_mqtt(const queue::Message& message);

// A routing key does not tell the dots of a topic from its slashes, and holds only 255 bytes. In
// AMQP 0-9-1 form, such a topic is therefore also in the header x-mqtt-topic. This returns it, or
// nothing if the message has another format or its routing key does not belong to that topic.
std::string_view carried_topic(const queue::Message& message);
// Adds BCC keys to the headers of `message`, so that it is routed as its carried topic would be.
void add_topic_keys(const queue::Message& message, amqp::FieldTable& headers);

// What an MQTT subscriber receives of a message in any format.
class MqttView {
 public:
  // `exchange` is the one that carries MQTT messages.
  MqttView(const queue::MessageRef& message, std::string_view exchange);
  MqttView(const MqttView&) = delete;
  MqttView& operator=(const MqttView&) = delete;

  // Its topic is the one that an MQTT client published it to.
  bool has_original_topic() const { return converted_topic_.empty(); }
  std::string_view topic() const { return given_.topic; }
  std::uint8_t qos() const { return given_.qos; }
  bool retain() const { return given_.retain; }
  const Annotations& annotations() const { return annotations_; }
  // The message whose body is the payload.
  const queue::Message& payload() const { return joined_ ? *joined_ : message_; }
  void append_properties(std::string& out, std::uint64_t now_ms) const;

 private:
  const queue::Message& message_;
  const std::string_view exchange_;
  queue::MessageRef joined_;
  mqtt::ApplicationMessage given_;
  std::string converted_topic_;
  Annotations annotations_;
};

}  // namespace ringtail::broker
